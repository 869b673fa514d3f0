"""``blackstart import``: files are validated on the client, so that invalid input creates no table."""

from __future__ import annotations

import gzip
import json
import uuid
from collections.abc import Iterable, Iterator
from pathlib import PurePath
from typing import Annotated, Literal

import typer

from blackstart.errors import InputError, Interrupted, PlatformError
from chaos.commands.backups.client import ApiClient, ApiRefused, Json, RegionOption, tell
from chaos.commands.backups.places import BUCKET, UserFiles, staging, user_files
from chaos.commands.ownership import AsJson, ClusterOption, ForceOption, attach_to_change
from chaos.commands.progress import working
from chaos.commands.terminal import console
from cluster.api import create_table
from cluster.core.errors import ApiError
from cluster.wire.item_files.found import UnreadableFile
from cluster.wire.item_files.reading import CSV, ION, JSON, FileFormat, read_items
from cluster.wire.json import encode
from reports.phrases import counted

app = typer.Typer(add_completion=False)

FORMATS = {"json": JSON, "jsonl": JSON, "ndjson": JSON, "ion": ION, "csv": CSV, "tsv": CSV, "txt": CSV}
PART_BYTES = 4 << 20
PROBLEMS_TOLD = 10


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
    """Create an on-demand table from DynamoDB JSON, Ion or CSV, plain or compressed with gzip or zstd."""
    definition = define(table, [key, *([sort_key] if sort_key else [])])
    written = _format(format, delimiter, header, encoding)
    with user_files(source) as place:
        lines = _lines(place, _data_files(place, source), written, definition, skip_invalid)
        if dry_run:
            for line in lines:
                print(line.decode())
            return
        api = ApiClient(attach_to_change(cluster, force=force), region)
        shown = import_lines(api, definition, lines)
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


def _data_files(place: UserFiles, source: str) -> list[str]:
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


def _lines(place: UserFiles, names: list[str], written: FileFormat, table: Json, skip: bool) -> Iterator[bytes]:
    """Read and validate the items of the files to import, and yield each as a line of DynamoDB JSON."""
    problems: list[str] = []
    seen: set[int] = set()
    count = invalid = 0
    repeated = ""
    for name in names:
        with place.open(name) as file:
            try:
                for found in read_items(file, written._replace(name=written.name or _format_of(name)), table):
                    if not found.problem:
                        count += 1
                        seen.add(hash(encode([found.item[part["AttributeName"]] for part in table["KeySchema"]])))
                        if count > len(seen) and not repeated:
                            repeated = f"{name}, {found.where}"
                        yield encode({"Item": found.item})
                    elif (invalid := invalid + 1) <= PROBLEMS_TOLD:
                        problems.append(f"\n  {name}, {found.where}: {_printable(found.problem)}")
                    elif not skip:
                        break
            except UnreadableFile as error:
                raise InputError(f"{name}: {error}") from error
    if invalid and not skip:
        hint = "Fix these, or give --skip-invalid."
        if not count and all("Missing the key" in problem for problem in problems):
            hint = "Do --key and --sort-key name attributes that the items have?"
        raise InputError(f"nothing was imported:{''.join(problems)}", hint=hint)
    if invalid:
        console().print(f"left out {counted(invalid, 'invalid item')}:{''.join(problems)}", markup=False)
    if not count:
        raise InputError(f"there are no items in {counted(len(names), 'file')}")
    if repeated:
        replace = counted(count - len(seen), "item replaces", "items replace")
        said = f"{replace} an earlier one of the same key, first in {repeated}; {len(seen):,} will remain"
        console().print(said, markup=False)


def _printable(text: str) -> str:
    return "".join(character if character.isprintable() else "?" for character in text[:200])


def _format_of(name: str) -> str:
    for suffix in PurePath(name.lower()).suffixes[::-1]:
        if suffix[1:] in FORMATS:
            return FORMATS[suffix[1:]]
    raise InputError(f"{name}: unknown file extension", hint="Give --format json, ion or csv; save a workbook as CSV.")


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


def import_lines(api: ApiClient, table: Json, lines: Iterable[bytes]) -> Json:
    """Upload and import lines of DynamoDB JSON; return the import's description."""
    name, token, count = table["TableName"], str(uuid.uuid4()), 0
    try:
        api.call("DescribeTable", TableName=name)
    except ApiRefused:
        pass
    else:
        raise InputError(f"table {name} exists", hint="An import makes a new table: choose another name.")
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
