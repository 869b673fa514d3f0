"""Checks a register's history for read-your-writes and monotonic reads, the session guarantees.

See Terry et al., 1994. A session is a process.

A read may be arbitrarily stale, but takes effect after its predecessor: its process's last acknowledged write for
``read-your-writes``, and its last read for ``monotonic-reads``.
"""

from __future__ import annotations

from collections.abc import Hashable, Sequence

from blackstart.history import Anomaly, Call, GaveUp, Level, Model
from reports.judges.checkers.isolation.dependencies import Step
from reports.judges.checkers.isolation.graph import PROCESS, cycles
from reports.judges.checkers.isolation.registers import RegisterDependencies
from reports.judges.checkers.isolation.search import CELLS_MAX
from reports.judges.checkers.isolation.versions import unavoidable_cycles
from reports.judges.checkers.search import Candidate, find_order
from reports.judges.checkers.workloads.reads import with_stale_reads
from reports.judges.checkers.workloads.sequential import GAVE_UP, anomalies_of, candidates

MODELS = ("read-your-writes", "monotonic-reads")

Register = tuple[Hashable]
"""The value, wrapped because the search takes None for a rejection."""
EMPTY: Register = (None,)
State = tuple[Register, frozenset[int]]
"""The register, and the reads whose predecessors have taken effect and which wait for their value."""
Followers = dict[int | None, list[int]]


def apply(register: Register, call: Call) -> Register | None:
    """The sequential specification of a register."""
    if call.f == "write":
        return (call.value,)
    expected = new = call.value  # a read is a compare-and-set that changes nothing
    if call.f == "cas":
        expected, new = call.value
    matches = register == (expected,)
    if call.mismatch:
        return None if matches else register
    return (new,) if matches else None


def check(calls: Sequence[Call], model: Model) -> list[Anomaly]:
    followers = _followers(calls, after_reads=model.name == "monotonic-reads")
    known = RegisterDependencies(with_stale_reads(calls), _steps)
    if known.anomalies or known.lost_updates:
        return known.anomalies + known.lost_updates
    if known.repeating or any(call.mismatch for call in calls):
        return _search(calls, followers, model.budget)
    for predecessor, reads in followers.items():
        if predecessor is not None:
            for read in reads:
                known.graph.add(predecessor, read, PROCESS)
    known.graph.add_real_time(known.spans())
    anomalies = list(map(known.explain, cycles(known.graph))) or unavoidable_cycles(known, Level.SERIALIZABLE)
    return [anomaly._replace(kind="no-order") for anomaly in anomalies]


def _followers(calls: Sequence[Call], *, after_reads: bool) -> Followers:
    """The reads by their predecessor."""
    latest: dict[Hashable, int] = {}
    reads: dict[int | None, dict[Hashable, int]] = {}
    for number, call in sorted(enumerate(calls), key=lambda item: item[1].ended_ns):
        if call.outcome != "ok":
            continue
        is_read = call.f == "read"
        if is_read:
            # Of equal reads the first to end stands for all, unless each has followers of its own.
            identity = number if after_reads else call.value
            distinct = reads.setdefault(latest.get(call.process), {})
            distinct.setdefault(identity, number)
        if is_read == after_reads:
            latest[call.process] = number
    return {predecessor: list(distinct.values()) for predecessor, distinct in reads.items()}


def _steps(call: Call) -> list[Step]:
    key = "x" if call.key is None else str(call.key)
    if call.f == "cas":
        return [("r", key, call.value[0]), ("w", key, call.value[1])]
    return [(call.f[0], key, call.value)]


def _search(calls: Sequence[Call], followers: Followers, budget: int) -> list[Anomaly]:
    """Linearize the writes. Each read takes effect as early as it can, and its own step only checks that it has."""

    def settle(register: Register, reads: list[int]) -> State:
        for read in reads:  # it grows by the followers of those that take effect
            if calls[read].value == register[0]:
                reads += followers.get(read, ())
        return register, frozenset(read for read in reads if calls[read].value != register[0])

    def step(state: State, candidate: Candidate) -> State | None:
        (register, waiting), number = state, candidate.number
        if calls[number].f == "read":
            return None if number in waiting else state
        after = apply(register, calls[number])
        return after and settle(after, [*waiting, *followers.get(number, ())])

    if len(calls) * max(map(len, followers.values()), default=0) > CELLS_MAX:
        raise GaveUp(GAVE_UP)
    initial = settle(EMPTY, list(followers.get(None, ())))
    return anomalies_of(find_order(*candidates(calls), initial, step, budget), calls)
