"""``blackstart cluster import``: files are validated on the client, so that invalid input creates no table."""

from __future__ import annotations

import gzip
import time
import uuid
from collections.abc import Iterable, Iterator
from functools import partial
from typing import Annotated, Literal

import typer

from blackstart._shared.command_line.options import AsJson, ClusterOption, ForceOption
from blackstart._shared.command_line.terminal import console
from blackstart._shared.phrases import counted
from blackstart.errors import InputError, Interrupted, PlatformError
from chaos.commands.progress import working
from cluster.admin.item_sources import FORMATS, valid_items
from cluster.admin.tables import Tables
from cluster.api import create_table
from cluster.commands.backups.client import ApiClient, ApiRefused, Json, RegionOption, tell
from cluster.commands.backups.locations import BUCKET, staging, user_files
from cluster.commands.ownership import attach_to_change
from cluster.core.errors import ApiError
from cluster.wire.item_files.reading import JSON, FileFormat
from cluster.wire.json import encode

app = typer.Typer(add_completion=False)

PART_BYTES = 4 << 20


@app.command()
def import_(
    table: Annotated[str, typer.Argument(metavar="TABLE", help="The new table's name.")],
    source: Annotated[str, typer.Argument(metavar="FROM", help="A file, a directory, or s3://bucket/prefix.")],
    key: Annotated[str, typer.Option(metavar="NAME[:N]", help="The partition key; a string, unless :N or :B follows.")],
    sort_key: Annotated[str | None, typer.Option(metavar="NAME[:N]", help="The sort key, if there is one.")] = None,
    format: Annotated[Literal["json", "ion", "csv"] | None, typer.Option(help="By default from file names.")] = None,
    delimiter: Annotated[str, typer.Option(help="CSV delimiter; by default detected.")] = "",
    header: Annotated[str, typer.Option(metavar="A,B,...", help="The columns of CSV that has no header.")] = "",
    encoding: Annotated[str, typer.Option(help="Encoding, if not UTF-8 or UTF-16, such as cp1252.")] = "",
    skip_invalid: Annotated[bool, typer.Option("--skip-invalid", help="Skip invalid items.")] = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Print the items without importing them.")] = False,
    cluster: ClusterOption = None,
    region: RegionOption = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Create an on-demand table from JSON, Ion or CSV, plain or compressed with gzip or zstd."""
    definition = define(table, [key, *([sort_key] if sort_key else [])])
    written = _format(format, delimiter, header, encoding)
    skipping = partial(console().print, markup=False) if skip_invalid else None
    with user_files(source) as place:
        items = valid_items(place, source, written, definition, skipping)
        lines = (encode({"Item": item}) for item in items)
        if dry_run:
            for line in lines:
                print(line.decode())
            return
        api = ApiClient(attach_to_change(cluster, force=force), region)
        archived = api.cluster.topology.archived
        shown = import_lines(api, definition, lines) if archived else write_items(api, definition, list(items))
    tell(api, as_json, f"{counted(shown['ImportedItemCount'], 'item')} imported into {table}", imported=shown)


def define(table: str, keys: list[str]) -> Json:
    """Build a valid CreateTable request."""
    typed = [(key[:-2], key[-1].upper()) if key[-2:].upper() in (":S", ":N", ":B") else (key, "S") for key in keys]
    body = {
        "TableName": table,
        "AttributeDefinitions": [{"AttributeName": name, "AttributeType": kind} for name, kind in typed],
        "KeySchema": [
            {"AttributeName": n, "KeyType": role} for (n, _), role in zip(typed, ("HASH", "RANGE"), strict=False)
        ],
        "BillingMode": "PAY_PER_REQUEST",
    }
    try:
        create_table.check_request(body)
    except ApiError as error:
        raise InputError(error.message) from error
    return body


def _format(name: str | None, delimiter: str, header: str, encoding: str) -> FileFormat:
    delimiter = "\t" if delimiter in ("tab", r"\t") else delimiter
    if len(delimiter) > 1 or delimiter in ('"', "\n", "\r"):
        raise InputError(f"{delimiter!r} is not a delimiter", hint="Give one character, or 'tab'.")
    try:
        "a".encode(encoding or "utf-8")
    except LookupError:
        raise InputError(f"there is no encoding {encoding!r}", hint="Excel's is mostly cp1252.") from None
    columns = [column.strip() for column in header.split(",")] if header else []
    return FileFormat(FORMATS.get(name or "", ""), delimiter, columns, encoding)


def _parts(lines: Iterable[bytes]) -> Iterator[list[bytes]]:
    part: list[bytes] = []
    size = 0
    for line in lines:
        if size >= PART_BYTES:
            yield part
            part, size = [], 0
        part.append(line)
        size += len(line)
    yield part


def _refuse_existing(api: ApiClient, name: str) -> None:
    try:
        api.call("DescribeTable", TableName=name)
    except ApiRefused:
        pass
    else:
        raise InputError(f"table {name} exists", hint="An import makes a new table: choose another name.")


def write_items(api: ApiClient, table: Json, items: list[Json]) -> Json:
    """Import with ordinary writes, for a cluster without the archive that ImportTable needs."""
    _refuse_existing(api, table["TableName"])
    tables = Tables(api.call, time.sleep)
    with working(f"writing {counted(len(items), 'item')}"):
        tables.create(table)
        tables.write(table, items)
    return {"ImportStatus": "COMPLETED", "ImportedItemCount": len(items)}


def import_lines(api: ApiClient, table: Json, lines: Iterable[bytes]) -> Json:
    """Upload and import lines of DynamoDB JSON; return the import's description."""
    name, token, count = table["TableName"], str(uuid.uuid4()), 0
    _refuse_existing(api, name)
    with staging(api) as bucket:
        with working("reading items: 0") as line:
            for part in _parts(lines):
                bucket.put(f"{token}/{count:012d}.json.gz", gzip.compress(b"\n".join(part), 1))
                count += len(part)
                line.update(f"reading items: {count:,}")
        source = {"S3Bucket": BUCKET, "S3KeyPrefix": f"{token}/"}
        written = {"InputFormat": JSON, "InputCompressionType": "GZIP"}
        begun = api.call(
            "ImportTable", ClientToken=token, S3BucketSource=source, TableCreationParameters=table, **written
        )
        arn = begun["ImportTableDescription"]["ImportArn"]
        try:
            shown = api.wait(
                f"importing {name}", "DescribeImport", lambda it: it["ImportStatus"] == "IN_PROGRESS", ImportArn=arn
            )
        except (Interrupted, PlatformError):
            bucket.keys.clear()  # the import goes on, and needs them
            raise
    if shown["ImportStatus"] != "COMPLETED":
        raise PlatformError(f"the import failed: {shown['FailureMessage']}")
    return shown
