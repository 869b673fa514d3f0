"""Global admission control (GAC): one table-wide budget, spent at many routers [P22 §4.3].

Each router spends from a local bucket of *time-limited* tokens and reports what it spent; the GAC server estimates each
router's demand from those reports and vends the next interval's share. The server's state is ephemeral: a restarted one
relearns the demand within an interval, and a router that hears from none vends itself an equal share meanwhile, so that
the table's budget holds and nobody stands still.

Units are capacity units (read or write); rates are units per second.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from math import fsum

INTERVAL_S = 1.0
"""How often a router reports and is refilled. The paper says "every few seconds"; ours is short, like our game days."""

TOKEN_LIFE_S = 2.5
"""Unspent tokens lapse, so that no router can hoard more than its share of the table's burst."""

FORGET_AFTER_S = 3 * INTERVAL_S
"""A router not heard from for this long has no share any more."""


class LocalBucket:
    """A router's token bucket for the read or write capacity of one table.

    Tokens that lapse unused are saved for a burst, up to ``saved_max`` [P22 §4.1]; a new bucket has saved that much."""

    __slots__ = ("_grants", "_saved", "_saved_max", "spent", "wanted")

    def __init__(self, saved_max: float = 0.0) -> None:
        self._grants: list[list[float]] = []  # [tokens left, expires], soonest first
        self._saved = self._saved_max = saved_max
        """Below zero, a debt."""
        self.spent = 0.0
        self.wanted = 0.0

    def refill(self, tokens: float, now: float, life_s: float = TOKEN_LIFE_S) -> None:
        """Add tokens that lapse ``life_s`` from now."""
        self._settle(now)
        self._grants.append([tokens, now + life_s])

    def take(self, units: float, now: float) -> bool:
        """Spend ``units``, or refuse and spend nothing. Both count as demand."""
        self.wanted += units
        grants = self._grants
        if grants and (grants[0][1] <= now or grants[0][0] <= 0.0 or self._saved < 0.0):
            self._settle(now)
        # The last request may overdraw: its true size is often known only once it has been served.
        if grants:
            grants[0][0] -= units
        elif self._saved > 0.0:
            self._saved -= units
        else:
            return False
        self.spent += units
        return True

    def _settle(self, now: float) -> None:
        """Move spent or expired token grants into the burst savings, and repay any debt from the other grants."""
        grants = self._grants
        while grants:
            if self._saved < 0.0:
                grants[0][0], self._saved = grants[0][0] + self._saved, 0.0
            if grants[0][1] > now and grants[0][0] > 0.0:
                return
            self._saved = min(self._saved + grants.pop(0)[0], self._saved_max)

    def charge(self, units: float) -> None:
        """Charge the capacity units that a request used beyond those paid in :meth:`take`; may leave a debt."""
        self.spent += units
        self.wanted += units
        if self._grants:
            self._grants[0][0] -= units
        else:
            self._saved -= units

    def cap(self, tokens: float) -> None:
        """Keep at most ``tokens`` from now on: the rate has changed, and with it what may be saved."""
        self._saved_max = tokens
        for grant in reversed(self._grants):
            grant[0] = min(grant[0], max(tokens, 0.0))
            tokens -= grant[0]
        self._saved = min(self._saved, tokens)

    def report(self) -> tuple[float, float]:
        """Return and reset the capacity units ``(spent, wanted)`` since the last report."""
        spent, wanted = self.spent, self.wanted
        self.spent = self.wanted = 0.0
        return spent, wanted


@dataclass(slots=True)
class _Demand:
    wanted: float
    seen: float


@dataclass(slots=True)
class GlobalBucket:
    """The admission control server's estimate of each router's demand for one table's reads or writes."""

    demands: dict[str, _Demand] = field(default_factory=dict)

    def vend(self, router: str, wanted: float, rate: float, now: float) -> float:
        """Tokens for ``router``'s next interval, given what it wanted in the last one.

        Max-min fair: nobody gets more than it wants while another goes short, and what nobody wants is spread evenly as
        headroom, so that a router whose traffic jumps is not throttled while the table is under its rate.
        """
        self.demands[router] = _Demand(wanted / INTERVAL_S, now)
        for name in [n for n, d in self.demands.items() if now - d.seen > FORGET_AFTER_S]:
            del self.demands[name]
        fair = max_min_shares({name: d.wanted for name, d in sorted(self.demands.items())}, rate)
        idle = rate - fsum(fair.values())
        return (fair[router] + idle / len(fair)) * INTERVAL_S


def max_min_shares(demands: dict[str, float], rate: float) -> dict[str, float]:
    """Split ``rate`` over demands so that the smallest share is as large as it can be, then the next smallest, ..."""
    shares: dict[str, float] = {}
    left = rate
    for position, (name, wanted) in enumerate(sorted(demands.items(), key=lambda kv: (kv[1], kv[0]))):
        shares[name] = min(wanted, left / (len(demands) - position))
        left -= shares[name]
    return shares
