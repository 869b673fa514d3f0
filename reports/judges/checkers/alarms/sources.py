"""Checks the alarms on a game day's load against the operations in its history.

The rule for a table: a window begins with an error, or where the one before ended. It lasts at least ``window_s``, and
stays open while it has no request, or is under the threshold with one or two errors. With more it is bad. Two bad
windows of three fire, two good ones clear. The alarm of all tables leaves out the one with the most errors in a window.

The edges of these windows are not on record. So an alarm may change if some choice of edges allows it, and must if
every choice demands it.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from blackstart.history import NEVER_NS
from reports.judges.checkers.alarms.recorded import OF, DueChange, Firings, Mistake, RecordedRule
from reports.judges.customers import OF_A_TABLE, OF_ALL_TABLES, is_of_customers
from reports.rundir import Finding, Operation, locust

WINDOW_MAX_S = 30.0
ERRORS_MIN = 3
IDLE_S = 3600.0
"""After so long without a request, one success clears an alarm. In the first edition, it took none."""
SLACK_S = 1.0
"""The alarms read statistics of whole seconds, so a request may count so much earlier or later than it ended."""
STEP_S = 1.0
"""A window is looked at so often, at least."""
GRID_S = 0.25
"""Between two edges that are tried."""


class Requests(NamedTuple):
    """When some requests ended, in order."""

    errors: list[float]
    good: list[float]

    @classmethod
    def together(cls, parts: Sequence[Requests]) -> Requests:
        errors = sorted(at for part in parts for at in part.errors)
        return cls(errors, sorted(at for part in parts for at in part.good))


class Bounds(NamedTuple):
    """The fewest and the most requests that a window can have had."""

    errors_min: int
    errors_max: int
    good_min: int
    good_max: int

    @classmethod
    def of(cls, requests: Requests, begin: float, end: float) -> Bounds:
        inner, outer = (begin + SLACK_S, end - SLACK_S), (begin - SLACK_S, end + SLACK_S)
        return cls(*(_between(times, *edges) for times in requests for edges in (inner, outer)))


def _between(times: Sequence[float], begin: float, end: float) -> int:
    return max(0, bisect_left(times, end) - bisect_left(times, begin))


def _nth_after(times: Sequence[float], begin: float, count: float) -> float:
    """When ``count`` of these had come since ``begin``; infinite if they never did."""
    place = bisect_left(times, begin) + count - 1
    return times[int(place)] if place < len(times) else math.inf


def _nth_before(times: Sequence[float], end: float, count: float) -> float:
    """The same backwards from ``end``."""
    place = bisect_left(times, end) - count
    return times[int(place)] if place >= 0 else -math.inf


def _grid(begin: float, end: float) -> list[float]:
    """From ``end`` back to ``begin``."""
    return [end - number * GRID_S for number in range(math.floor((end - begin) / GRID_S + 1e-6) + 1)]


class Windows:
    """The possible windows of one alarm. Each leaves out the worst table of ``excludable``, if it has one."""

    def __init__(self, rule: RecordedRule, tables: dict[str, Requests], excludable: Iterable[str] = ()) -> None:
        self._rule = rule
        self._length_s = min(rule.window_s, WINDOW_MAX_S)
        self._all = Requests.together(list(tables.values()))
        self._errors = {name: tables[name] for name in excludable if tables[name].errors}
        self._without = {
            name: Requests.together([own for other, own in tables.items() if other != name]) for name in self._errors
        }
        self._enough = math.ceil(ERRORS_MIN / (1 - rule.threshold)) if rule.threshold < 1 else math.inf
        """So many good requests end any window that has stayed open."""

    def _readings(self, begin: float, end: float) -> list[Bounds]:
        """The bounds of a window, for each table that may have been its worst."""
        own = {name: Bounds.of(requests, begin, end) for name, requests in self._errors.items()}
        most = max((bounds.errors_min for bounds in own.values()), default=0)
        views = [self._without[name] for name, bounds in own.items() if bounds.errors_max >= max(most, 1)]
        if not most:
            views.append(self._all)
        return [Bounds.of(view, begin, end) for view in views]

    def _is_under(self, errors: int, good: int) -> bool:
        return errors > 0 and good / (errors + good) < self._rule.threshold

    def may_be_bad(self, begin: float, end: float) -> bool:
        return any(
            one.errors_max >= ERRORS_MIN and self._is_under(one.errors_max, one.good_min)
            for one in self._readings(begin, end)
        )

    def may_be_good(self, begin: float, end: float) -> bool:
        return any(
            one.good_max and not self._is_under(one.errors_min, one.good_max) for one in self._readings(begin, end)
        )

    def may_be_under(self, begin: float, end: float) -> bool:
        """Whether it may be bad, or stay open for its errors."""
        return any(self._is_under(one.errors_max, one.good_min) for one in self._readings(begin, end))

    def may_clear_after_idling(self, boot: float) -> bool:
        if self._rule.edition == 1:
            return self._is_idle(boot)
        begin = _nth_after(self._all.good, boot - STEP_S - SLACK_S, 1)
        return begin <= boot + SLACK_S and self._is_idle(begin)

    def _is_idle(self, end: float) -> bool:
        bounds = Bounds.of(self._all, end - IDLE_S, end)
        return not bounds.errors_min and not bounds.good_min

    def may_be_two_of_three(self, end: float, may_be: Callable[[float, float], bool]) -> bool:
        """Whether the window that ended at ``end`` may be of a kind, and one of the two before it, too."""

        def may_end_at(at: float) -> bool:
            return any(may_be(begin, at) for begin in _grid(self._earliest_begin(at), at - self._length_s))

        earliest = self._earliest_begin(self._earliest_begin(end))
        return may_end_at(end) and any(map(may_end_at, _grid(earliest, end - self._length_s)))

    def _earliest_begin(self, end: float) -> float:
        """A window lasts longer than it must only while it has few requests."""
        begins = [end - self._length_s]
        for view in (self._all, *self._without.values()):
            last_look = end - STEP_S - SLACK_S
            by_errors = _nth_before(view.errors, last_look, ERRORS_MIN)
            begins.append(max(by_errors, _nth_before(view.good, last_look, self._enough)))
        return max(min(begins), self._rule.begin_boot) - SLACK_S

    def stretches_without(self, may_be: Callable[[float, float], bool], until: float) -> Iterator[tuple[float, float]]:
        """The longest stretches of time in which no window can be of a kind."""
        begins = reversed(_grid(self._rule.begin_boot, until - self._length_s))
        for is_possible, group in groupby(begins, lambda begin: may_be(begin, begin + self._length_s)):
            if not is_possible:
                own = list(group)
                yield own[0], own[-1] + self._length_s

    def fired_by(self, begin: float) -> float:
        """When the window that is open at ``begin`` and two more have ended, at the latest, if none is good."""
        errors = [view.errors for view in self._without.values()] or [self._all.errors]
        for _ in range(OF):
            first = max(_nth_after(times, begin + SLACK_S, 1) for times in errors)
            last = max(_nth_after(times, begin + SLACK_S, ERRORS_MIN) for times in errors)
            begin = max(first + self._length_s, last + STEP_S) + SLACK_S
        return begin

    def cleared_by(self, begin: float) -> float:
        """The same if none is under the threshold, but for the first, which may have errors from before."""
        good = [view.good for view in (self._all, *self._without.values())]
        for needed in (self._enough, 1, 1):
            last = max(_nth_after(times, begin + SLACK_S, needed) for times in good)
            begin = max(begin + self._length_s, last + STEP_S + SLACK_S)
        return begin


def by_table(operations: Iterable[Operation], begin: float) -> dict[str, Requests]:
    """The load's requests that ended since the alarms began. Those of a table that is not known have an empty name."""
    tables: dict[str, Requests] = defaultdict(lambda: Requests([], []))
    for operation in operations:
        is_of_load = operation.writer.startswith(("load", "locust"))
        if not is_of_load or operation.answered_ns == NEVER_NS or operation.answered_ns < begin * 1e9:
            continue
        is_error = operation.outcome != "ok" and not 100 <= operation.status < 500
        errors, good = tables[locust.named_in(operation.table)]
        (errors if is_error else good).append(operation.answered_ns / 1e9)
    return {name: Requests(sorted(errors), sorted(good)) for name, (errors, good) in tables.items()}


def judge_load(
    rule: RecordedRule, tables: dict[str, Requests], told: Sequence[DueChange], until: float, start_boot_s: float
) -> list[Finding]:
    """Report each alarm of the load that contradicts its requests. ``until`` is the end of what the alarms judged."""
    named = [name for name in sorted(tables) if name]
    alarms = {OF_A_TABLE + name: Windows(rule, {name: tables[name]}) for name in named}
    alarms[OF_ALL_TABLES] = Windows(rule, tables, excludable=named)
    for change in told:
        if is_of_customers(change.name) and change.name not in alarms:
            alarms[change.name] = Windows(rule, {})
    findings = []
    for name, windows in alarms.items():
        firings = Firings(name, told)
        findings += firings.first_of(_mistakes(firings, windows, until), start_boot_s)
    return findings


def _mistakes(firings: Firings, windows: Windows, until: float) -> Iterator[Mistake]:
    for change in firings.changes:
        if change.state == "fired":
            if not windows.may_be_two_of_three(change.boot, windows.may_be_bad):
                yield Mistake(change.boot, "fired for no reason")
        elif not (
            windows.may_clear_after_idling(change.boot) or windows.may_be_two_of_three(change.boot, windows.may_be_good)
        ):
            yield Mistake(change.boot, "cleared for no reason")
    for begin, end in windows.stretches_without(windows.may_be_good, until):
        if (due := windows.fired_by(begin)) <= end and not firings.is_on(due):
            yield Mistake(due, "did not fire")
    for begin, end in windows.stretches_without(windows.may_be_under, until):
        if (due := windows.cleared_by(begin)) <= end and firings.is_on(due):
            yield Mistake(due, "did not clear")
