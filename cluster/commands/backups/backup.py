"""``blackstart cluster backup``: on-demand backups and point-in-time recovery settings."""

from __future__ import annotations

import time
from typing import Annotated

import typer
from rich.filesize import decimal

from blackstart._shared.command_line.options import AsJson, ClusterOption, ForceOption
from blackstart._shared.phrases import counted
from blackstart.errors import InputError, PlatformError
from cluster.api.backups import PROGRESS
from cluster.commands.backups.client import ApiClient, Json, RegionOption, TableName, id_of, tell, when
from cluster.commands.ownership import attach, attach_to_change
from cluster.core.backups.records import DAYS_MAX
from cluster.core.backups.tasks import NO_ROOM

app = typer.Typer(add_completion=False, help="Manage backups; see also 'blackstart cluster restore'.")


def _available(api: ApiClient, table: str, arn: str) -> Json:
    """Wait until a backup is available; return its description."""
    shown = api.wait(
        f"backing up {table}",
        "DescribeBackup",
        lambda it: it["BackupDetails"]["BackupStatus"] == "CREATING",
        BackupArn=arn,
    )
    if PROGRESS in shown:
        problem = shown[PROGRESS]["Problem"]
        hint = (
            "blackstart cluster backup list shows them."
            if problem == NO_ROOM
            else "blackstart cluster scrub checks the archive."
        )
        raise PlatformError(f"the backup failed: {problem}", hint=hint)
    return shown


@app.command()
def create(
    table: TableName,
    name: Annotated[str | None, typer.Option(help="Backup name; by default the date and time.")] = None,
    cluster: ClusterOption = None,
    region: RegionOption = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Copy a table as it is now, from its archived log."""
    api, name = ApiClient(attach_to_change(cluster, force=force), region), name or time.strftime("%Y%m%d-%H%M%S")
    shown = _available(
        api, table, api.call("CreateBackup", TableName=table, BackupName=name)["BackupDetails"]["BackupArn"]
    )
    items, size = shown["SourceTableDetails"]["ItemCount"], shown["BackupDetails"]["BackupSizeBytes"]
    tell(api, as_json, f"backup {name} of {table} has {counted(items, 'item')}, {decimal(size)}", backup=shown)


@app.command("list")
def list_(
    table: Annotated[str | None, typer.Argument(metavar="[TABLE]", help="By default all, deleted ones too.")] = None,
    cluster: ClusterOption = None,
    region: RegionOption = None,
    as_json: AsJson = False,
) -> None:
    """List backups, the oldest first."""
    api = ApiClient(attach(cluster), region)
    found = api.backups(table)
    rows = [("table", "backup", "id", "as of", "size", "status"), *map(_row, found)]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    text = "\n".join("  ".join(map(str.ljust, row, widths)).rstrip() for row in rows)
    tell(api, as_json, text if found else "no backups; blackstart cluster backup create TABLE makes one", backups=found)


def _row(backup: Json) -> tuple[str, ...]:
    until = f" until {when(backup['BackupExpiryDateTime'])[:10]}" if "BackupExpiryDateTime" in backup else ""
    made, size = when(backup["BackupCreationDateTime"]), decimal(backup["BackupSizeBytes"])
    return backup["TableName"], backup["BackupName"], id_of(backup), made, size, backup["BackupStatus"].lower() + until


@app.command()
def delete(
    table: TableName,
    backup: Annotated[str, typer.Argument(metavar="BACKUP", help="Its name, id or ARN.")],
    cluster: ClusterOption = None,
    region: RegionOption = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Delete a backup for good."""
    api = ApiClient(attach_to_change(cluster, force=force), region)
    shown = api.call("DeleteBackup", BackupArn=api.backup(table, backup)["BackupArn"])["BackupDescription"]
    tell(api, as_json, f"backup {backup} of {table} is deleted from cluster {api.cluster.id}", backup=shown)


@app.command()
def recovery(
    table: TableName,
    on: Annotated[bool | None, typer.Option("--on/--off", help="Disabling discards the history.")] = None,
    days: Annotated[int | None, typer.Option(min=1, max=DAYS_MAX, help="Retention; 35 by default.")] = None,
    cluster: ClusterOption = None,
    region: RegionOption = None,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Show to which times a table can be restored, or switch point-in-time recovery on or off."""
    if on is False and days is not None:
        raise InputError("--days does not go with --off")
    if on is None and days is None:
        api = ApiClient(attach(cluster), region)
        answer = api.call("DescribeContinuousBackups", TableName=table)
    else:
        api = ApiClient(attach_to_change(cluster, force=force), region)
        wanted = {"PointInTimeRecoveryEnabled": on is not False, "RecoveryPeriodInDays": days}
        answer = api.call("UpdateContinuousBackups", TableName=table, PointInTimeRecoverySpecification=wanted)
    shown = answer["ContinuousBackupsDescription"]["PointInTimeRecoveryDescription"]
    text = "has no point-in-time recovery"
    if "EarliestRestorableDateTime" in shown:
        period = counted(shown["RecoveryPeriodInDays"], "day")
        text = f"can be restored to any time since {when(shown['EarliestRestorableDateTime'])}, up to {period} back"
    tell(api, as_json, f"{table} on cluster {api.cluster.id} {text}", recovery=shown)
