"""Checks the promise that a fault loses at most the writes of the last so many seconds before it struck.

A lost write is charged to the nearest fault that can explain it. What a fault cost reaches from the first write that it
lost to the moment at which it struck, or to the last that it lost if that is later.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Sequence

from msgspec.structs import replace

from blackstart._shared.phrases import counted, shortened
from blackstart.excuses import Excuse, Excused
from blackstart.history import NEVER_NS
from reports.judges.checkers import durability, vanishing
from reports.judges.checkers.durability import Losses
from reports.judges.checkers.evidence import Check, History
from reports.judges.checkers.promises.allowed import trace_writes, within_window
from reports.judges.checkers.promises.losses import losses_of
from reports.judges.checkers.promises.strikes import Strike, Write, strikes_of
from reports.judges.checkers.vanishing import Vanishing
from reports.judges.histories.runs import calls_of
from reports.rundir import CheckResult, RunDir
from reports.rundir.records import Promises


def check_run(run: RunDir, history: History) -> CheckResult:
    """Check durability as the run promises it; without promises, no write may be lost."""
    promises, strikes = run.read_plan().promises, strikes_of(run, history.start_ns)
    if promises is None:
        losses = durability.find_losses(history)
        result = durability.result_of(losses, history)
    else:
        losses = losses_of(history, promises)
        result = _as_promised(losses, history, promises, strikes)
    clauses = _when_gone(losses, history, promises, strikes) if result.result == "failed" else []
    return replace(result, why="; ".join([result.why, *clauses]))


def _when_gone(losses: Losses, history: History, promises: Promises | None, strikes: Sequence[Strike]) -> list[str]:
    """A clause for the lost writes of items that had the same faults between their two reads."""
    names = {finding.get("operation") for finding in losses.findings}
    groups: defaultdict[str, list[Vanishing]] = defaultdict(list)
    for write in history.operations:
        if write.is_write and write.outcome == "ok" and write.name in names:
            vanished = vanishing.of_item(write, history.by_item[write.table, write.key], promises)
            groups[vanishing.blame(vanished, strikes)].append(vanished)
    return [f"{len(own):,} vanished {vanishing.period(own, history.start_ns)}, {why}" for why, own in groups.items()]


def _as_promised(losses: Losses, history: History, promises: Promises, strikes: Sequence[Strike]) -> CheckResult:
    result = replace(durability.result_of(losses, history), excused=_excused_as_lag(history, promises, losses))
    if result.result == "ok":
        return replace(result, lost_s=0.0)
    read_at_last = any(operation.is_final and operation.outcome == "ok" for operation in history.operations)
    if history.problems or not losses.examined or not read_at_last:
        return result
    return _by_window(result, losses, history, promises, strikes)


def _excused_as_lag(history: History, promises: Promises, losses: Losses) -> list[Excused]:
    """What would count against durability if no node were allowed to lag."""
    if not promises.lagging:
        return []
    strictly = losses_of(history, replace(promises, lagging=[]))
    more = len(strictly.findings) + strictly.missed - len(losses.findings) - losses.missed
    if more <= 0:
        return []
    what = f"reads through {shortened(promises.lagging)} missed {counted(more, 'acknowledged write')}"
    return [Excuse.LAGGING_NODE.of(what)]


def _by_window(
    result: CheckResult, losses: Losses, history: History, promises: Promises, strikes: Sequence[Strike]
) -> CheckResult:
    """Measure the losses that a result reports or suspects, and excuse them if the window allows all of them."""
    operations, window_s = history.operations, promises.loss_window_s
    writes = trace_writes(list(zip(operations, calls_of(operations), strict=True)), promises)
    names = {finding["operation"] for finding in losses.findings}
    lost = [write for write in writes if operations[write.number].name in names]
    allowed = {write.number for write in within_window(writes, strikes, window_s)}
    beyond = losses_of(_as_unanswered(history, allowed), promises) if allowed else losses
    if not beyond.findings:
        # Where unanswered operations hide which write is gone, a finding may name one that is not.
        lost = [write for write in lost if write.number in allowed]
    costs = _charged(lost, strikes)
    lost_s = round(max((strike.cost_ns(*own) for strike, own in costs.items()), default=0) / 1e9, 3)
    explained = {operations[write.number].name for own in costs.values() for write in own}
    unexplained = sum(finding["operation"] not in explained for finding in losses.findings)
    if beyond.findings and unexplained:
        return replace(result, why=f"{result.why}; no fault explains {unexplained:,} of them")
    if beyond.findings or lost_s > window_s:
        return replace(result, lost_s=lost_s, why=f"{result.why}; {_cost(lost_s, window_s)}")
    if beyond.doubt:
        return replace(result, result="unknown", why=beyond.doubt)
    what = f"writes of the last {window_s:g} s before a fault may have been lost"
    if result.found:
        were = counted(result.found, "acknowledged write was", "acknowledged writes were")
        what = f"{were} lost ({_cost(lost_s, window_s)})"
    return replace(result, result="ok", lost_s=lost_s, why=what, excused=[*result.excused, Excuse.LOSS_WINDOW.of(what)])


def _charged(lost: Sequence[Write], strikes: Sequence[Strike]) -> dict[Strike, list[Write]]:
    """The lost writes that a fault can explain, by the nearest such fault."""
    costs: defaultdict[Strike, list[Write]] = defaultdict(list)
    for write in lost:
        possible = [(strike.cost_ns(write), strike) for strike in strikes if strike.explains(write)]
        if possible:
            _, nearest = min(possible)
            costs[nearest].append(write)
    return costs


def _as_unanswered(history: History, numbers: Container[int]) -> History:
    operations = list(history.operations)
    for number, operation in enumerate(operations):
        if number in numbers:
            operations[number] = replace(operation, outcome="unknown", ended_ns=NEVER_NS)
    return History(operations, start_ns=history.start_ns)


def _cost(lost_s: float, window_s: float) -> str:
    limit = f"; the limit is {window_s:g} s" if window_s else ""
    return f"a fault cost {lost_s:g} s of writes{limit}"


CHECK = Check(
    check_run,
    title="Nothing acknowledged was lost",
    meaning="Every acknowledged write is present at the end, or a later write replaced it.",
    validates="acknowledged write",
)
