"""``blackstart cluster restore``: restore a backup or a point in time to a new table."""

from __future__ import annotations

import math
from typing import Annotated

import typer

from blackstart._shared.command_line.options import AsJson, ClusterOption, ForceOption
from blackstart.errors import InputError, PlatformError
from cluster.commands.backups.client import (
    TIMES,
    ApiClient,
    ApiRefused,
    Json,
    RegionOption,
    TableName,
    id_of,
    moment,
    tell,
    when,
)
from cluster.commands.ownership import attach_to_change

OUT_OF_REACH = ("PointInTimeRecoveryUnavailableException", "InvalidRestoreTimeException")

app = typer.Typer(add_completion=False)


@app.command()
def restore(
    table: TableName,
    new: Annotated[
        str | None, typer.Argument(metavar="[NEW]", help="By default TABLE-restored, or TABLE if it was deleted.")
    ] = None,
    at: Annotated[str | None, typer.Option(metavar="TIME", help=f"{TIMES}. By default now.")] = None,
    backup: Annotated[str | None, typer.Option(help="From this backup instead: its name, id or ARN.")] = None,
    indexes: Annotated[bool, typer.Option(help="Restore indexes too, which takes longer.")] = True,
    on_demand: Annotated[bool, typer.Option("--on-demand", help="Restore as an on-demand table.")] = False,
    cluster: ClusterOption = None,
    region: RegionOption = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Restore a table into a new one. A deleted table comes back as it was at its deletion."""
    if at is not None and backup is not None:
        raise InputError("--at does not go with --backup: a backup has one time")
    at_s = moment(at)
    api = ApiClient(attach_to_change(cluster, force=force), region)
    deleted = _is_deleted(api, table)
    new = new or (table if deleted else f"{table}-restored")
    body: Json = {"TargetTableName": new, "BillingModeOverride": "PAY_PER_REQUEST" if on_demand else None}
    if not indexes:
        body |= {"GlobalSecondaryIndexOverride": [], "LocalSecondaryIndexOverride": []}
    if backup is not None or deleted:
        arn = (api.backup(table, backup) if backup is not None else _last_backup(api, table, at_s))["BackupArn"]
        begun = api.call("RestoreTableFromBackup", BackupArn=arn, **body)
    else:
        body |= {"RestoreDateTime": at_s, "UseLatestRestorableTime": at_s is None}
        begun = _to_point_in_time(api, table, body)
    try:
        shown = api.wait(f"restoring {new}", "DescribeTable", lambda it: it["TableStatus"] != "ACTIVE", TableName=new)
    except ApiRefused as gone:
        raise PlatformError(gone.message, hint="Try another time, or a backup.") from gone
    summary = begun["TableDescription"]["RestoreSummary"] | {"RestoreInProgress": False}
    said = f"{new} is {'back' if new == table else table} as of {when(summary['RestoreDateTime'])}"
    lacks = f"It has no stream, time to live or point-in-time recovery (blackstart cluster backup recovery {new} --on)."
    tell(api, as_json, f"{said}\n{lacks}", table=shown | {"RestoreSummary": summary})


def _to_point_in_time(api: ApiClient, table: str, body: Json) -> Json:
    """Start the restore. If the time is unavailable, suggest a backup: the table may have been re-created."""
    try:
        return api.call("RestoreTableToPointInTime", SourceTableName=table, **body)
    except ApiRefused as refused:
        if refused.kind not in OUT_OF_REACH or not (found := api.backups(table)):
            raise
        wanted_s = body["RestoreDateTime"] or math.inf  # a later backup would have the damage
        last = [found[0], *(it for it in found if it["BackupCreationDateTime"] <= wanted_s)][-1]
        hint = f"--backup {id_of(last)} takes {last['BackupName']}, as of {when(last['BackupCreationDateTime'])}."
        raise InputError(refused.message, hint=f"{hint} blackstart cluster backup list {table} shows all.") from refused


def _is_deleted(api: ApiClient, table: str) -> bool:
    """Whether the table is gone. Waits for a pending deletion, and so for its backup."""
    try:
        if api.call("DescribeTable", TableName=table)["Table"]["TableStatus"] == "DELETING":
            api.wait(f"deleting {table}", "DescribeTable", lambda it: it["TableStatus"] == "DELETING", TableName=table)
    except ApiRefused as refused:
        if refused.kind != "ResourceNotFoundException":
            raise
        return True
    return False


def _last_backup(api: ApiClient, table: str, at_s: float | None) -> Json:
    found = [backup for backup in api.backups(table) if backup["BackupType"] == "SYSTEM"]
    hint = "blackstart cluster backup list shows what there is, and --backup takes it."
    if not found:
        raise InputError(f"there is no table {table}, and none was deleted with point-in-time recovery on", hint=hint)
    if at_s is not None:
        raise InputError(f"{table} was deleted, and comes back only as it was then: leave --at out", hint=hint)
    return found[-1]
