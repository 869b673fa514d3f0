"""The report's excerpts from the nodes' logs: their panics, and what they said around a violation and each fault."""

from __future__ import annotations

import re
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from reports.judge import Evidence
from reports.rundir import Verdict
from reports.rundir.logs import LogLine, read_log_lines, shape_of
from reports.violations import violation_times

BEFORE_S, AFTER_S = 0.5, 5.0
LINES_A_NODE = 12
LAST_LINES = 4
"""Of those, so many are the node's last: a program that gives up says why at the end."""
LINE_CHARACTERS = 400
FAULTS_MAX = 20
PANIC = re.compile(
    r"\bpanic(:|ked\b)|\bPANIC\b|\"level\": ?\"(panic|fatal)\"|fatal error:|Segmentation fault|SIGSEGV|SIGABRT"
    r"|(?i:assertion\b.*\bfail|failing assertion)|BUG REPORT START|core dumped|OutOfMemoryError"
)


class Excerpt(NamedTuple):
    title: str
    lines: list[LogLine]
    left_out: int
    is_open: bool


def excerpts(evidence: Evidence, verdict: Verdict) -> list[Excerpt]:
    start_wall_s = next((event["wall"] - event["t"] for event in evidence.events if "wall" in event), 0.0)
    lines = read_log_lines(evidence.run.nodes, start_wall_s)
    times = [line.t for line in lines]

    def between(title: str, begin_s: float, end_s: float, *, is_open: bool = False) -> Excerpt:
        return _excerpt(title, lines[bisect_left(times, begin_s) : bisect_left(times, end_s)], is_open=is_open)

    found = [_excerpt("Panics and crashes", [line for line in lines if PANIC.search(line.text)], is_open=True)]
    if violations := violation_times(verdict):
        first_s = violations[0]
        found.append(between(f"Around the first violation, at {first_s:.1f} s", first_s - 2, first_s + 3, is_open=True))
    for fault in verdict.faults[:FAULTS_MAX]:
        for verb, at_s in (("began", fault.injected_s), ("ended", fault.healed_s)):
            if at_s is not None:
                # A node speaks before its boot is confirmed.
                begin_s = at_s - (BEFORE_S if verb == "began" else 4 * BEFORE_S)
                found.append(between(f"When '{fault.name}' {verb}, at {at_s:.1f} s", begin_s, at_s + AFTER_S))
    return [excerpt for excerpt in found if excerpt.lines]


def _excerpt(title: str, lines: Sequence[LogLine], *, is_open: bool) -> Excerpt:
    shown = [line._replace(text=line.text[:LINE_CHARACTERS]) for line in _first_and_last(lines)]
    return Excerpt(title, shown, len(lines) - len(shown), is_open)


def _first_and_last(lines: Iterable[LogLine]) -> list[LogLine]:
    """Each node's first and last lines, without those that repeat an earlier one with other numbers."""
    by_node: dict[str, dict[str, LogLine]] = defaultdict(dict)
    for line in lines:
        by_node[line.node].setdefault(shape_of(line.text), line)
    shown = []
    for by_shape in by_node.values():
        distinct = list(by_shape.values())
        if len(distinct) > LINES_A_NODE:
            del distinct[LINES_A_NODE - LAST_LINES : -LAST_LINES]
        shown += distinct
    return sorted(shown, key=lambda line: line.t)
