"""Selects the unusual lines of the nodes' logs at a run's key moments, for the report.

A line is unusual unless one like it was logged while the load ran without a fault. So connections, slow queries and
whatever else a node always says stay out. So do the lines of a node's normal start, when a fault has restarted it.
"""

from __future__ import annotations

import math
import re
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import NamedTuple

from blackstart._shared.phrases import shortened, truncated
from reports.judges.violations import violation_times
from reports.render.lanes import Remark
from reports.rundir import Event, FaultRecord, Verdict
from reports.rundir.events import events_of
from reports.rundir.logs import START_S, LogLine
from reports.rundir.vocabulary.game_days import PhaseEvent

BEFORE_S, AFTER_S = 0.5, 5.0
BOOT_S = 2.0
"""A node speaks before its boot is confirmed."""
RESTARTING = ("crash", "power-off", "restart", "disk-lost")
"""The kinds of fault that start their targets again."""
LINES_A_NODE = 12
LAST_LINES = 4
"""Of those, so many are the node's last: a program that gives up says why at the end."""
LINE_CHARACTERS = 400
FAULTS_MAX = 20
REMARKS_MAX = 4
REMARK_CHARACTERS = 200
PANIC = re.compile(
    r"\bpanic(:|ked\b)|\bPANIC\b|\"level\": ?\"(panic|fatal)\"|fatal error:|Segmentation fault|SIGSEGV|SIGABRT"
    r"|(?i:assertion\b.*\bfail|failing assertion)|BUG REPORT START|core dumped|OutOfMemoryError"
)
TROUBLE = re.compile(
    r"error|fatal|fail|warn|exception|cannot|can't|could not|refus|denied|timeout|timed out|no space|corrupt|damage"
    r"|lost|crash|abort|interrupted|not properly|invalid|recover|roll(ing|ed)? ?back|truncat|suspect|trouble|\bdown\b",
    re.IGNORECASE,
)


class Excerpt(NamedTuple):
    """A titled excerpt of the nodes' logs, and how many of its lines are left out."""

    title: str
    lines: list[LogLine]
    left_out: int
    is_open: bool


def unusual(
    lines: Sequence[LogLine],
    events: Sequence[Event],
    faults: Sequence[FaultRecord],
    starts: Mapping[str, Collection[str]],
) -> list[LogLine]:
    """All panics, and the lines that belong neither to the calm before the first fault nor to a normal restart.

    ``starts`` has the fingerprints of each node's first start.
    """
    starts_s = [event["t"] for event in events_of(PhaseEvent, events) if event.get("phase") == "steady-before"]
    calm_since_s = min(starts_s, default=0.0)
    injected_s = [fault.injected_s for fault in faults if fault.injected_s is not None]
    # Without a fault there is no time to compare with, and what the nodes say may be why none was injected.
    calm_until_s = min(injected_s, default=0.0) - BEFORE_S
    usual = {line.kind for line in lines if calm_since_s <= line.t < calm_until_s}
    # A node may start only in this run. An event's name does not tell a normal start from one that found damage.
    early = {(line.node, line.kind) for line in lines if line.t < calm_since_s and not line.event}

    def is_usual(line: LogLine) -> bool:
        if line.kind in usual:
            return True
        is_of_a_start = (line.node, line.kind) in early or line.fingerprint in starts.get(line.node, ())
        # At another time the same line is news: a restart that nobody asked for, or a connection that is refused.
        return is_of_a_start and any(_restarts(fault, line.node, line.t) for fault in faults)

    return [line for line in lines if not is_usual(line) or PANIC.search(line.text)]


def _restarts(fault: FaultRecord, node: str, at_s: float) -> bool:
    """Whether a node may be starting at this time because of the fault."""
    if fault.kind not in RESTARTING or node not in fault.targets or fault.injected_s is None:
        return False
    return fault.injected_s <= at_s <= (fault.healed_s or math.inf) + START_S


def remarks(lines: Sequence[LogLine], moments_s: Sequence[float]) -> list[Remark]:
    """The most telling lines around these moments, by time. Nodes that say the same share a remark."""

    def distance_s(line: LogLine) -> float:
        offsets_s = [line.t - moment_s for moment_s in moments_s]
        return min((abs(offset_s) for offset_s in offsets_s if -BOOT_S <= offset_s <= AFTER_S), default=math.inf)

    def rank(line: LogLine) -> tuple[bool, bool, float]:
        return not PANIC.search(line.text), not TROUBLE.search(line.text), distance_s(line)

    by_kind: defaultdict[str, list[LogLine]] = defaultdict(list)
    for line in lines:
        if distance_s(line) < math.inf or PANIC.search(line.text):
            by_kind[line.kind].append(line)
    alike = sorted(by_kind.values(), key=lambda same: min(map(rank, same)))
    chosen = []
    for same in alike[:REMARKS_MAX]:
        line = min(same, key=rank)
        nodes = dict.fromkeys([line.node, *(other.node for other in same)])
        chosen.append(Remark(line.t, shortened(list(nodes), 1), truncated(line.text, REMARK_CHARACTERS)))
    return sorted(chosen)


def excerpts(lines: Sequence[LogLine], verdict: Verdict) -> list[Excerpt]:
    """The panics, and the lines around the first violation and each fault."""
    times_s = [line.t for line in lines]

    def between(title: str, begin_s: float, end_s: float, *, is_open: bool = False) -> Excerpt:
        return _excerpt(title, lines[bisect_left(times_s, begin_s) : bisect_left(times_s, end_s)], is_open=is_open)

    panics = [line for line in lines if PANIC.search(line.text)]
    candidates = [_excerpt("Panics and crashes", panics, is_open=True)]
    if violations_s := violation_times(verdict):
        first_s = violations_s[0]
        title = f"Around the first violation, at {first_s:.1f} s"
        candidates.append(between(title, first_s - 2, first_s + 3, is_open=True))
    for fault in verdict.faults[:FAULTS_MAX]:
        for verb, at_s, early_s in (("began", fault.injected_s, BEFORE_S), ("ended", fault.healed_s, BOOT_S)):
            if at_s is not None:
                title = f"When '{fault.name}' {verb}, at {at_s:.1f} s"
                candidates.append(between(title, at_s - early_s, at_s + AFTER_S))
    return [excerpt for excerpt in candidates if excerpt.lines]


def _excerpt(title: str, lines: Sequence[LogLine], *, is_open: bool) -> Excerpt:
    shown = [line._replace(text=line.text[:LINE_CHARACTERS]) for line in _first_and_last(lines)]
    return Excerpt(title, shown, len(lines) - len(shown), is_open)


def _first_and_last(lines: Iterable[LogLine]) -> list[LogLine]:
    """Each node's first and last lines, without those that repeat an earlier one with other numbers."""
    by_node: dict[str, dict[str, LogLine]] = defaultdict(dict)
    for line in lines:
        by_node[line.node].setdefault(line.kind, line)
    shown = []
    for by_kind in by_node.values():
        distinct = list(by_kind.values())
        if len(distinct) > LINES_A_NODE:
            del distinct[LINES_A_NODE - LAST_LINES : -LAST_LINES]
        shown += distinct
    return sorted(shown, key=lambda line: line.t)
