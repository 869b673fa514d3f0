"""Checks the nodes' counters against a plan's rollback limits. Pure.

Each router is judged by itself: a release that fails 2 % of the requests in one zone of three would hide in the sum.
"""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Mapping
from typing import Final

from cluster.gameday.releases.health import Status
from cluster.gameday.releases.plan import RollbackCause, RollbackLimits

WINDOW_S: Final = 10.0
SLOW_SHARE: Final = 0.05
AT_LEAST: Final = {"failed": 3, "slow": 10}
"""Minimum bad responses in a window for a breach, however few requests there were."""
SLOW_LOOKS: Final = 4
"""Minimum polls with slow responses. One stall of the machine causes dozens at once, whatever the release."""


class Signals:
    """Accumulates the nodes' error and latency counters during a deployment, to detect when to roll back."""

    def __init__(self, limits: RollbackLimits) -> None:
        self.total: Counter[str] = Counter()
        """``answered`` and ``failed`` at all routers since the first poll."""
        self._limits = limits
        self._last: dict[str, dict[str, int]] = {}
        self._window: dict[str, deque[tuple[float, Counter[str]]]] = defaultdict(deque)

    def restarted(self, nodes: Iterable[str]) -> None:
        """Reset the last seen error and latency counters of restarted nodes to zero."""
        self._last.update({node: dict.fromkeys(self._last.get(node, ()), 0) for node in nodes})

    def take(self, now: float, said: Mapping[str, Status | None], *, restarting: bool = False) -> None:
        """Accumulate the counters of one status poll. With ``restarting``, errors and latency cause no rollback."""
        for node, status in said.items():
            if status:
                counts, last = self._counts(status), self._last.setdefault(node, {})
                new = +Counter({what: count - last.get(what, count) for what, count in counts.items()})
                last.update(counts)
                self.total += new
                self._window[node].append((now, Counter(unreadable=new["unreadable"]) if restarting else new))
        for window in self._window.values():
            while window and window[0][0] < now - WINDOW_S:
                window.popleft()

    def _counts(self, status: Status) -> dict[str, int]:
        answers = status.get("answers", {})
        failed = sum(count for code, count in answers.items() if code.startswith("5"))
        counts = {"answered": sum(answers.values()), "failed": failed, "unreadable": status.get("malformed", 0)}
        if (latency := status.get("latency")) is not None:
            counts["timed"] = sum(count for _, count in latency)
            counts["slow"] = sum(count for above_s, count in latency if above_s >= self._limits.latency_s)
        return counts

    def breach(self) -> RollbackCause | None:
        """The reason to roll back if recent errors, latency or unreadable messages exceed a limit; else None."""
        sums = {node: sum((new for _, new in window), Counter[str]()) for node, window in self._window.items()}
        for node, got in sums.items():
            if got["unreadable"]:
                return RollbackCause(
                    "unreadable", f"{node} could not read {got['unreadable']} of the messages that it got"
                )
        for node, got in sums.items():
            if got["failed"] >= AT_LEAST["failed"] and got["failed"] > self._limits.error_rate * got["answered"]:
                limit = f"{self._limits.error_rate * 100:g} %"
                return RollbackCause(
                    "errors", f"{node} failed {got['failed']} of {got['answered']} requests (limit: {limit})"
                )
            lasting = sum(new["slow"] > 0 for _, new in self._window[node]) >= SLOW_LOOKS
            if lasting and got["slow"] >= AT_LEAST["slow"] and got["slow"] > SLOW_SHARE * got["timed"]:
                limit = f"{self._limits.latency_s * 1000:g} ms"
                return RollbackCause(
                    "latency", f"{got['slow']} of {got['timed']} requests at {node} took longer than {limit}"
                )
        return None
