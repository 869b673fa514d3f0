"""Seeds an account with tables and items from files."""

from __future__ import annotations

import io
from collections.abc import Container, Sequence
from typing import IO

import msgspec

from blackstart.errors import InputError
from cluster.admin.item_sources import valid_items
from cluster.admin.tables import Tables
from cluster.serve.templates import tables_in
from cluster.wire.item_files.reading import FileFormat


class Seed(msgspec.Struct, forbid_unknown_fields=True):
    """Files by name: items for ``table`` or, without one, definitions of tables."""

    files: dict[str, bytes]
    table: str = ""

    def names(self) -> list[str]:
        return list(self.files)

    def open(self, name: str) -> IO[bytes]:
        return io.BytesIO(self.files[name])


def seed(tables: Tables, seeds: Sequence[Seed], spared: Container[str] = ()) -> None:
    """Validate all files, then create and fill all tables but those ``spared``."""
    defined = (table for each in seeds if not each.table for file in each.files.items() for table in tables_in(*file))
    new = {table.definition["TableName"]: table for table in defined}
    known, writes = sorted({*tables.names(), *new}), []
    for each in seeds:
        if each.table and each.table not in spared:
            if each.table not in known:
                hint = f"Seed its definition too. The tables are: {', '.join(known) or 'none'}."
                raise InputError(f"there is no table {each.table} for the items", hint=hint)
            definition = (new.get(each.table) or tables.read(each.table)).definition
            items = valid_items(each, f"the seed of {each.table}", FileFormat(""), definition)
            try:
                writes.append((definition, list(items)))
            except InputError as error:  # its hint names options of the command import
                raise InputError(error.message, hint="Give valid items in .json, .csv or .ion files.") from error
    for name, table in new.items():
        if name not in spared:
            tables.create(table.definition, table.ttl)
    for write in writes:
        tables.write(*write)
