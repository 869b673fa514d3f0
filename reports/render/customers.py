"""The report's section on what the system's real customers met, as its monitor has counted them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from blackstart._shared.phrases import counted
from reports.render.layout import Section, html
from reports.rundir import Event
from reports.rundir.events import events_of
from reports.rundir.vocabulary.alarms import ServedEvent


def section(events: Sequence[Event]) -> Iterator[Section]:
    rows = next((event["rows"] for event in events_of(ServedEvent, events)), None)
    if not rows:
        return
    wholes = [row for row in rows if not row["part"]]
    failed, requests = (sum(row[figure] for row in wholes) for figure in ("failed", "requests"))
    heading = f"Customers: {f'{failed:,}' if failed else 'none'} of {counted(requests, 'request')} failed"
    yield Section("customers", "Customers", heading, html("sections/customers", rows=rows), always_open=bool(failed))
