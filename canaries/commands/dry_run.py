"""``blackstart canaries --test``: tries the whole way from each endpoint to the people who would be paged."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from typing import Annotated, Any, Final

import typer

from blackstart._shared.phrases import listed
from blackstart.errors import ExitCode, InputError
from canaries.commands.edits import Edition
from canaries.commands.notify import try_receivers, warn
from canaries.commands.paging import routing_of
from canaries.commands.places import Role, try_link
from canaries.model.counts import UnreadableSource
from canaries.model.timing import overdue_after
from canaries.monitor.canary_run import MonitorTarget
from canaries.monitor.endpoint_tables import objection_to
from canaries.monitor.probe_once import Trial
from canaries.notify.file import NO_HEARTBEAT, NotifyFile, load
from canaries.notify.labelling import WARNING_LABELS, Match
from canaries.notify.routing import Routing
from canaries.sources.opening import opened
from canaries.sources.settings import SecondSource

TestOption = Annotated[
    bool,
    typer.Option("--test", help="Only probe each endpoint once, and send a test alarm to each receiver of --notify."),
]
MARKS: Final = {"ok": "ok", "failed": "FAILED", "skipped": "skipped"}
Row = dict[str, Any]
ALONE: Final = Role()


def try_everything(
    notify: str | None,
    monitor: tuple[Edition, MonitorTarget] | None,
    role: Role = ALONE,
    *,
    may_write: bool,
    as_json: bool,
) -> int:
    """Try the endpoints of a ``monitor``, if any, and the receivers. Prints the results, and returns the exit code."""
    if notify is None and monitor is None:
        raise InputError("--test needs receivers: name their file with --notify")
    file, secrets = (None, {}) if notify is None else load(notify)
    result: dict[str, Any] = {"schema": 1}
    warnings = file.warnings() if file else ["no receiver is named with --notify, so nobody would be paged"]
    routing, losses = None, _losses_of_any_monitor(file)
    if monitor is not None:
        warnings += monitor[0].watchlist.warnings
        if file is not None and not file.has_heartbeat and role.link is None:  # a place's monitor notices it
            warnings.append(NO_HEARTBEAT)
        if file is not None:
            routing = routing_of(file, *monitor)
            losses = routing.losses(knows_all=monitor[0].wanted.knows_all)
        if routing is not None and monitor[0].wanted.endpoints:
            warnings += [text for text in routing.warnings() if text not in losses]
        result |= {"endpoints": [], "warnings": warnings}
        for row in _endpoint_rows(*monitor, routing, may_write=may_write):
            result["endpoints"].append(row)
            warnings += row.pop("warnings")
            if not as_json:
                print(_endpoint_line(row, has_receivers=file is not None), flush=True)
        ruled = {rule.selection.source for rule in monitor[0].watchlist.rules if rule.selection}
        for source in monitor[0].wanted.sources:
            row = _source_row(source, source.alarms or source.name in ruled or role.link is not None)
            result.setdefault("sources", []).append(row)
            if not as_json:
                print(_source_line(row), flush=True)
    if role.link is not None:
        row = result["monitor"] = try_link(role.place, role.link)
        if not as_json:
            print(f"{MARKS[row['result']]:<8}monitor: {row['why']}", flush=True)
    result["receivers"] = try_receivers(file, secrets) if file else []
    if as_json:
        print(json.dumps(result | {"lost_pages": losses}))
    else:
        for row in result["receivers"]:
            print(_receiver_line(row), flush=True)
        for loss in losses:
            print(f"{MARKS['failed']:<8}{loss}", flush=True)
    for text in warnings:
        warn(f"warning: {text}")
    rows = [*result.get("endpoints", ()), *result.get("sources", ()), *filter(None, [result.get("monitor")])]
    has_failed = bool(losses) or any(row["result"] == "failed" for row in rows)
    has_failed |= not all(row["ok"] for row in result["receivers"])
    return int(ExitCode.FAILED if has_failed else ExitCode.PASSED)


def _losses_of_any_monitor(file: NotifyFile | None) -> list[str]:
    """Why pages would be lost, as far as the notify file alone shows that."""
    if file is None or not file.paged:
        return []
    severities = [Match(receiver.match).choices.get("severity", {"critical"}) for receiver in file.paged]
    if set().union(*severities).issubset(WARNING_LABELS):
        return ["critical alarms would reach nobody: each receiver's 'match' takes only warnings"]
    return []


def _endpoint_rows(
    edition: Edition, watched: MonitorTarget, routing: Routing | None, *, may_write: bool
) -> Iterator[Row]:
    wanted = edition.wanted
    limit_s = overdue_after(wanted.spec.timeout, wanted.spec.window)
    of_database = partial(objection_to, credentials=watched.credentials, table=wanted.table)
    trial = Trial(edition.writers, limit_s, of_database, may_write=may_write)
    for tried in trial.of_all(wanted.endpoints, wanted.services):
        yield tried._asdict() | {"pages": list(routing.paged[tried.name]) if routing else []}


def _source_row(source: SecondSource, is_judged: bool) -> Row:
    if source.from_places:
        return {"name": source.name, "result": "skipped", "why": "the places read it", "alarms": is_judged}
    try:
        with closing(opened(source)) as reader:
            result, why = "ok", reader.trial()
    except UnreadableSource as error:
        result, why = "failed", f"it {error}"
    return {"name": source.name, "result": result, "why": why, "alarms": is_judged}


def _source_line(row: Row) -> str:
    paging = "" if row["alarms"] else "; its errors page nobody, because of 'alarms: false'"
    return f"{MARKS[row['result']]:<8}source {row['name']}: {row['why']}{paging}"


def _endpoint_line(row: Row, *, has_receivers: bool) -> str:
    line = f"{MARKS[row['result']]:<8}endpoint {row['name']}: {row['why']}"
    if has_receivers:
        line += f"; its outage pages {listed(row['pages']) or 'nobody'}"
    return line


def _receiver_line(row: Row) -> str:
    mark = "ok" if row["ok"] else "FAILED"
    return f"{mark:<8}{row['name']} {row['answer']}{': ' if row['said'] else ''}{row['said']}"
