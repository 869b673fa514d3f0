"""Formats the canaries' availability in one time window for the terminal, as a line or a table."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from rich.table import Column, Table

from blackstart._shared.phrases import counted, latency, percent
from canaries.alarms.availability import Window
from canaries.alarms.board import AlarmBoard
from canaries.alarms.evaluation import ZONE
from canaries.history.phases import PHASES, RECENT
from canaries.model.counts import REFUSALS, SourceReading
from canaries.model.operations import PROBE_NAMES
from canaries.rules.budget import ErrorBudget
from loadgen.profiles import OpName
from reports.judges.metrics import percentile

LONG_S = 60.0
"""Longer windows are shown while they fill, because the last complete one would be stale."""
READS_ONLY = "reads only"
ROWS_MAX = 20
"""Of more endpoints, only the worst are shown."""


def shown(share: float | None) -> str:
    """Format a fraction as a percentage, or None as "no data"."""
    return "no data" if share is None else percent(share)


def coloured(share: float | None) -> str:
    """A percentage in green, yellow or red."""
    style = "dim" if share is None else "green" if share >= 1 else "yellow" if share >= 0.9 else "red"
    return f"[{style}]{shown(share)}[/{style}]"


def line(window: Window, board: AlarmBoard, read_only: Collection[str] = ()) -> str:
    """Format a time window's availability as one line. ``read_only`` lists endpoints where canaries may not write."""
    names = board.zones
    if len(names) > ROWS_MAX:
        names = tuple(name for name in worst_of(board.zones, window) if window.of_zone(name) != 1)
    parts = [
        f"{board.each} {name} {READS_ONLY + ': ' if name in read_only else ''}{_of_zone(window, name)}"
        for name in names
    ]
    if len(names) < len(board.zones):
        perfect = sum(window.of_zone(name) == 1 for name in board.zones)
        parts.append(f"{perfect:,} of {counted(len(board.zones), board.each)} 100 %")
    if board.each == ZONE:
        parts.insert(0, f"region {shown(window.overall())}")
    refused = sum(count for (_, _, result), count in window.results.items() if result in REFUSALS)
    sent = "1 probe" if window.sent == 1 else f"{window.sent} probes"
    return "  ".join([*parts, sent + (f", {refused} refused or throttled" if refused else "")])


def worst_of(endpoints: Sequence[str], window: Window) -> Sequence[str]:
    """All endpoints, or the :data:`ROWS_MAX` with the lowest availability."""
    if len(endpoints) <= ROWS_MAX:
        return endpoints
    return sorted(endpoints, key=lambda name: window.of_zone(name) or 0.0)[:ROWS_MAX]


def _of_zone(window: Window, zone: str) -> str:
    return "all refused" if window.accepted(zone) == 0 else shown(window.of_zone(zone))


def refusal_lines(window: Window | None, each: str, errors: Mapping[str, str]) -> list[str]:
    """A line per zone or endpoint with its share of refused probes and last error."""
    return [
        f"{each} {az} refused {percent(1 - accepted)} of the probes: {error}"
        for az, error in sorted(errors.items())
        if window is not None and (accepted := window.accepted(az)) is not None and accepted < 1
    ]


def error_lines(window: Window, services: Collection[str], errors: Mapping[str, str]) -> list[str]:
    """The last error of each service that has failed in a window."""
    failing = [name for name in sorted(errors) if name in services and window.of_zone(name) not in (None, 1)]
    return [f"endpoint {name}: the last error: {errors[name]}" for name in failing[:ROWS_MAX]]


def source_line(reading: SourceReading) -> str:
    counts = reading.counts
    remarks = {
        f"{counted(counts.skipped, 'line')} skipped": counts.skipped,
        f"{counted(counts.late, 'line')} late": counts.late,
        "catching up on older lines": counts.is_catching_up,
    }
    return "; ".join([_requests_line(reading), *(words for words, applies in remarks.items() if applies)])


def _requests_line(reading: SourceReading) -> str:
    it = reading.requests
    if reading.problem or not it.total:
        return f"source {reading.source} {reading.problem or 'has no traffic'}"
    return (
        f"source {reading.source} {shown(it.availability)} of {it.total:,.0f} requests in {reading.window_s:g} s: "
        f"{it.server_error:,.0f} server errors, {it.client_error:,.0f} client errors, {it.throttled:,.0f} throttled"
    )


def budget_line(budget: ErrorBudget) -> str:
    about = f"objective {budget.title}{f' ({budget.az})' if budget.az else ''}, {budget.promise}"
    if budget.left is None:
        return f"{about}: no data"
    left = (
        f"{percent(budget.left)} of the budget left"
        if budget.left >= 0
        else f"budget spent {1 - budget.left:.1f} times"
    )
    return f"{about}: {left}" + ("" if budget.burn_rate is None else f", burn rate {budget.burn_rate:,.1f}")


def phases_table(medians: Mapping[str, Mapping[str, Mapping[str, float]]]) -> Table:
    """Median latency per phase, by endpoint and kind of connection."""
    columns = (Column(name, justify="right") for name in PHASES.values())
    table = Table("endpoint", "connection", *columns, box=None, pad_edge=False, title_justify="left")
    table.title = f"median time of the last {RECENT} answers"
    slowest = sorted(medians, key=lambda name: -max(sum(ms.values()) for ms in medians[name].values()))
    if len(slowest) > ROWS_MAX:
        table.title += f", at the {ROWS_MAX} slowest endpoints"
    for endpoint in sorted(slowest[:ROWS_MAX]):
        for connection, ms in medians[endpoint].items():
            table.add_row(endpoint, connection, *(latency(ms[phase]) if phase in ms else "-" for phase in PHASES))
    return table


def picture(board: AlarmBoard, operations: Sequence[OpName], now_s: float) -> Table:
    """Build a table of the availability in the newest time window, with the firing alarms as its caption."""
    window, title = board.last, f"availability, {board.windows.length_s:g} s windows"
    if board.windows.length_s > LONG_S and (filling := board.windows.unfinished(now_s)):
        window = filling[0]
        title += f": the first {window.end_s - window.begin_s:.0f} s of this one"
    table = Table(title=title, title_justify="left")
    table.add_column("" if board.each == ZONE else board.each, no_wrap=True)
    if board.each == ZONE:
        _by_router(table, board, window)
    else:
        _by_operation(table, board, window, operations)
    table.caption = "alarms: " + (", ".join(board.firing()[:ROWS_MAX]) or "none")
    return table


def _by_router(table: Table, board: AlarmBoard, window: Window | None) -> None:
    """Fill the table with a window's availability: a row for each canary, a column for each zone's router."""
    for zone in board.zones:
        table.add_column(f"router {zone}", justify="right")
    table.add_column("all", justify="right")
    if window is None:
        return
    for canary in board.zones:
        cells = [window.through(canary, zone) for zone in board.zones]
        table.add_row(f"canary {canary}", *(coloured(share) for share in cells), coloured(window.of_canary(canary)))
    table.add_section()
    ends = [coloured(window.of_zone(zone)) for zone in board.zones]
    table.add_row("zone", *ends, coloured(window.overall()), style="bold")


def _by_operation(table: Table, board: AlarmBoard, window: Window | None, operations: Sequence[OpName]) -> None:
    """Fill the table with a row for each endpoint: its availability by operation, and its median latency."""
    table.box, table.padding, table.pad_edge = None, (0, 0, 0, 1), False  # seven operations in 80 columns
    probed: set[str] = {op for endpoint in board.services.values() for op, _ in endpoint.steps}
    if len(board.services) < len(board.zones):
        probed.update(operations)
    columns = [op for op in PROBE_NAMES if op in probed]
    for name in (*(PROBE_NAMES[op] for op in columns), "all", "median"):
        table.add_column(name.replace(" ", "\n"), justify="right")
    if window is None:
        return
    for endpoint in worst_of(board.zones, window):
        cells = {op: cell for (_, where, op), cell in window.cells.items() if where == endpoint}
        own = board.services[endpoint].probed_with(()) if endpoint in board.services else operations
        shares = [coloured(cells[op].share if op in cells else None) if op in own else "" for op in columns]
        median = percentile([ms for cell in cells.values() for ms in cell.times_ms], 0.5)
        table.add_row(
            endpoint,
            *shares,
            coloured(window.of_zone(endpoint)),
            "" if median is None else latency(median),
        )
