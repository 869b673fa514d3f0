"""Feeds the model of harm (:mod:`reports.judges.harm`) from the statistics of a running load, for drills and probes.

The statistics count a request in the second in which it has ended, so it is judged in that second. Times are seconds
of the boot clock.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from operator import itemgetter
from typing import Final

from chaos.engine.load_window import LoadWindow
from chaos.engine.system import Clock, Line, Load
from loadgen.stats import shortest_s
from reports.judges.harm.baseline import (
    WHOLE_LOAD,
    Baselines,
    Request,
    RequestCounts,
    Requests,
    baselines_with_later_routes,
)
from reports.judges.harm.chance import TIMES_USUAL
from reports.judges.harm.recovery import Assessment, Recovery
from reports.judges.harm.work import Backlog

BASELINE_S: Final = 120.0
"""The longest baseline."""
LOOK_BACK_S: Final = 30
"""How far back to look for requests that are still unanswered, and for lines that have come late."""
HELD_UP_S: Final = 5
"""For so long after a backlog, its route is in doubt. A read that shows one write done hides that others still wait."""
FAILED: Final = "failed"
"""The error of a request, if the statistics do not say which it was."""


def requests_in(lines: Sequence[Line]) -> dict[str, list[Request]]:
    """The requests that some lines of statistics count. Those of a line without routes are :data:`WHOLE_LOAD`."""
    by_route: defaultdict[str, list[Request]] = defaultdict(list)
    for line in sorted(lines, key=itemgetter("boot")):
        if "routes" not in line:
            by_route[WHOLE_LOAD] += _requests_of_all_routes(line)
        for name, count in line.get("routes", {}).items():
            by_route[name.partition("?")[0]] += _requests_of_route(line["boot"], count)
    return dict(by_route)


def _requests_of_route(at_s: float, count: Line) -> Iterator[Request]:
    # First, so that a route counts as last seen failing only if nothing has succeeded in that second.
    if count["bad"]:
        yield Request(at_s, 0.0, count["error"] or FAILED, count["bad"])
    for bucket, times in count["good_latency"].items():
        yield Request(at_s, shortest_s(int(bucket)), None, times)


def _requests_of_all_routes(line: Line) -> Iterator[Request]:
    # A condition that was not met is a right answer.
    if failed := line["failed"] - line["unmet"] + line["unknown"]:
        yield Request(line["boot"], 0.0, FAILED, failed)
    # The histogram has the failures too. They are taken to be the slowest, so that none counts as slow as well.
    good = line["ok"] + line["unmet"]
    for bucket, count in sorted(line["latency"]):
        if times := min(count, good):
            yield Request(line["boot"], shortest_s(bucket), None, times)
        good -= times


class RecoveryWatch:
    """Follows a running load from ``now_boot_s`` on, and says what is harmed and what has recovered.

    ``before`` are the statistics from before the first fault, and ``during`` those from then until now. Nothing is
    healthy before it has had ``calm_s`` seconds without harm. The routes ``left_out`` are not judged.
    """

    def __init__(
        self,
        load: Load,
        clock: Clock,
        now_boot_s: float,
        before: Sequence[Line],
        during: Sequence[Line] = (),
        calm_s: float = 0.0,
        left_out: Collection[str] = (),
    ) -> None:
        self._left_out = left_out
        earlier = self._requests_in(during)
        self.baselines = baselines_with_later_routes(self._requests_in(before), earlier)
        self.since = math.floor(now_boot_s)
        self.until = self.since
        """The second after the latest one that was judged."""
        self._load = load
        self._clock = clock
        self._start_boot_s = now_boot_s - clock.now()
        self._overdue_after = _overdue_after(self.baselines, before)
        self._usual_wait_s = max((backlog.waited_s for _, backlog in _backlogs_in(before)), default=0.0)
        self._held_up_at: dict[str, int] = {}
        """By route, when its work last waited. That is no harm until it is overdue, but no recovery either."""
        self._lines: dict[tuple[object, ...], Line] = {}
        """Those that were judged."""
        self._recovery = Recovery(self.baselines, self.since, calm_s, rare_routes_s=calm_s or math.inf)
        for route, sent in earlier.items():
            if sent and sent[-1].error:
                self._recovery.expect(route)

    def look(self) -> Assessment:
        """Judge the seconds that have ended since the last call."""
        unjudged_s = self._start_boot_s + self._clock.now() - self.until
        by_second: defaultdict[int, list[Line]] = defaultdict(list)
        for line in self._load.recent(unjudged_s + self._overdue_after + LOOK_BACK_S):
            by_second[math.floor(line["boot"])].append(line)
        late = [line for at, lines in by_second.items() if self.since <= at < self.until for line in lines]
        # The newest second may lack the lines of some zones.
        for at in range(self.until, max(by_second, default=0)):
            self._judge(at, [*late, *by_second[at]], self._overdue(at, by_second))
            late = []
        held_up = [route for route, at in self._held_up_at.items() if at >= self.until - HELD_UP_S]
        return self._recovery.assessment(self._recovery.second_of(self.until)).doubting(held_up)

    def requests(self) -> Requests:
        """All that were judged."""
        return self._requests_in(list(self._lines.values()))

    def _requests_in(self, lines: Sequence[Line]) -> dict[str, list[Request]]:
        return {route: sent for route, sent in requests_in(lines).items() if route not in self._left_out}

    def _judge(self, at: int, lines: Sequence[Line], overdue: int) -> None:
        new = {_name_of(line): line for line in lines if _name_of(line) not in self._lines}
        self._lines |= new
        waiting = overdue + sum(line["skipped"] for line in new.values())
        requests = self._requests_in(list(new.values()))
        self._recovery.add(self._recovery.second_of(at), requests, of_no_route=RequestCounts(waiting, slow=waiting))
        for route, backlog in _backlogs_in(list(new.values())):
            if backlog.is_unusual(self._usual_wait_s):
                self._held_up_at[route] = at
        self.until = at + 1

    def _overdue(self, at: int, by_second: Mapping[int, Sequence[Line]]) -> int:
        """How many requests are still unanswered at the end of a second, and slow already."""

        def lines_of(begin: int, end: int) -> list[Line]:
            return [line for second in range(begin, end) for line in by_second.get(second, ())]

        slow_since = at + 1 - self._overdue_after
        return LoadWindow(lines_of(slow_since, at + 1), lines_of(slow_since - LOOK_BACK_S, slow_since)).overdue


def _overdue_after(baselines: Baselines, before: Sequence[Line]) -> int:
    """The seconds after which an unanswered request is slow, whichever route it has: even one that always times out."""
    p99_s = (LoadWindow(before).latency_ms(0.99) or 0.0) / 1000
    slow_s = max(baseline.slow_s for baseline in (baselines.whole, *baselines.routes.values()))
    return math.ceil(max(slow_s, TIMES_USUAL * p99_s))


def _backlogs_in(lines: Sequence[Line]) -> list[tuple[str, Backlog]]:
    return [(route, Backlog(*fields)) for line in lines for route, fields in line.get("backlogs", {}).items()]


def _name_of(line: Line) -> tuple[object, ...]:
    return line.get("source"), line.get("az"), line["boot"]
