"""Checks transactions on lists or registers against the isolation levels and their variants that respect an order."""

from __future__ import annotations

import sys
from collections.abc import Callable, Hashable, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from blackstart.history import LINEARIZABLE, Anomaly, Call, Level, Model, Undecided
from reports.judges.checkers.isolation.dependencies import Dependencies, Step
from reports.judges.checkers.isolation.graph import PROCESS, RT, cycles
from reports.judges.checkers.isolation.lists import ListDependencies
from reports.judges.checkers.isolation.registers import RegisterDependencies
from reports.judges.checkers.isolation.search import search_order
from reports.judges.checkers.isolation.versions import unavoidable_cycles


class Isolation(NamedTuple):
    """An isolation level, with the orders (of each process, of real time) that transactions must also respect."""

    level: Level
    orders: frozenset[str] = frozenset()

    def implies(self, other: Isolation) -> bool:
        return self.level >= other.level and self.orders >= other.orders


MODELS = {
    "strict-serializable": Isolation(Level.SERIALIZABLE, frozenset({PROCESS, RT})),
    "strong-session-serializable": Isolation(Level.SERIALIZABLE, frozenset({PROCESS})),
    "serializable": Isolation(Level.SERIALIZABLE),
    "strong-snapshot-isolation": Isolation(Level.SNAPSHOT_ISOLATION, frozenset({PROCESS, RT})),
    "strong-session-snapshot-isolation": Isolation(Level.SNAPSHOT_ISOLATION, frozenset({PROCESS})),
    "snapshot-isolation": Isolation(Level.SNAPSHOT_ISOLATION),
    "read-committed": Isolation(Level.READ_COMMITTED),
}
"""Each comes before those that it implies."""


def check_lists(calls: Sequence[Call], model: Model) -> list[Anomaly]:
    return _check(partial(ListDependencies, calls, _steps), calls, model)


def check_registers(calls: Sequence[Call], model: Model) -> list[Anomaly]:
    return _check(partial(RegisterDependencies, calls, _steps), calls, model)


def check_multi_register(calls: Sequence[Call], model: Model) -> list[Anomaly]:
    """Knossos's form of register transactions. Its registers start at nil or, if nil is never read, at 0."""
    initial = None if any(value is None for call in calls for _, _, value in _steps(call)) else 0

    def steps(call: Call) -> list[Step]:
        return [(kind[0], key, None if value == initial else value) for kind, key, value in _steps(call)]

    return _check(partial(RegisterDependencies, calls, steps), calls, model)


def _steps(call: Call) -> list[Step]:
    """The steps of a transaction, without the reads unless it succeeded: their results are not known."""
    answered = call.outcome == "ok"
    return [(kind, sys.intern(str(key)), value) for kind, key, value in call.value if answered or kind[0] != "r"]


def _with_orders(known: Dependencies, calls: Sequence[Call], orders: frozenset[str]) -> Dependencies:
    """Add the edges of the order of each process, and of real time, as far as ``orders`` names them."""
    if PROCESS in orders:
        previous: dict[Hashable, int] = {}
        for number, call in enumerate(calls):
            if known.committed[number] and call.process in previous:
                known.graph.add(previous[call.process], number, PROCESS)
            if call.outcome == "ok" and call.process is not None:
                previous[call.process] = number
    if RT in orders:
        known.graph.add_real_time(known.spans())
    return known


def _named_by_weakest(
    found: Anomaly, infer: Callable[[], Dependencies], calls: Sequence[Call], model: Isolation
) -> Anomaly:
    """Name a cycle that no order of versions avoids after the fewest orders with which that is so.

    The cycle that is shown may lack an edge of real time although only real time rules out the other orders.
    """
    if not model.orders:
        return found
    fewer, suffix = frozenset[str](), "-process"
    if RT in model.orders:
        fewer, suffix = frozenset({PROCESS}), "-realtime"
    with suppress(Undecided):
        for weaker in unavoidable_cycles(_with_orders(infer(), calls, fewer), model.level):
            return _named_by_weakest(weaker, infer, calls, Isolation(model.level, fewer))
    return found._replace(kind=found.kind.removesuffix("-process").removesuffix("-realtime") + suffix)


def _check(infer: Callable[[], Dependencies], calls: Sequence[Call], model: Model) -> list[Anomaly]:
    level, orders = isolation = MODELS["strict-serializable" if model.name == LINEARIZABLE else model.name]
    known = _with_orders(infer(), calls, orders)
    anomalies = [anomaly for anomaly in known.anomalies + known.lost_updates if anomaly.level <= level]
    anomalies += map(known.explain, cycles(known.graph, level, every_kind=True))
    try:
        if not anomalies:
            anomalies = [
                _named_by_weakest(found, infer, calls, isolation) for found in unavoidable_cycles(known, level)
            ]
    except Undecided:
        if RT in orders:
            raise
        # Real time leaves far fewer orders to try, and one that respects it proves the weaker model too.
        known.graph.add_real_time(known.spans())
        if cycles(known.graph, level) or unavoidable_cycles(known, level):
            raise
    if anomalies or not known.repeating:
        return anomalies
    # A serial order proves every weaker model, but its absence refutes only the model that was searched for.
    outcome = search_order(known, real_time=bool(orders))
    if outcome is None:
        return []
    if isinstance(outcome, Anomaly) and level == Level.SERIALIZABLE and orders != {PROCESS}:
        return [outcome]
    raise Undecided(f"a value is written to key {min(known.repeating)} twice; give each write its own")
