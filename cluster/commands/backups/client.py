"""Shared by the backup commands: the API client, progress polling, and time parsing."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from datetime import datetime
from typing import Annotated, Any

import typer
from rich.markup import escape

from blackstart._shared.documents.times import parse_past
from blackstart.errors import InputError, Interrupted, PlatformError
from chaos.commands.progress import working
from cluster.api.backups import PROGRESS
from cluster.runtime.base import Cluster
from loadgen.dynamodb.table import Admin, TableFailed

Json = dict[str, Any]
TableName = Annotated[str, typer.Argument(metavar="TABLE", help="The table's name.")]
RegionOption = Annotated[str | None, typer.Option("--region", help="The region to use; by default the first.")]
TIMES = "'10m ago', 14:05:30 (today) or 2026-01-31T14:05:30Z; without a zone, local time"
LOOK_S = 0.2
SILENCE_S = 30.0
HINTS = {
    "PointInTimeRecoveryUnavailableException": "blackstart cluster backup recovery TABLE --on switches it on from now.",
    "TableAlreadyExistsException": "A restore makes a new table: give it another name, or delete that one.",
    "InvalidExportTimeException": "blackstart cluster backup recovery TABLE shows which times there are.",
}


class ApiRefused(InputError):
    """The API rejected a request; ``kind`` is the error type."""

    def __init__(self, kind: str, message: str) -> None:
        super().__init__(message or kind, hint=HINTS.get(kind))
        self.kind = kind


class ApiClient:
    """An API client that uses the cluster's access key."""

    def __init__(self, cluster: Cluster, region: str | None = None) -> None:
        self.cluster = cluster
        region, known = region or cluster.region, cluster.topology.zones_by_region
        if region not in known:
            raise InputError(f"cluster {cluster.id} has no region {region}", hint=f"It has {', '.join(known)}.")
        self.storage = [
            node.name for node in cluster.nodes.values() if node.role == "storage" and node.az in known[region]
        ]
        urls = [url for az, url in cluster.endpoints.items() if az in known[region]]
        self._admin = Admin(urls, cluster.access_key, cluster.secret_key, region)

    def call(self, operation: str, **body: Any) -> Json:
        """Call an operation, omitting None members. Read-only calls and 503s (not attempted) are retried."""
        deadline = time.monotonic() + SILENCE_S
        while True:
            try:
                status, answer = self._admin.call(operation, {k: v for k, v in body.items() if v is not None})
            except TableFailed as error:
                status, answer = 0, {"message": str(error)}
            if status == 200:
                return answer
            message = str(answer.get("message") or answer.get("Message") or "")
            if status == 400:
                raise ApiRefused(str(answer.get("__type", "")).rpartition("#")[2], message)
            if time.monotonic() > deadline or not (status == 503 or operation.startswith(("Describe", "List"))):
                raise PlatformError(f"{operation}: {message}", hint="blackstart cluster status shows the problem.")
            time.sleep(LOOK_S)

    def wait(self, what: str, operation: str, under_way: Callable[[Json], bool], **body: Any) -> Json:
        """Poll an API operation, showing progress, while ``under_way`` holds for its result; return the last one."""
        try:
            with working(escape(f"{what} on cluster {self.cluster.id}")) as line:
                while under_way(shown := next(iter(self.call(operation, **body).values()))):
                    if progress := shown.get(PROGRESS):
                        problem = f" ({progress['Problem']})" if progress["Problem"] else ""
                        line.update(escape(f"{what}: {progress['Step']}, {progress['Percent']} %{problem}"))
                    time.sleep(LOOK_S)
        except KeyboardInterrupt:
            raise Interrupted(f"no longer waiting; the cluster goes on {what}") from None
        return dict(shown)

    def backups(self, table: str | None) -> list[Json]:
        """List the summaries of a table's backups, oldest first."""
        found: list[Json] = []
        start = None
        while True:
            page = self.call("ListBackups", TableName=table, BackupType="ALL", ExclusiveStartBackupArn=start)
            found += page["BackupSummaries"]
            if (start := page.get("LastEvaluatedBackupArn")) is None:
                return found

    def backup(self, table: str, named: str) -> Json:
        """The one backup of a table with this name, id or ARN."""
        found = [one for one in self.backups(table) if named in (one["BackupName"], one["BackupArn"], id_of(one))]
        if len(found) != 1:
            hint = f"blackstart cluster backup list {table} shows their ids; give one of those."
            raise InputError(f"table {table} has {len(found) or 'no'} backups called {named}", hint=hint)
        return found[0]


def id_of(backup: Json) -> str:
    return str(backup["BackupArn"]).rpartition("-")[2]


def moment(text: str | None, *, may_be_a_day: bool = False) -> float | None:
    """Parse a time option into seconds since the epoch."""
    if text is None:
        return None
    try:
        return parse_past(text, time.time(), may_be_a_day=may_be_a_day)
    except (ValueError, OverflowError) as error:
        raise InputError(str(error), hint=f"A time is {TIMES}.") from None


def when(seconds: float, precision: str = "seconds") -> str:
    """Format Unix seconds as a local ISO 8601 time that :func:`moment` can parse."""
    return datetime.fromtimestamp(seconds).astimezone().isoformat(timespec=precision)


def tell(api: ApiClient, as_json: bool, text: str, **members: Any) -> None:
    print(json.dumps({"schema": 1, "cluster": api.cluster.id, **members}) if as_json else text)
