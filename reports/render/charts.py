"""The timeline as SVG: throughput, latency, per-zone success and redundancy over one axis, fault windows over all.

Plain strings with classes; colours and fonts come from the page's style sheet, so that dark and light need no second
drawing. All text that comes from a run is escaped here.
"""

from __future__ import annotations

import math
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from html import escape

from reports.metrics import Second, percentile
from reports.phrases import seconds, whole_percent
from reports.pressure import SHARE_MAX
from reports.rundir.host import HostSample

WIDTH = 1080
LEFT = 64
RIGHT = 16
BINS_MAX = 240
TIME_STEPS = (1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21600)
DAY_S = 86400.0
STRIP = 16
LABEL_ROW = 20
LABEL_GAP = 10
ROW_LETTERS = 10
LETTER = 7.0
"""How wide a letter of a label is, at most on average: what is written must not run into its neighbour."""
HATCH = (
    '<defs><pattern id="hatch" width="6" height="6" patternUnits="userSpaceOnUse" patternTransform="rotate(45)">'
    '<rect class="hatch-back" width="6" height="6"/><line class="hatch-line" x1="0" y1="0" x2="0" y2="6"/>'
    "</pattern></defs>"
)
"""How a time without data looks."""
LOAD_LATENCY = "median and 99th percentile, counted from the intended send time, logarithmic"
CANARY_LATENCY = "median and 99th percentile of the canaries' correct answers, logarithmic"


@dataclass(frozen=True, slots=True)
class LabelledSpan:
    """A stretch of time with a label: a fault, a phase."""

    label: str
    begin_s: float
    end_s: float
    kind: str = ""
    lasting: bool = False
    """It had not ended at ``end_s``."""


@dataclass(slots=True)
class Bin:
    """One column of the timeline chart: load statistics aggregated over one or more seconds."""

    begin_s: float
    sent: float = 0.0
    good: float = 0.0
    failed: float = 0.0
    unknown: float = 0.0
    skipped: float = 0.0
    p50: float | None = None
    p99: float | None = None
    zones: dict[str, float | None] = field(default_factory=dict)
    canaries: dict[str, float | None] = field(default_factory=dict)
    """Endpoint's zone to the share of right answers that the canaries got through it."""


@dataclass(frozen=True, slots=True)
class Axis:
    """A chart's time axis, which maps seconds to horizontal pixel positions."""

    begin_s: float
    end_s: float
    zero_wall: float | None = None
    """Unix time at 0 s, if the axis shows wall-clock time."""

    def x(self, t: float) -> float:
        """Horizontal position of a time, held within the drawing."""
        share = (min(max(t, self.begin_s), self.end_s) - self.begin_s) / max(self.end_s - self.begin_s, 1e-9)
        return round(LEFT + share * (WIDTH - LEFT - RIGHT), 2)


def bins(seconds: Sequence[Second], begin: int, end: int, zones: Sequence[str]) -> list[Bin]:
    """Aggregate seconds ``begin`` to ``end`` into at most :data:`BINS_MAX` chart columns; rates are per second."""
    width = max(1, math.ceil((end - begin) / BINS_MAX))
    columns = []
    for first in range(begin, end, width):
        part = [s for s in seconds[first : first + width] if s is not None]
        column = Bin(first)
        for name in ("sent", "good", "failed", "unknown", "skipped"):
            setattr(column, name, sum(getattr(s, name) for s in part) / width)
        latencies = [ms for s in part for ms in s.latencies_ms]
        column.p50, column.p99 = percentile(latencies, 0.5), percentile(latencies, 0.99)
        for zone in zones:
            sent = sum(s.by_az.get(zone, (0, 0))[0] for s in part)
            column.zones[zone] = sum(s.by_az.get(zone, (0, 0))[1] for s in part) / sent if sent else None
        columns.append(column)
    return columns


def nice_ceiling(value: float) -> float:
    """The next round number at or above ``value``."""
    if value <= 0:
        return 1.0
    power = 10.0 ** math.floor(math.log10(value))
    return next(step * power for step in (1, 1.5, 2, 3, 4, 5, 6, 8, 10) if step * power >= value * 0.999)


def timeline(
    columns: Sequence[Bin],
    axis: Axis,
    faults: Sequence[LabelledSpan],
    phases: Sequence[LabelledSpan],
    redundancy: Sequence[LabelledSpan],
    leaders: Sequence[float],
    zones: Sequence[str],
    alarms: Sequence[LabelledSpan] = (),
    *,
    apart: bool = False,
    host: Sequence[HostSample] = (),
    labels: Mapping[str, str] | None = None,
) -> str:
    """Render the run's timeline chart as SVG. With ``apart``, the zones are independent endpoints.

    ``labels`` names the row of each zone of an external system, which has no routers and no clients in zones.
    """
    top = 42 + LABEL_ROW * _rows(faults, axis)
    parts: list[str] = []
    plots: list[tuple[float, float]] = []
    y = float(top)

    def panel(drawn: str, height: float, gap: float, unshaded: float = 0.0) -> None:
        nonlocal y
        parts.append(drawn)
        plots.append((y, height))
        y += height + unshaded + gap

    loaded = any(column.sent or column.skipped for column in columns)
    if loaded:
        panel(_throughput(columns, axis, y, 150), 150, 30)
    if loaded or any(column.p50 is not None for column in columns):
        panel(_latency(columns, axis, y, 120, LOAD_LATENCY if loaded else CANARY_LATENCY), 120, 34)
    if host:
        panel(_host(host, axis, y, 60), 60, 34)
    if loaded:
        panel(_zones(columns, axis, y, zones, labels), _strips(len(zones)), 34)
    if any(column.canaries for column in columns):
        # The names of alarms stand in their own rows, where no fault's line may cross them.
        firing = len(_alarm_names(alarms)) * (STRIP + 3)
        panel(_canaries(columns, axis, y, zones, alarms, apart=apart or bool(labels)), _strips(len(zones)), 34, firing)
    if not apart and (redundancy or leaders):
        panel(_redundancy(redundancy, leaders, axis, y), STRIP, 10)
    height = y + 26
    return (
        f'<svg class="timeline" viewBox="0 0 {WIDTH} {height:g}" role="img" aria-label="Timeline of the run" '
        f'data-begin="{axis.begin_s:g}" data-end="{axis.end_s:g}" data-left="{LEFT}" data-right="{WIDTH - RIGHT}" '
        f'data-newest="{_newest(columns):g}">'
        f"{HATCH}{_phases(phases, axis)}{_faults(faults, axis, plots)}{''.join(parts)}{time_axis(axis, y)}"
        f'<line class="cursor" x1="0" x2="0" y1="{top}" y2="{y:g}"/></svg>'
    )


def _strips(rows: int) -> float:
    """The pixel height of ``rows`` stacked chart strips, including the gaps between them."""
    return rows * (STRIP + 3) - 3


def _newest(columns: Sequence[Bin]) -> float:
    """The start time of the newest chart column with data, which a small screen should show first."""
    full = [column.begin_s for column in columns if column.sent or column.skipped or column.canaries]
    return full[-1] if full else columns[0].begin_s if columns else 0.0


def days(rows: Sequence[tuple[str, Sequence[tuple[float, float | None]]]], axis: Axis) -> str:
    """Render availability over days as SVG, one row of (begin, share) per zone; times are Unix seconds, days UTC."""
    y, out = 16.0, []
    for label, columns in rows:
        out.append(_row_name(y, label))
        out.append(_strip([(begin, share_class(share)) for begin, share in columns], axis, y))
        y += STRIP + 3
    moment = math.ceil(axis.begin_s / DAY_S) * DAY_S
    while moment < axis.end_s:
        x = axis.x(moment)
        out.append(f'<line class="axis" x1="{x:g}" x2="{x:g}" y1="12" y2="{y + 4:g}"/>')
        out.append(_text(x + 4, y + 14, time.strftime("%a %d %b", time.gmtime(moment)), "tick"))
        moment += DAY_S
    return (
        f'<svg class="timeline" viewBox="0 0 {WIDTH} {y + 20:g}" role="img" aria-label="Availability over days">'
        f"{HATCH}{''.join(out)}</svg>"
    )


def _text(x: float, y: float, text: str, css: str = "", anchor: str = "start") -> str:
    return f'<text x="{x:g}" y="{y:g}" class="{css}" text-anchor="{anchor}">{escape(text)}</text>'


def _row_name(y: float, name: str) -> str:
    """A strip's label. A long name is elided in the middle and shown in full as a tooltip."""
    if len(name) <= ROW_LETTERS:
        return _text(LEFT - 6, y + STRIP - 4, name, "tick", "end")
    ends = f"{name[: ROW_LETTERS // 2 - 1]}…{name[-(ROW_LETTERS // 2) :]}"
    return f"<g><title>{escape(name)}</title>{_text(LEFT - 6, y + STRIP - 4, ends, 'tick', 'end')}</g>"


def _title(y: float, text: str, note: str = "") -> str:
    more = f'<tspan class="note" dx="8">{escape(note)}</tspan>' if note else ""
    return f'<text x="{LEFT}" y="{y - 8:g}" class="panel">{escape(text)}{more}</text>'


def _grid(y: float, label: str) -> str:
    return f'<line class="grid" x1="{LEFT}" x2="{WIDTH - RIGHT}" y1="{y:.1f}" y2="{y:.1f}"/>' + _text(
        LEFT - 6, y + 3.5, label, "tick", "end"
    )


def _column_width(columns: Sequence[Bin], axis: Axis) -> float:
    if len(columns) < 2:
        return WIDTH - LEFT - RIGHT
    return max(1.0, axis.x(columns[1].begin_s) - axis.x(columns[0].begin_s))


def _throughput(columns: Sequence[Bin], axis: Axis, y: float, height: float) -> str:
    # After an outage more may be answered in a second than were sent in it.
    tallest = max((max(c.sent, c.good + c.failed + c.unknown) + c.skipped for c in columns), default=1.0)
    top = nice_ceiling(tallest)
    scale = height / top
    out = [_title(y, "Operations per second", "by the second in which they were due")]
    out += [_grid(y + height - value * scale, f"{value:,.0f}") for value in (0, top / 2, top)]
    width = _column_width(columns, axis)
    for column in columns:
        base = y + height
        for css, amount in (
            ("good", column.good),
            ("failed", column.failed),
            ("unknown", column.unknown),
            ("skipped", column.skipped),
        ):
            if amount > 0:
                tall = max(amount * scale, 0.8)
                base -= tall
                out.append(
                    f'<rect class="bar {css}" x="{axis.x(column.begin_s):g}" y="{base:.1f}" '
                    f'width="{max(width - 0.6, 0.6):.2f}" height="{tall:.1f}"/>'
                )
    return "".join(out)


def _latency(columns: Sequence[Bin], axis: Axis, y: float, height: float, note: str) -> str:
    values = [v for c in columns for v in (c.p50, c.p99) if v is not None and v > 0]
    low = 10.0 ** math.floor(math.log10(max(min(values, default=1.0), 0.01)))
    high = 10.0 ** math.ceil(math.log10(max(max(values, default=10.0), low * 10)))
    span = math.log10(high / low)

    def place(value: float) -> float:
        return y + height - math.log10(max(value, low) / low) / span * height

    out = [_title(y, "Latency", note)]
    decades = round(span)
    out += [_grid(place(low * 10**n), _ms(low * 10**n)) for n in range(decades + 1)]
    width = _column_width(columns, axis)
    for css, name in (("p99", "p99"), ("p50", "p50")):
        for run in _runs(columns, name):
            points = [(axis.x(c.begin_s) + width / 2, place(getattr(c, name))) for c in run]
            if len(points) == 1:
                out.append(f'<circle class="dot {css}" cx="{points[0][0]:.1f}" cy="{points[0][1]:.1f}" r="1.8"/>')
            else:
                path = " ".join(f"{px:.1f},{py:.1f}" for px, py in points)
                out.append(f'<polyline class="line {css}" points="{path}"/>')
    return "".join(out)


def _host(samples: Sequence[HostSample], axis: Axis, y: float, height: float) -> str:
    """Render the host's CPU use as a stacked SVG panel, with the share that can affect the verdict at the bottom."""
    note = f"from the bottom: other processes and steal time (limit {whole_percent(SHARE_MAX)}), unattributed, this run"
    out = [_title(y, "CPU of the host", note)]
    layers = {
        "good": [sample.other + sample.steal + sample.unattributed + sample.own for sample in samples],
        "skipped": [sample.other + sample.steal + sample.unattributed for sample in samples],
        "failed": [sample.other + sample.steal for sample in samples],
    }
    left, bottom = axis.x(samples[0].begin_s), y + height
    for css, shares in layers.items():
        steps = "".join(
            f"V{y + height * (1 - min(share, 1.0)):.1f}H{axis.x(sample.end_s):g}"
            for sample, share in zip(samples, shares, strict=True)
        )
        out.append(f'<path class="bar {css}" d="M{left:g} {bottom:g}{steps}V{bottom:g}z"/>')
    out += [_grid(y + height * (1 - share), whole_percent(share)) for share in (0.0, SHARE_MAX, 1.0)]
    return "".join(out)


def _runs(columns: Sequence[Bin], name: str) -> Iterable[list[Bin]]:
    """Yield runs of consecutive columns that have a value for ``name``, so that no line bridges missing data."""
    run: list[Bin] = []
    for column in columns:
        if getattr(column, name) is None:
            if run:
                yield run
            run = []
        else:
            run.append(column)
    if run:
        yield run


def _ms(value: float) -> str:
    return f"{value / 1000:g} s" if value >= 1000 else f"{value:g} ms"


def share_class(share: float | None) -> str:
    """The CSS class that colours a success rate."""
    if share is None:
        return "s-none"
    for css, floor in (("s-full", 1.0), ("s-high", 0.99), ("s-mid", 0.9), ("s-low", 0.5)):
        if share >= floor:
            return css
    return "s-dead"


def _zones(columns: Sequence[Bin], axis: Axis, y: float, zones: Sequence[str], labels: Mapping[str, str] | None) -> str:
    out = [
        _title(
            y,
            "Success rate" if labels else "Success by zone of the client",
            "full colour: all operations good; hatched: no operation, which is not the same as zero",
        )
    ]
    for row, zone in enumerate(zones):
        line = y + row * (STRIP + 3)
        name = labels[zone] if labels else f"zone {zone}"
        out.append(_row_name(line, name if len(name) <= ROW_LETTERS else zone))
        out.append(_strip([(c.begin_s, share_class(c.zones.get(zone))) for c in columns], axis, line))
    return "".join(out)


def _strip(shades: Sequence[tuple[float, str]], axis: Axis, y: float) -> str:
    """Render (begin, CSS class) pairs as one row of SVG rectangles, merging neighbours of the same class."""
    out = []
    first = 0
    for n in range(1, len(shades) + 1):
        if n == len(shades) or shades[n][1] != shades[first][1]:
            begin, end = axis.x(shades[first][0]), axis.x(axis.end_s if n == len(shades) else shades[n][0])
            out.append(
                f'<rect class="{shades[first][1]}" x="{begin:g}" y="{y:g}" '
                f'width="{max(end - begin, 0.5):.2f}" height="{STRIP}"/>'
            )
            first = n
    return "".join(out)


def _canaries(
    columns: Sequence[Bin], axis: Axis, y: float, zones: Sequence[str], alarms: Sequence[LabelledSpan], *, apart: bool
) -> str:
    """Render the canary panel as SVG: an availability row for each zone's endpoint, then a row per fired alarm."""
    title, note = "Canaries, by zone of the endpoint", "all zones' canaries through it; below, firing alarms"
    if apart:
        title, note = "Canaries, by endpoint", "below, firing alarms"
    out = [_title(y, title, note)]
    for row, zone in enumerate(zones):
        line = y + row * (STRIP + 3)
        out.append(_row_name(line, zone if apart else f"router {zone}"))
        out.append(_strip([(c.begin_s, share_class(c.canaries.get(zone))) for c in columns], axis, line))
    for row, name in enumerate(_alarm_names(alarms), len(zones)):
        out.append(_alarm_row([alarm for alarm in alarms if alarm.label == name], axis, y + row * (STRIP + 3)))
    return "".join(out)


def _alarm_row(firings: Sequence[LabelledSpan], axis: Axis, y: float) -> str:
    """Render one alarm's firings as SVG bars, labelled left of the first if there is room, else right of the last."""
    name = firings[0].label
    first, last = axis.x(firings[0].begin_s), axis.x(firings[-1].end_s)
    room = first - 4 - 7 * (len(name) + 2) > LEFT
    place, anchor = (first - 4, "end") if room else (last + 6, "start")
    marks = [
        f'<rect x="{axis.x(one.begin_s):g}" y="{y:g}" '
        f'width="{max(axis.x(one.end_s) - axis.x(one.begin_s), 2):.1f}" height="{STRIP}">'
        f"<title>{escape(name)}, {seconds(one.begin_s)} to {seconds(one.end_s)}</title></rect>"
        for one in firings
    ]
    return f'<g class="alarm">{"".join(marks)}{_text(place, y + STRIP - 4, f"⚑ {name}", "alarm-label", anchor)}</g>'


def _alarm_names(alarms: Sequence[LabelledSpan]) -> list[str]:
    return sorted({alarm.label for alarm in alarms})


def _redundancy(states: Sequence[LabelledSpan], leaders: Sequence[float], axis: Axis, y: float) -> str:
    out = [
        _title(y, "Redundancy", "do all partitions have three durable replicas? Ticks: a partition got a new leader")
    ]
    if not states:
        out = [_title(y, "Leaders", "a tick for each new one; redundancy was not observed")]
    out.append(f'<rect class="s-none" x="{LEFT}" y="{y}" width="{WIDTH - LEFT - RIGHT}" height="{STRIP}"/>')
    for state in states:
        begin, end = axis.x(state.begin_s), axis.x(state.end_s)
        if end > begin:
            out.append(
                f'<rect class="{escape(state.kind)}" x="{begin:g}" y="{y}" width="{end - begin:.1f}" '
                f'height="{STRIP}"><title>{escape(state.label)}</title></rect>'
            )
    for moment in leaders:
        if axis.begin_s <= moment <= axis.end_s:
            x = axis.x(moment)
            out.append(f'<line class="leader" x1="{x:g}" x2="{x:g}" y1="{y - 3}" y2="{y + STRIP + 3}"/>')
    return "".join(out)


@dataclass(frozen=True, slots=True)
class _Flag:
    """The pixel position of a fault's bar and label above the chart. ``anchor`` is the label's text anchor."""

    window: LabelledSpan
    row: int
    begin: float
    end: float
    text: float
    anchor: str


def _flags(windows: Sequence[LabelledSpan], axis: Axis) -> list[_Flag]:
    """Lay out the faults' bars and labels in rows so that none overlap."""
    free_from: list[float] = []
    flags = []
    for window in sorted(windows, key=lambda w: w.begin_s):
        begin = axis.x(window.begin_s)
        end = max(axis.x(window.end_s), begin + 2)
        wide = LETTER * len(window.label)
        # A name that would leave the drawing ends with its bar, or at the edge.
        room = begin + wide <= WIDTH - RIGHT
        left, right = (begin, max(end, begin + wide)) if room else (min(begin, end - wide), end)
        row = next((n for n, until in enumerate(free_from) if until + LABEL_GAP <= left), len(free_from))
        if row == len(free_from):
            free_from.append(0.0)
        free_from[row] = right
        flags.append(_Flag(window, row, begin, end, begin if room else end, "start" if room else "end"))
    return flags


def _rows(windows: Sequence[LabelledSpan], axis: Axis) -> int:
    return max((flag.row + 1 for flag in _flags(windows, axis)), default=0)


def _faults(windows: Sequence[LabelledSpan], axis: Axis, plots: Sequence[tuple[float, float]]) -> str:
    """Render each fault as a labelled SVG bar, and shade its duration in every plot (given as top and height).

    No line of a fault leaves the plots, so that none runs through a name or a heading.
    """
    out = []
    for flag in _flags(windows, axis):
        begin, end, y = flag.begin, flag.end, 20 + LABEL_ROW * flag.row
        shade = "".join(f"M{begin:g} {top:g}H{end:g}v{height:g}H{begin:g}z" for top, height in plots)
        edges = "".join(
            f"M{x:g} {top:g}v{height:g}"
            for x in ([begin] if flag.window.lasting else [begin, end])
            for top, height in plots
        )
        out.append(
            f'<g class="fault"><path class="shade" d="{shade}"/><path class="edge" d="{edges}"/>'
            f'<rect x="{begin:g}" y="{y + 14}" width="{end - begin:.1f}" height="3"/>'
            f"{_text(flag.text, y + 10, flag.window.label, 'fault-label', flag.anchor)}</g>"
        )
    return "".join(out)


def _phases(phases: Sequence[LabelledSpan], axis: Axis) -> str:
    out = []
    for number, phase in enumerate(phases):
        begin, end = axis.x(phase.begin_s), axis.x(phase.end_s)
        if end - begin < 1:
            continue
        out.append(
            f'<rect class="phase p{number % 2}" x="{begin:g}" y="2" width="{end - begin:.1f}" height="14">'
            f"<title>{escape(phase.label)}</title></rect>"
        )
        if end - begin > 6.5 * len(phase.label) + 8:
            out.append(_text((begin + end) / 2, 12.5, phase.label, "phase-label", "middle"))
    return "".join(out)


def wall_clock(wall: float) -> str:
    """Format a Unix time as local time."""
    return time.strftime("%H:%M:%S", time.localtime(wall + 0.5))


def time_axis(axis: Axis, y: float) -> str:
    span = axis.end_s - axis.begin_s
    step = next((s for s in TIME_STEPS if span / s <= 14), TIME_STEPS[-1])
    out = [f'<line class="axis" x1="{LEFT}" x2="{WIDTH - RIGHT}" y1="{y}" y2="{y}"/>']
    # Align wall-clock ticks to round times in the local time zone.
    zero = 0.0 if axis.zero_wall is None else axis.zero_wall + time.localtime(axis.zero_wall).tm_gmtoff
    moment = math.ceil((axis.begin_s + zero) / step) * step - zero
    while moment <= axis.end_s:
        x = axis.x(moment)
        label = f"{moment:g} s" if axis.zero_wall is None else wall_clock(axis.zero_wall + moment)
        out.append(
            f'<line class="axis" x1="{x:g}" x2="{x:g}" y1="{y}" y2="{y + 4}"/>'
            + _text(x, y + 17, label, "tick", "middle")
        )
        moment += step
    return "".join(out)
