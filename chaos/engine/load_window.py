"""Computes the load's recent availability, rate and latency, for steady-state probes and stop conditions. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from loadgen.stats import bucket_of, percentile_ms

if TYPE_CHECKING:
    from chaos.engine.system import Line


class LoadWindow:
    """Computes the load's metrics over a time window from its per-second ``lines`` and some ``earlier`` ones.

    Requests count as the verdict counts them (:func:`reports.judges.metrics.is_good`). One that was sent before the
    window and is still unanswered is overdue: it counts as a failure, with the window's length as its latency. A figure
    without data is None.

    A locustfile's requests count as sent only when they end, so its lines state how many are ``overdue``.
    """

    def __init__(self, lines: Sequence[Line], earlier: Sequence[Line] = ()) -> None:
        self._lines = lines
        # The open loop and Locust number their seconds from their own start.
        numbered = {(line.get("source"), line["second"]) for line in lines}
        self._seconds_by_source = Counter(source for source, _ in numbered)
        self._seconds = max(self._seconds_by_source.values(), default=0)
        unanswered: Counter[str] = Counter()
        for line in earlier:
            unanswered[line.get("az", "")] += line["sent"]
        for line in (*earlier, *lines):
            unanswered[line.get("az", "")] -= answered(line)
        hanging = {(line.get("source"), line.get("az")): line.get("overdue", 0) for line in lines}
        self.overdue = (+unanswered).total() + sum(hanging.values()) if lines else 0
        """A lower bound: the statistics do not say which request an answer belongs to."""

    def availability(self) -> float | None:
        requests = self.overdue + sum(map(answered, self._lines))
        return sum(line["ok"] + line["unmet"] for line in self._lines) / requests if requests else None

    def operations_per_second(self) -> float | None:
        if not self._lines:
            return None
        good: Counter[str | None] = Counter()
        for line in self._lines:
            good[line.get("source")] += line["ok"]
        return sum(good[source] / seconds for source, seconds in self._seconds_by_source.items())

    def latency_ms(self, quantile: float) -> float | None:
        histogram = Counter({bucket_of(self._seconds * 1_000_000_000): self.overdue})
        for line in self._lines:
            histogram.update(dict(line["latency"]))
        return percentile_ms(histogram, quantile)


def answered(line: Line) -> int:
    return int(line["ok"] + line["failed"] + line["unknown"])


def within(lines: Mapping[str, Sequence[Line]], until: float, seconds: float) -> list[Line]:
    """Select all zones' per-second load statistics that lie wholly within the ``seconds`` before ``until``."""
    newest = [line for own in lines.values() for line in own[-int(seconds + 10) :]]
    return [line for line in newest if until - seconds <= line["boot"] and line["boot"] + 1 <= until]
