"""API fault injection: rules that select the requests for which a router fails, delays or alters its response.

A router asks :meth:`ApiFaults.choose` for every request and carries out what it is told
(:mod:`cluster.node.router.api_faults`). Pure: what is hit follows from the rule's seed and the request alone.

SDKs try a failed request again by themselves. All attempts of one call bear the same id, and the choice is made by that
id: a call that is hit is hit in all its attempts, whichever routers they reach, or only in its first ones where the
rule says so. A client that sends no such id makes a new call with every request.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from hashlib import blake2b
from typing import Any, NamedTuple

READS = ("GetItem", "BatchGetItem", "Query", "Scan", "TransactGetItems")
WRITES = ("PutItem", "UpdateItem", "DeleteItem", "BatchWriteItem", "TransactWriteItems")
STATEMENTS = ("ExecuteStatement", "BatchExecuteStatement", "ExecuteTransaction")
ITEMS = (*READS, *WRITES, *STATEMENTS)
"""Operations on items: what a fault is about where its rule names no operation."""

ON_REQUEST = (
    "CreateTable", "DescribeTable", "UpdateTable", "DeleteTable", "ListTables", "UpdateTimeToLive",
    "DescribeTimeToLive", "ListStreams", "DescribeStream", "GetShardIterator", "GetRecords",
)  # fmt: skip
"""A fault that can happen to all of :data:`ITEMS` happens to these too, if its rule names them."""

BATCHES = ("BatchGetItem", "BatchWriteItem")
TRANSACTIONS = ("TransactGetItems", "TransactWriteItems", "ExecuteTransaction")

KINDS: dict[str, tuple[str, ...]] = {
    "throttled": ITEMS,
    "over-limit": ITEMS,
    "error-before": ITEMS,
    "error-after": ITEMS,
    "cut-before": ITEMS,
    "cut-after": ITEMS,
    "unavailable": ITEMS,
    "expired": ITEMS,
    "slow": ITEMS,
    "conflict": ("PutItem", "UpdateItem", "DeleteItem", *TRANSACTIONS),
    "unprocessed": BATCHES,
    "stale": ("GetItem", "BatchGetItem", "Query", "Scan"),
    "index-lag": ("Query", "Scan"),
}
"""What can go wrong, and the operations to which it can happen."""

STALE = ("stale", "index-lag")
TIMED = ("slow", *STALE)

STANDING_MAX = 64
"""Faults that are told of, those included whose time is over. Beyond it, the one that ended first is forgotten."""

NUMBERED_MAX = 10_000
"""Calls whose further attempts are known for what they are."""

ItemRef = tuple[str, str]
"""A table, and the partition key's value as text: empty where the request names no single item."""


@dataclass(frozen=True, slots=True)
class ApiFault:
    """A rule for injecting an API fault. Empty ``tables``, ``operations`` and ``keys`` match everything."""

    id: str
    what: str
    """One of :data:`KINDS`."""
    tables: tuple[str, ...] = ()
    operations: tuple[str, ...] = ()
    keys: tuple[str, ...] = ()
    """Values of the partition key: text as it is, numbers as DynamoDB writes them, binary values in base64."""
    account: str = ""
    """Only requests of this account; empty: everybody's."""
    share: float = 1.0
    """Of the calls that fit."""
    every: int = 1
    """Only every n-th of them, as each router counts."""
    attempts: int = 0
    """Only the first so many attempts of a call are hit; 0: all."""
    times: int = 0
    """At most so many calls are hit, by each router; 0: no limit."""
    seconds: float = 0.0
    """``slow``: how much later the answer comes. ``stale``, ``index-lag``: how old it is."""
    seed: str = ""

    def problem(self) -> str:
        """Return why this fault rule is invalid, or an empty string if it is valid."""
        if self.what not in KINDS:
            return f"there is no fault '{self.what}'; there are {', '.join(KINDS)}"
        possible = ITEMS + ON_REQUEST if KINDS[self.what] == ITEMS else KINDS[self.what]
        never = [name for name in self.operations if name not in possible]
        if never:
            return f"'{self.what}' never happens to {never[0]}, only to {', '.join(possible)}"
        if not 0 < self.share <= 1:
            return f"a share lies above 0 and is at most 1, not {self.share:g}"
        if self.every < 1:
            return f"'every' is at least 1, not {self.every}"
        if self.what in TIMED and not 0 < self.seconds <= SECONDS_MAX:
            return f"'{self.what}' needs 'seconds', above 0 and at most {SECONDS_MAX:g}"
        return ""


SECONDS_MAX = 25.0
"""A router gives a request up after 30 s."""


_ATTEMPT = re.compile(r"(?:^|;) *attempt=(\d{1,9}) *(?:;|$)")


def attempt_in(header: str) -> int:
    """Parse the attempt number (default 1) from an ``amz-sdk-request`` header such as ``ttl=20261220T064800Z;
    attempt=2; max=4``. ``ttl`` is present once the client knows the server's clock."""
    found = _ATTEMPT.search(header)
    return int(found[1]) if found is not None else 1


class Asked(NamedTuple):
    """The properties of a request that API fault rules are matched against."""

    operation: str
    places: tuple[ItemRef, ...]
    call: str = ""
    """The same for all attempts of one call; empty where the client does not say."""
    attempt: int = 1
    account: str = ""


@dataclass(slots=True)
class ActiveApiFault:
    """An injected API fault, with counts of the requests that it has matched, selected and affected."""

    fault: ApiFault
    until: float
    matched: int = 0
    """It is about them."""
    chosen: int = 0
    """They were to be hit."""
    hit: int = 0
    """They were: counted by whoever did it, when it was done."""
    calls: Counter[str] = field(default_factory=Counter)
    """Selected attempts by call id, if ``times`` is set."""
    numbers: dict[str, int] = field(default_factory=dict)
    """The last calls that fitted, numbered from 1, where every n-th is hit."""

    def fits(self, asked: Asked) -> bool:
        """Whether a request matches the fault's account, operations, tables and keys."""
        if self.fault.account not in ("", asked.account):
            return False
        return asked.operation in (self.fault.operations or KINDS[self.fault.what]) and bool(self.concerned(asked))

    def concerned(self, asked: Asked) -> list[int]:
        """The indexes of the request's (table, key) pairs that the fault matches."""
        tables, keys = self.fault.tables, self.fault.keys
        return [
            at
            for at, (table, key) in enumerate(asked.places)
            if (not tables or table in tables) and (not keys or key in keys)
        ]

    def choose(self, asked: Asked) -> bool:
        """Decide whether to inject this fault into a request, and update the counters."""
        fault = self.fault
        if not self.fits(asked) or (fault.attempts and asked.attempt > fault.attempts):
            return False
        known = bool(asked.call) and asked.call in self.calls
        if fault.times and self._selected_calls() >= fault.times and not known:
            return False
        self.matched += 1
        call = asked.call or f"#{self.matched}"
        if fault.every > 1 and self._number(call) % fault.every:
            return False
        if not known and drawn(fault.seed, call) >= fault.share:
            return False
        if fault.times:
            self.calls[asked.call] += 1
        self.chosen += 1
        return True

    def _selected_calls(self) -> int:
        """How many calls count towards ``times``. Each attempt without a call id is a call of its own."""
        return len(self.calls) - ("" in self.calls) + self.calls[""]

    def _number(self, call: str) -> int:
        number = self.numbers.setdefault(call, next(reversed(self.numbers.values()), 0) + 1)
        if len(self.numbers) > NUMBERED_MAX:
            del self.numbers[next(iter(self.numbers))]
        return number

    def spare(self, asked: Asked) -> None:
        """Remove a selected request from the counters because the fault turned out not to apply to it."""
        self.matched -= 1
        self.chosen -= 1
        self.calls -= Counter([asked.call])

    def told(self, now: float) -> dict[str, Any]:
        """The fault's status report: id, kind, remaining time and request counts."""
        return {
            "id": self.fault.id,
            "what": self.fault.what,
            "left_s": max(0.0, self.until - now),
            "matched": self.matched,
            "chosen": self.chosen,
            "hit": self.hit,
        }


def drawn(seed: str, call: str) -> float:
    """A pseudo-random number in [0, 1), derived from a seed and a call id so that all routers agree on it."""
    return int.from_bytes(blake2b(f"{seed}/{call}".encode(), digest_size=8).digest()) / 2**64


class ApiFaults:
    """The faults of one router, in the order in which they came."""

    def __init__(self) -> None:
        self._standing: dict[str, ActiveApiFault] = {}
        self.admits: Callable[[str, str], bool] = lambda fault_id, call: True
        """Lets an embedded cluster, which sees the calls of all routers, limit a fault to one call."""

    def put(self, fault: ApiFault, until: float) -> None:
        """Activate a fault, or update the end time of an active one. Raises :class:`ValueError` if invalid."""
        if problem := fault.problem():
            raise ValueError(problem)
        known = self._standing.get(fault.id)
        if known is not None and known.fault == fault:
            known.until = until
        else:
            self._standing[fault.id] = ActiveApiFault(fault, until)
        while len(self._standing) > STANDING_MAX:
            del self._standing[min(self._standing, key=lambda each: self._standing[each].until)]

    def lift(self, ids: Iterable[str]) -> None:
        """Revert the given faults at once and discard their counters."""
        for each in ids:
            self._standing.pop(each, None)

    def standing(self, now: float) -> list[ActiveApiFault]:
        """The faults that have not expired."""
        return [each for each in self._standing.values() if each.until > now]

    def choose(self, asked: Asked, now: float) -> ActiveApiFault | None:
        """Return the first active fault that selects the request, or None."""
        admitted = (each for each in self.standing(now) if self.admits(each.fault.id, asked.call))
        return next((each for each in admitted if each.choose(asked)), None)

    def told(self, now: float) -> list[dict[str, Any]]:
        """The status and counters of all faults; expired faults are listed until they are reverted."""
        return [each.told(now) for each in self._standing.values()]
