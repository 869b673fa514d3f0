"""Reads and validates the items of a user's files, for imports and seed data."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from pathlib import PurePath
from typing import IO, Any, Protocol

from blackstart._shared.phrases import counted
from blackstart.errors import InputError
from cluster.wire.item_files.found import FoundItem, UnreadableFile
from cluster.wire.item_files.reading import ANY_JSON, CSV, ION, FileFormat, read_items
from cluster.wire.json import encode

Json = dict[str, Any]
FORMATS = {"json": ANY_JSON, "jsonl": ANY_JSON, "ndjson": ANY_JSON, "ion": ION, "csv": CSV, "tsv": CSV, "txt": CSV}
PROBLEMS_TOLD = 10


class Files(Protocol):
    """A file, or the files below a directory."""

    def names(self) -> list[str]: ...

    def open(self, name: str) -> IO[bytes]: ...


def _data_files(place: Files, source: str) -> list[str]:
    """List the files to import: those in an export's manifest, or else all but hidden and temporary files."""
    names = place.names()
    exports = [name for name in names if name.endswith("manifest-files.json")]
    if len(exports) > 1:
        folders = "".join(f"\n  {PurePath(name).parent}" for name in exports)
        raise InputError(f"{source} holds {len(exports)} exports:{folders}", hint="Name one of these.")
    if not exports:
        return [name for name in names if len(names) == 1 or not PurePath(name).name.startswith((".", "_", "~$"))]
    with place.open(exports[0]) as manifest:
        try:
            keys = [PurePath(json.loads(line)["dataFileS3Key"]) for line in manifest if line.strip()]
        except (ValueError, KeyError, TypeError) as error:
            raise InputError(f"{exports[0]} is damaged", hint="Name the folder 'data' beside it.") from error
    if any(key.parent.parent.name == "AWSDynamoDB" for key in keys):
        raise InputError(f"{source} is an incremental export, which holds changes", hint="Import a full one.")
    return [str(PurePath(exports[0]).parent / "data" / key.name) for key in keys]


def valid_items(
    place: Files, source: str, written: FileFormat, table: Json, skipping: Callable[[str], None] | None = None
) -> Iterator[Json]:
    """Read and validate the items of the files to import, and yield each in DynamoDB JSON. Invalid ones raise
    :class:`InputError` or, with ``skipping``, are left out and told to it."""
    names = _data_files(place, source)
    problems: list[str] = []
    seen: dict[int, int] = {}
    invalid = 0
    for name, found in _records(place, names, written, table):
        problem = found.problem
        if not problem:
            key = hash(encode([found.item[part["AttributeName"]] for part in table["KeySchema"]]))
            content = hash(encode(sorted(found.item.items())))
            if key not in seen:
                seen[key] = content
                yield found.item
            elif seen[key] != content:
                problem = (
                    "an earlier item has the same key and other values: keep one, or tell them apart by a sort key"
                )
        if problem and (invalid := invalid + 1) <= PROBLEMS_TOLD:
            problems.append(f"\n  {name}, {found.where}: {_printable(problem)}")
        if invalid > PROBLEMS_TOLD and skipping is None:
            break
    if invalid:
        if skipping is None:
            hint = "Fix these, or give --skip-invalid."
            if not seen and all("Missing the key" in problem for problem in problems):
                hint = "Do --key and --sort-key name attributes that the items have?"
            raise InputError(f"nothing was imported:{''.join(problems)}", hint=hint)
        skipping(f"left out {counted(invalid, 'invalid item')}:{''.join(problems)}")
    if not seen:
        raise InputError(f"there are no items in {counted(len(names), 'file')}")


def _records(place: Files, names: list[str], written: FileFormat, table: Json) -> Iterator[tuple[str, FoundItem]]:
    for name in names:
        with place.open(name) as file:
            try:
                for found in read_items(file, written._replace(name=written.name or _format_of(name)), table):
                    yield name, found
            except UnreadableFile as error:
                raise InputError(f"{name}: {error}") from error


def _printable(text: str) -> str:
    return "".join(character if character.isprintable() else "?" for character in text[:200])


def _format_of(name: str) -> str:
    for suffix in PurePath(name.lower()).suffixes[::-1]:
        if suffix[1:] in FORMATS:
            return FORMATS[suffix[1:]]
    raise InputError(f"{name}: unknown file extension", hint="Give --format json, ion or csv; save a workbook as CSV.")
