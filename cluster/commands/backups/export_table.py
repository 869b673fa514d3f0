"""``blackstart cluster export``: the cluster writes the files, and they are moved to a directory or a bucket."""

from __future__ import annotations

import hashlib
import json
import uuid
from typing import Annotated, Literal

import typer

from blackstart._shared.command_line.options import AsJson, ClusterOption, ForceOption
from blackstart._shared.phrases import counted
from blackstart.errors import InputError, PlatformError
from chaos.commands.progress import working
from cluster.api import transfers
from cluster.commands.backups.client import (
    TIMES,
    ApiClient,
    ApiRefused,
    Json,
    RegionOption,
    TableName,
    moment,
    tell,
    when,
)
from cluster.commands.backups.locations import BUCKET, ClusterBucket, UserFiles, staging, user_files
from cluster.commands.ownership import attach_to_change
from cluster.wire.item_files.found import EXTRA

app = typer.Typer(add_completion=False)


@app.command()
def export(
    table: TableName,
    to: Annotated[str, typer.Argument(metavar="TO", help="A directory, or s3://bucket/prefix.")],
    at: Annotated[str | None, typer.Option(metavar="TIME", help=f"{TIMES}. By default now.")] = None,
    since: Annotated[str | None, typer.Option(metavar="TIME", help="Only changes since TIME, up to 24 hours.")] = None,
    format: Annotated[Literal["json", "ion"], typer.Option(help="DynamoDB JSON, or Amazon Ion.")] = "json",
    cluster: ClusterOption = None,
    region: RegionOption = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Write a table's items as files in DynamoDB's layout. The table needs point-in-time recovery."""
    body: Json = {"ExportTime": moment(at)}
    if since is not None:
        between = {"ExportFromTime": moment(since, may_be_a_day=True), "ExportToTime": moment(at)}
        body = {"ExportType": "INCREMENTAL_EXPORT", "IncrementalExportSpecification": between}
    api = ApiClient(attach_to_change(cluster, force=force), region)
    body["TableArn"] = api.call("DescribeTable", TableName=table)["Table"]["TableArn"]
    body |= {"ExportFormat": "ION" if format == "ion" else "DYNAMODB_JSON", "ClientToken": str(uuid.uuid4())}
    with user_files(to) as place, staging(api) as bucket:
        place.prepare()
        arn = _begin(api, table, body | {"S3Bucket": BUCKET, "S3Prefix": place.prefix or None})
        shown = api.wait(
            f"exporting {table}", "DescribeExport", lambda it: it["ExportStatus"] == "IN_PROGRESS", ExportArn=arn
        )
        if shown["ExportStatus"] != "COMPLETED":
            why = shown["FailureMessage"]
            raise (InputError if EXTRA in why else PlatformError)(f"the export failed: {why}")
        _move(shown, bucket, place)
    folder = f"{to.rstrip('/')}/AWSDynamoDB/{arn.rpartition('/')[2]}"
    end = when(shown.get("ExportTime") or shown["IncrementalExportSpecification"]["ExportToTime"], "milliseconds")
    items = counted(shown["ItemCount"], "item" if since is None else "changed item")
    tell(api, as_json, f"{items} of {table} as of {end}: {folder}", export=shown, folder=folder)


def _begin(api: ApiClient, table: str, body: Json) -> str:
    """Start the export and return its ARN. Adds the valid range to an invalid-time error."""
    try:
        return str(api.call("ExportTableToPointInTime", **body)["ExportDescription"]["ExportArn"])
    except ApiRefused as refused:
        if refused.kind != "InvalidExportTimeException":
            raise
        shown = api.call("DescribeContinuousBackups", TableName=table)["ContinuousBackupsDescription"]
        since = when(shown["PointInTimeRecoveryDescription"]["EarliestRestorableDateTime"], "milliseconds")
        raise InputError(refused.message, hint=f"{table} can be exported as of any time since {since}.") from refused


def _move(shown: Json, bucket: ClusterBucket, place: UserFiles) -> None:
    """Copy an export's files from the bucket to ``place``, manifests last: the summary marks a complete export."""
    files = [
        json.loads(line) for line in bucket.get(f"{transfers.export_folder(shown)}/manifest-files.json").splitlines()
    ]
    manifests = transfers.manifests(shown, files)
    bucket.keys += [*manifests, *(file["dataFileS3Key"] for file in files)]
    with working(f"copying file 1/{len(files)}") as line:
        for number, file in enumerate(files, 1):
            line.update(f"copying file {number}/{len(files)}")
            data = bucket.get(file["dataFileS3Key"])
            if hashlib.md5(data, usedforsecurity=False).hexdigest() != file["etag"]:
                raise PlatformError(f"{file['dataFileS3Key']} was damaged in the archive", hint="Export again.")
            place.write(file["dataFileS3Key"], data)
    for key, data in manifests.items():
        place.write(key, data)
