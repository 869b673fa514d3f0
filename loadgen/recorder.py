"""Reads the settings that the controller gives a custom load driver, and records its history and statistics."""

from __future__ import annotations

import threading
from collections import Counter, defaultdict
from collections.abc import Callable, Mapping
from functools import lru_cache
from pathlib import Path
from typing import Any

import msgspec

from blackstart import Node
from blackstart._shared.masking.files import as_written, restored
from blackstart._shared.masking.known import redacted
from loadgen.arrivals import LoadCurve
from loadgen.stats import LoadSecond, OutcomeName, RouteSecond
from reports.judges.harm.work import Backlog
from reports.rundir.clock import boot_ns, boot_s
from reports.rundir.history import CONDITION_FAILED, REQUEST, UNANSWERED, HistoryWriter
from reports.rundir.records import Promises

TABLE = "load"
ORDERS_VARIABLE = "BLACKSTART_LOAD_ORDERS"
"""Names the file with the :class:`Orders`."""
ERROR_CHARACTERS = 200
OUTSIDE = Node("", "", "outside", "")
"""The node of an HTTP request in a history."""
UNREAD_SHARE = 0.5
FROM_FILES = ("settings", "urls", "journeys", "signed_in", "host")
"""The orders that may have secrets."""


class Orders(msgspec.Struct, frozen=True, kw_only=True):
    """Driver settings, rewritten by the controller when a node's address or the leader changes."""

    run: str
    nodes: list[Node]
    client: str = ""
    prefix: str = ""
    """Of every key: the checkers take a key to be absent at first, so no two runs may share one."""
    profile: str = "mixed"
    rate: float = 100.0
    curve: list[tuple[float, float]] = []
    """If the rate changes: its multiple at some times since the load's start."""
    users: int = 1
    keys: int = 1
    seed: int = 0
    table: str = TABLE
    """In the history."""
    timeout_s: float = 5.0
    promises: Promises = Promises()
    settings: dict[str, str] = {}
    urls: list[str] = []
    ports: dict[int, str] = {}
    """Where the load's connections to a port of localhost go instead, as ``ROLE:PORT``."""
    aliases: list[str] = []
    """Host names that stand for localhost there, in lower case."""
    journeys: dict[str, dict[str, Any]] = {}
    """By their names in reports. Variables are not yet put in."""
    signed_in: list[str] = []
    """Paths to request in the session of the first journey."""
    host: str = ""
    """Where journeys or Locust send their requests."""
    zone_hosts: dict[str, str] = {}
    """On our database, where the Locust users of each zone send theirs."""
    run_s: float = 0.0
    """How long the run takes at most."""
    settle_s: float = 0.0
    """How long a missing write is awaited at least, and a locustfile's check is tried."""
    unread_share: float = UNREAD_SHARE
    """Of a journey's writes, so many are first read at the end."""
    restarts_callers: bool = False
    """Whether the controller restarts callers and caches on request, so that a journey's writes can be read again."""
    may_repeat_work: bool = True
    """Whether the faults may make a job run again, so that a duplicate can appear until its write is due."""
    is_drill: bool = False
    """Whether players read the load's errors, which then tell no more than a customer's would."""
    follows_leader: str = ""
    """``writes`` or ``all``: the operations that go to ``leader``, whichever node their user has."""
    leader: str = ""
    """The node that was last seen to lead."""
    zones: tuple[str, ...] = ("",)
    """Where the load's drivers run. The controller's machine has no name."""
    zone: str = ""
    """Where this one runs. ``rate`` and ``users`` are its own."""

    def name(self, stem: str) -> str:
        """A name that the drivers of other zones do not use."""
        return f"{stem}-{self.zone}" if self.zone else stem

    def load_curve(self, rate: float) -> LoadCurve:
        """That of a share of the load, whose usual ``rate`` is given."""
        return LoadCurve(tuple(self.curve or [(0.0, 1.0)])).scaled(rate)

    @property
    def is_first_zone(self) -> bool:
        return self.zone in ("", self.zones[0])

    @property
    def statistics(self) -> Path:
        return Path(self.run, "load", f"{self.name('own')}.jsonl")


def read_orders(path: Path) -> Orders:
    with open(path, "rb", buffering=0) as file:
        return _decoded(file.read())


@lru_cache(maxsize=8)  # a driver reads them for each request, and they seldom change
def _decoded(data: bytes) -> Orders:
    orders = msgspec.json.decode(data, type=Orders)
    return msgspec.structs.replace(orders, **restored({name: getattr(orders, name) for name in FROM_FILES}))


def encoded(orders: Orders) -> bytes:
    """Orders lie in the run's directory, so a driver gets their secrets from its environment."""
    stored = as_written({name: getattr(orders, name) for name in FROM_FILES})
    return msgspec.json.encode(msgspec.structs.replace(orders, **stored))


def in_words(error: BaseException) -> str:
    """An exception as text for a history, altered so that it cannot be mistaken for a failed condition."""
    return printable(f"{type(error).__name__}: {error}").replace(CONDITION_FAILED, "ConditionalCheckFailed")


def printable(text: str, characters: int = ERROR_CHARACTERS) -> str:
    """What a user's code has said, as one short line without secrets."""
    return "".join(filter(str.isprintable, redacted(text)[:characters].replace("\n", " ")))


class Recorder:
    """Writes a custom driver's operation history, and a line of statistics per zone and second. Thread-safe."""

    def __init__(self, orders: Orders, writer: str, backlogs: Callable[[], Mapping[str, Backlog]] = dict) -> None:
        self._backlogs = backlogs
        self._history = HistoryWriter(Path(orders.run, "history", f"{orders.name(writer)}.log"), orders.name(writer))
        self._statistics, self._zone, self._table = orders.statistics, orders.zone, orders.table
        self._lock = threading.Lock()
        self._windows: defaultdict[str, LoadSecond] = defaultdict(LoadSecond)
        self._open: dict[int, tuple[str, str, str, int]] = {}
        self._routes: defaultdict[str, RouteSecond] = defaultdict(RouteSecond)
        self._second = 0
        self.began_s = boot_s()

    def invoke(
        self,
        node: Node,
        op: str,
        key: str,
        value: str | None = None,
        expect: str | None = None,
        *,
        due_ns: int,
        sent_ns: int | None = None,
        session: int = 0,
        table: str = "",
    ) -> int:
        """Record the start of an operation in the history and return its ID; call it before sending the request.

        Only Locust's requests are recorded afterwards, with the times at which they were sent and have ended.
        """
        with self._lock:
            az = self._zone or node.az
            place = {"az": az, "endpoint": node.name}
            number = self._history.invoke(
                op, table or self._table, key, value, expect, intended_ns=due_ns, t_ns=sent_ns, session=session, **place
            )
            self._open[number] = (az, op, key, due_ns)
            self._windows[az].offered += 1
            self._windows[az].sent += 1
            return number

    def complete(
        self,
        number: int,
        outcome: OutcomeName,
        value: str | None = None,
        error: str | None = None,
        status: int = 0,
        ended_ns: int | None = None,
    ) -> None:
        with self._lock:
            az, op, key, due_ns = self._open.pop(number)
            self._history.complete(number, outcome, status=status, error=error, value=value, t_ns=ended_ns)
            took_ns, is_unmet = (ended_ns or boot_ns()) - due_ns, error == CONDITION_FAILED
            self._windows[az].complete(op, outcome, took_ns, unmet=is_unmet)
            failure = None if outcome == "ok" or is_unmet else error or UNANSWERED
            self._routes[az].complete(key if op == REQUEST else op, took_ns, failure)

    def count_status(self, az: str, table: str, status: int) -> None:
        """Count a request for the alarms on customers."""
        with self._lock:
            self._windows[az].count_status(table, status)

    def skip(self, az: str, arrivals: int) -> None:
        """Count scheduled operations that were skipped because no simulated user was free in time."""
        with self._lock:
            window = self._windows[self._zone or az]
            window.offered += arrivals
            window.skipped += arrivals

    def flush(self, overdue: Counter[str] | None = None) -> None:
        """Write the statistics of the second that has ended, if one has. ``overdue`` are each zone's hanging users."""
        with self._lock, self._statistics.open("ab") as file:
            if (now := int(boot_s() - self.began_s)) == self._second:
                return
            for az, window in sorted(self._windows.items()):
                line = {"az": az, "second": self._second, "boot": self.began_s + self._second, **window.line()}
                line["routes"] = self._routes.pop(az, RouteSecond()).counts
                if backlogs := self._backlogs():
                    line["backlogs"] = backlogs
                if overdue is not None:
                    line["overdue"] = overdue[az]
                file.write(msgspec.json.encode(line) + b"\n")
                self._windows[az] = LoadSecond()
            self._second = now

    def close(self) -> None:
        with self._lock:
            self._history.close()
