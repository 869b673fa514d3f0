"""Renders the dashboard's charts, covering the last minutes and the last week. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Final

from canaries.alarms.availability import ZonePair
from canaries.dashboard.recent import lately_of
from canaries.dashboard.seconds import percentile_of
from canaries.dashboard.state import PageState
from canaries.dashboard.words import (
    HOUR_S,
    FileSigns,
    kind_of,
    over,
    place,
    silence,
    zones_of,
)
from canaries.dashboard.zones import CARDS_MAX, most_troubled
from canaries.history.series import StoredStretch
from loadgen.recorder import OUTSIDE
from reports.judges.words.wording import declared_zones
from reports.render import charts
from reports.render.charts import Axis, Bin

SHOWN_S: Final = 600
"""What the drawing shows, at most."""
SHOWN_MIN_S: Final = 60
SILENCE_SHOWN_S: Final = 60
COLUMNS: Final = 150
WEEK_HOURS: Final = 7 * 24


Counts = dict[int, list[int]]
"""Probes sent and answered rightly, by the second."""


def days(stretches: Sequence[StoredStretch]) -> str:
    """Render the last week's hourly availability by zone as chart markup; empty unless the data span three hours."""
    sums: dict[str, dict[int, list[int]]] = {}
    for stretch in stretches:
        count = sums.setdefault(stretch.zone, {}).setdefault(int((stretch.end - 1) // HOUR_S), [0, 0])
        count[0] += stretch.sent
        count[1] += stretch.good
    hours = [hour for zone in sums.values() for hour in zone]
    if not hours or max(hours) - min(hours) < 2:
        return ""
    if len(sums) > CARDS_MAX:
        worst = sorted(sums, key=lambda az: share_of(sums[az].values()) or 0.0)[:CARDS_MAX]
        sums = {az: sums[az] for az in worst}
    last = max(hours) + 1
    first = last - WEEK_HOURS
    rows = [
        (
            f"zone {az}",
            [(hour * HOUR_S, share_of([counts.get(hour)])) for hour in range(first, last)],
        )
        for az, counts in sorted(sums.items())
    ]
    return charts.days(rows, Axis(first * HOUR_S, last * HOUR_S))


def drawing(state: PageState, seen: FileSigns) -> str:
    """Render the timeline chart as markup, for the last minutes or the whole run if that is shorter."""
    now_s, zones = seen.now_s, most_troubled(state, zones_of(state), lately_of(state, seen))
    if not state.seconds:
        return ""
    labels = None
    if state.is_of_own_system:
        labels = own_rows(state)
        zones = list(labels)
    first, last = min(state.seconds), max(state.seconds)
    end = last + 2 if over(state) else max(math.ceil(now_s), last + 1)
    begin = max(first - 1, end - SHOWN_S, 0)
    if end - begin < SHOWN_MIN_S and not over(state):
        end = begin + SHOWN_MIN_S
    if not over(state) and (silent_s := silence(state, seen)) is not None:
        end = last + 2 + min(int(silent_s), SILENCE_SHOWN_S)
    width = max(1, math.ceil((end - begin) / COLUMNS))
    is_by_the_clock = kind_of(state) == "canaries" or state.is_drill
    axis = Axis(begin, end, state.zero_wall if is_by_the_clock else None)
    round_s = max(map(pace_s, by_pair(state).values()), default=1)
    columns = [column_of(state, start, width, zones, round_s) for start in range(begin, end, width)]
    return charts.timeline(
        columns,
        axis,
        visible(fault_windows(state, now_s), axis),
        visible(redundancy_windows(state, now_s), axis),
        list(state.elections),
        zones,
        visible(alarm_windows(state, now_s), axis),
        apart=state.is_of_own_system,
        labels=labels,
    )


def own_rows(state: PageState) -> dict[str, str]:
    """The chart's rows for a user's system, with their names: the nodes that its load and canaries were sent to."""
    places = {az for second in state.seconds.values() for az in second.zones} | state.urls.keys()
    declared = declared_zones(state.nodes)
    names = {az: f"zone {az}" if az in declared else az for az in sorted(places)[:CARDS_MAX]}
    return {az: "all requests" if az == OUTSIDE.az else name for az, name in names.items()}


def column_of(state: PageState, begin: int, width: int, zones: Sequence[str], round_s: int = 1) -> Bin:
    """Aggregate ``width`` seconds of load and probes into one timeline column. Probes cover whole rounds, because
    canaries take turns at an endpoint and one that is cut off would otherwise paint stripes."""
    rounds = range(begin + width - math.ceil(width / round_s) * round_s, begin + width if begin <= state.t else 0)
    through: dict[str, list[list[int]]] = {}
    for probed in filter(None, map(state.seconds.get, rounds)):
        for (_, az), count in probed.probes.items():
            through.setdefault(az, []).append(count)
    found = [second for n in range(begin, begin + width) if (second := state.seconds.get(n)) is not None]
    column = Bin(begin)
    for name in ("sent", "good", "failed", "unknown", "skipped"):
        setattr(column, name, sum(getattr(second, name) for second in found) / width)
    column.p50, column.p99 = percentile_of(found, 0.5), percentile_of(found, 0.99)
    for az in zones:
        column.zones[az] = share_of([second.zones.get(az) for second in found])
        if (share := share_of(through.get(az, ()))) is not None:
            column.canaries[az] = share
    return column


def by_pair(state: PageState) -> dict[ZonePair, Counts]:
    """Per-second counts of sent and good probes, by (canary, endpoint's zone)."""
    pairs: dict[ZonePair, Counts] = {}
    for number, second in state.seconds.items():
        for pair, count in second.probes.items():
            pairs.setdefault(pair, {})[number] = count
    return pairs


def pace_s(counts: Counts) -> int:
    """The usual seconds between a canary's probes of one endpoint; shorter chart cells would show false gaps."""
    gaps = sorted(later - earlier for earlier, later in pairwise(sorted(counts)))
    return gaps[(len(gaps) - 1) * 9 // 10] if gaps else 1


def share_of(counts: Iterable[Sequence[int] | None]) -> float | None:
    """Share of good requests; None without any."""
    there = [count for count in counts if count]
    total = sum(count[0] for count in there)
    return sum(count[1] for count in there) / total if total else None


def visible(windows: Iterable[charts.LabelledSpan], axis: Axis) -> list[charts.LabelledSpan]:
    return [window for window in windows if window.end_s > axis.begin_s and window.begin_s < axis.end_s]


def fault_windows(state: PageState, now_s: float) -> list[charts.LabelledSpan]:
    return [
        charts.LabelledSpan(
            f"{fault.name} ({place(state, fault)})",
            fault.injected_s,
            now_s if fault.healed_s is None else fault.healed_s,
            fault.kind,
            lasting=fault.healed_s is None,
        )
        for fault in state.faults.values()
        if fault.injected_s is not None
    ]


def redundancy_windows(state: PageState, now_s: float) -> list[charts.LabelledSpan]:
    ends = [*(t for t, _, _ in state.redundancy[1:]), now_s][: len(state.redundancy)]
    return [
        charts.LabelledSpan(
            f"{groups - below} of {groups} partitions have three replicas", t, end, "s-below" if below else "s-full"
        )
        for (t, groups, below), end in zip(state.redundancy, ends, strict=True)
    ]


def alarm_windows(state: PageState, now_s: float) -> list[charts.LabelledSpan]:
    return [
        charts.LabelledSpan(one.name, one.fired_s, now_s if one.cleared_s is None else one.cleared_s, "alarm")
        for one in state.firings
    ]
