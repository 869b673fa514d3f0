"""``blackstart canaries --test``: tries the whole way from each endpoint to the people who would be paged."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from typing import Annotated, Any, Final

import typer

from blackstart.errors import ExitCode, InputError
from canaries.alarms.availability import overdue_after
from canaries.alarms.watchdog import DISK_FULL, STALLED
from canaries.config import CANARY
from canaries.monitor.boards import BoardSettings, board_of, entries_of
from canaries.monitor.canary_run import MonitorTarget
from canaries.monitor.endpoint_tables import objection_to
from canaries.monitor.loop import REFUSED
from canaries.monitor.trial import Trial
from canaries.notify.file import NotifyFile, load
from canaries.notify.routing import Routing, route
from canaries.sources.counts import UnreadableSource
from canaries.sources.opening import opened
from canaries.watch.source import SecondSource
from chaos.commands.watching.edits import Edition
from chaos.commands.watching.notify import try_receivers, warn
from chaos.commands.watching.places import Role, try_link
from reports.phrases import listed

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
    file, secrets = (None, None) if notify is None else load(notify)
    result: dict[str, Any] = {"schema": 1}
    warnings = file.warnings() if file else ["no receiver is named with --notify, so nobody would be paged"]
    if monitor is not None:
        routing = _routing_of(file, *monitor) if file and monitor[0].wanted.endpoints else None
        warnings += [*monitor[0].watchlist.warnings, *(routing.warnings() if routing else ())]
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
    result["receivers"] = try_receivers(file, secrets) if file and secrets else []
    if as_json:
        print(json.dumps(result))
    else:
        for row in result["receivers"]:
            print(_receiver_line(row), flush=True)
    for text in warnings:
        warn(f"warning: {text}")
    rows = [*result.get("endpoints", ()), *result.get("sources", ()), *filter(None, [result.get("monitor")])]
    has_failed = any(row["result"] == "failed" for row in rows)
    has_failed |= not all(row["ok"] for row in result["receivers"])
    return int(ExitCode.FAILED if has_failed else ExitCode.PASSED)


def _endpoint_rows(
    edition: Edition, watched: MonitorTarget, routing: Routing | None, *, may_write: bool
) -> Iterator[Row]:
    wanted = edition.wanted
    limit_s = overdue_after(wanted.spec.timeout, wanted.spec.window)
    of_database = partial(objection_to, credentials=watched.credentials, table=wanted.table)
    trial = Trial(edition.writers, limit_s, of_database, may_write=may_write)
    for tried in trial.of_all(wanted.endpoints, wanted.services):
        yield tried._asdict() | {"pages": list(routing.paged[tried.name]) if routing else []}


def _routing_of(file: NotifyFile, edition: Edition, watched: MonitorTarget) -> Routing:
    """Route the alarms that the monitor would have."""
    wanted, watchlist, spec = edition.wanted, edition.watchlist, edition.wanted.spec
    entries = entries_of(wanted.endpoints, watchlist, spec.interval)
    reported = (DISK_FULL, STALLED, *REFUSED.values())
    settings = BoardSettings(
        [CANARY], watched.each, spec.window, spec.threshold, wanted.probing, wanted.sources, reported
    )
    board = board_of(settings, wanted.endpoints, entries, watchlist)
    return route(file, list(entries.values()), board.rules(), watched.label, watched.each)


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
    paging = "" if row["alarms"] else "; its errors page nobody: give it 'alarms: true'"
    return f"{MARKS[row['result']]:<8}source {row['name']}: {row['why']}{paging}"


def _endpoint_line(row: Row, *, has_receivers: bool) -> str:
    line = f"{MARKS[row['result']]:<8}endpoint {row['name']}: {row['why']}"
    if has_receivers:
        line += f"; its outage pages {listed(row['pages']) or 'nobody'}"
    return line


def _receiver_line(row: Row) -> str:
    mark = "ok" if row["ok"] else "FAILED"
    return f"{mark:<8}{row['name']} {row['answer']}{': ' if row['said'] else ''}{row['said']}"
