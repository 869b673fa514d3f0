"""Durability within a window: a fault may cost the writes of its last so many seconds.

A lost write is charged to the next fault that ends. What a fault cost reaches from the first write that it lost to the
last write before it struck, or to the last that it lost if that is later.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from reports.checkers import durability
from reports.checkers.evidence import History
from reports.checkers.promises.losses import losses_of
from reports.phrases import counted
from reports.rundir import CheckResult, Finding, RunDir, read_events
from reports.rundir.history import CHANGES, NEVER_NS, Operation
from reports.rundir.records import Promises


class Cost(NamedTuple):
    """The writes that one fault lost. Times are seconds since the run began."""

    writes: int
    from_s: float
    to_s: float
    injected_s: float


def check_run(run: RunDir, history: History) -> CheckResult:
    """Check durability as the run promises it; without promises, no write may be lost."""
    promises = run.read_plan().promises
    if promises is None:
        return durability.check(history)
    losses = losses_of(history, promises)
    result, costs = durability.result_of(losses, history), list(_costs(run, history, losses.findings))
    if result.result != "failed":
        return replace(result, lost_s=0.0 if result.result == "ok" else None)
    if unexplained := result.found - sum(cost.writes for cost in costs):
        return replace(result, why=f"{result.why}; no fault explains {unexplained:,} of them")
    lost_s, window_s = round(max(cost.to_s - cost.from_s for cost in costs), 3), promises.loss_window_s
    summary = f"a fault cost {lost_s:g} s of writes" + (f"; the limit is {window_s:g} s" if window_s else "")
    if not window_s or lost_s > window_s:
        return replace(result, lost_s=lost_s, why=f"{result.why}; {summary}")
    why = losses.doubt or f"{counted(result.found, 'acknowledged write was', 'acknowledged writes were')} lost"
    return replace(result, result="unknown" if losses.doubt else "ok", lost_s=lost_s, why=f"{why} ({summary})")


def with_allowed_losses(run: RunDir, history: History, promises: Promises) -> Sequence[Operation]:
    """The history with unknown outcomes inside the windows, so that an allowed loss does not refute consistency."""
    if not promises.loss_window_s:
        return history.operations
    costs = _costs(run, history, losses_of(history, promises).findings)
    windows = [(cost.to_s - promises.loss_window_s, max(cost.to_s, cost.injected_s)) for cost in costs]

    def revocable(it: Operation) -> bool:
        invoked_s, ended_s = (it.invoked_ns - history.start_ns) / 1e9, (it.ended_ns - history.start_ns) / 1e9
        answered = (it.outcome == "ok" or it.condition_failed) and it.op != "dequeue"  # a delivery cannot be undone
        return answered and any(from_s <= ended_s and invoked_s <= to_s for from_s, to_s in windows)

    return [replace(it, outcome="unknown", ended_ns=NEVER_NS) if revocable(it) else it for it in history.operations]


def _costs(run: RunDir, history: History, lost: list[Finding]) -> Iterator[Cost]:
    written_s = [
        (it.ended_ns - history.start_ns) / 1e9 for it in history.operations if it.op in CHANGES and it.outcome == "ok"
    ]
    lost_s = sorted(it["ended_s"] or it["invoked_s"] for it in lost)
    for began_s, injected_s, ended_s in _faults(run):
        own = [at for at in lost_s if at <= ended_s]
        del lost_s[: len(own)]
        to_s = max([*own, *(at for at in written_s if at <= began_s)], default=began_s)
        yield Cost(len(own), min(own, default=to_s), to_s, injected_s)


def _faults(run: RunDir) -> Iterator[tuple[float, float, float]]:
    """For each fault, in the order of healing: the two times between which it struck, and when its healing began."""
    times: dict[tuple[str, str], float] = {}
    for event in read_events(run.events)[0]:
        if event["event"] == "fault":
            name, state = event["name"], event["state"]
            times[name, state] = event["t"]
            if state in ("healing", "healed") and (name, "injected") in times:
                injected_s = times.pop((name, "injected"))
                yield times.get((name, "injecting"), injected_s), injected_s, event["t"]
