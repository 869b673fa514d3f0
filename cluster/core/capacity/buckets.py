"""The token buckets of a storage node [P22 §4.1]. Reads and writes each have their own.

A request has passed its table's budget at the router (:mod:`cluster.core.admission`). Here it must be within its
partition's *cap*, and its claim on the node depends on what pays for it:

====================================================  ==============================================================
Paid from                                             Admitted while
====================================================  ==============================================================
the *allocated* bucket: the partition's share         the node is not overloaded
the *burst* bucket: its share that was left unused    the node has tokens, and for a write its peers have, too
neither: what the table's other partitions leave      these buckets are more than half full
====================================================  ==============================================================

So bursts stop when a node's bucket is empty, and only allocated traffic can run it into debt: no table's burst costs
another one its share. The last row keeps a skewed table from being throttled below what it pays for.

A request's size is often known only once it has been served, so any token admits it, and the rest becomes debt.
"""

from __future__ import annotations

from collections.abc import Iterable

THROTTLED = "throttled"
"""How a node refuses a request of which it has done nothing: as the code of a refusal, or of a vote."""

PARTITION, NODE, PEER = "partition", "node", "peer"
"""Whose limit was in the way."""

ALLOCATED_S = 2.0
"""The allocated bucket holds so many seconds of its rate: arrivals that bunch up by chance are no burst."""
OVERLOADED_S = -2.0
"""A node that is so many seconds of work behind refuses everybody."""
DEBT_MAX_S = -2.5
"""Followers cannot refuse, so their debt needs a bound, or an overload would be felt long after it ended."""
SPARE_S = 0.5


class Bucket:
    """Tokens that arrive at ``rate``, up to ``depth_s`` seconds of them. It begins full."""

    __slots__ = ("_at", "_depth_s", "rate", "tokens")

    def __init__(self, rate: float, now: float, depth_s: float = 1.0) -> None:
        self.rate = rate
        self.tokens = rate * depth_s
        self._depth_s = depth_s
        self._at = now

    def refill(self, now: float) -> float:
        """Add the tokens accrued since the last refill, and return the overflow."""
        tokens = self.tokens + (now - self._at) * self.rate
        self._at = now
        self.tokens = min(tokens, self.rate * self._depth_s)
        return tokens - self.tokens


class NodeBucket(Bucket):
    """A storage node's token bucket, or a leader's share of a peer's bucket. A rate of 0 means unlimited."""

    __slots__ = ()

    def level_s(self, now: float) -> float:
        """The token bucket's fill level, in seconds of its rate: 1 when full."""
        self.refill(now)
        return self.tokens / self.rate if self.rate else 1.0

    def spend(self, units: float, now: float) -> None:
        """Take tokens, whether there are any or not."""
        self.refill(now)
        self.tokens = max(self.tokens - units, self.rate * DEBT_MAX_S)


class PartitionBuckets:
    """One replica's token buckets (cap, allocated and burst) for either reads or writes."""

    __slots__ = ("_allocated", "_burst_s", "_cap", "burst")

    def __init__(self, cap: float, burst_s: float, now: float) -> None:
        self._cap = Bucket(cap, now)
        self._allocated = Bucket(0.0, now, ALLOCATED_S)
        self._burst_s = burst_s
        self.burst = 0.0
        """Tokens in the burst bucket."""

    def allocate(self, rate: float, now: float) -> None:
        """Set the partition's share of table capacity. The first allocation fills the buckets, as for a new table."""
        rate = min(rate, self._cap.rate)
        if not self._allocated.rate:
            self._allocated, self.burst = Bucket(rate, now, ALLOCATED_S), rate * self._burst_s
        self._refill(now)
        self._allocated.rate = rate

    def refusal(self, node: NodeBucket, peers: Iterable[NodeBucket], now: float) -> str:
        """The limit that throttles a request (partition, node or peer); empty if the request is admitted."""
        self._refill(now)
        if self._cap.tokens <= 0.0:
            return PARTITION
        if self._allocated.tokens > 0.0:
            return NODE if node.level_s(now) <= OVERLOADED_S else ""
        needed_s = 0.0 if self.burst > 0.0 else SPARE_S
        if node.level_s(now) <= needed_s:
            return NODE
        return PEER if any(peer.level_s(now) <= needed_s for peer in peers) else ""

    @property
    def bursting(self) -> bool:
        """Whether a request that is admitted now is beyond the partition's share."""
        return self._allocated.tokens <= 0.0

    def spend(self, units: float, *, bursting: bool) -> None:
        """Pay for a request. All of it goes to the bucket that admitted it, or large items would pass for small."""
        self._cap.tokens -= units
        if bursting:
            self.burst = max(0.0, self.burst - units)
        else:
            self._allocated.tokens -= units

    def _refill(self, now: float) -> None:
        self._cap.refill(now)
        self.burst = min(self.burst + self._allocated.refill(now), self._allocated.rate * self._burst_s)
