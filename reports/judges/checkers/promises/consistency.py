"""Does each node keep the consistency model that is promised to its clients, and which others does it keep?

Nodes with the same promise are judged together: their reads, against the writes through all nodes.
"""

from __future__ import annotations

import math
from collections.abc import Hashable

from msgspec.structs import replace

from blackstart._shared.phrases import counted, latency, listed, shortened
from blackstart.excuses import Excuse
from blackstart.history import BOUNDED_STALENESS, EVENTUAL, Call, Model
from blackstart.workload import Workload
from reports.judges.checkers.evidence import Check, History, conclude, seconds
from reports.judges.checkers.promises.allowed import AllowedLosses, Pairs
from reports.judges.checkers.promises.staleness import ages_s
from reports.judges.checkers.promises.strikes import strikes_of
from reports.judges.checkers.workloads import sessions
from reports.judges.checkers.workloads.queue import AT_MOST_ONCE
from reports.judges.checkers.workloads.registry import workload_named
from reports.judges.checkers.workloads.strength import strongest
from reports.judges.checkers.workloads.verdict import KEYS_GIVEN_UP, NEED_EVERY_KEY, judge
from reports.judges.histories.calls import Recording
from reports.judges.histories.runs import calls_of
from reports.judges.violations import tally
from reports.rundir import CheckResult, Finding, RunDir
from reports.rundir.verdict import ModelResult

NAME = "consistency"
_SURVEY_BUDGET = 100_000
"""Of a search for a model that nobody promised."""


def check_run(run: RunDir, history: History) -> CheckResult:
    promises = run.read_plan().promises
    if promises is None:
        return CheckResult(name=NAME, result="unknown", why="nothing is promised: give the target file 'consistency'")
    pairs = list(zip(history.operations, calls_of(history.operations), strict=True))
    allowed = None
    if promises.loss_window_s:
        allowed = AllowedLosses(pairs, promises, strikes_of(run, history.start_ns))
    workload = workload_named(promises.workload)
    models, findings, excused = [], [], []
    times_s: list[float] = []
    for promised in dict.fromkeys(promises.consistency.values()):
        nodes = [node for node, model in promises.consistency.items() if model == promised]
        result = _judge(pairs, allowed, nodes, workload, Model.parse(promised))
        models.append(_survey(pairs, allowed, nodes, workload, promised, result))
        findings += result.findings
        excused += result.excused
        for since_first_s, count in result.found_at:
            first_s = (history.operations[0].invoked_ns - history.start_ns) / 1e9  # calls count from there
            times_s += [first_s + since_first_s] * count
    _add_nodes_and_times(findings, pairs, history.start_ns)

    def describe(result: str) -> str:
        return "; and ".join(_in_words(model) for model in models if model.result == result)

    result = conclude(
        NAME, history, len(pairs), findings,
        unsure=describe("unknown"), fine=describe("ok"), bad=lambda _: describe("failed"),
    )  # fmt: skip
    if history.problems:
        return result
    return replace(result, models=models, excused=excused, found_at=tally(times_s))


def _add_nodes_and_times(findings: list[Finding], pairs: Pairs, start_ns: int) -> None:
    """Complete the calls that findings show from the run's records."""
    origins = {call.index: operation for operation, call in pairs}
    for finding in findings:
        for example in finding["operations"]:
            operation = origins[example["index"]]
            example["node"] = operation.endpoint
            example["invoked_s"] = seconds(operation.invoked_ns, start_ns)
            example["ended_s"] = seconds(operation.ended_ns, start_ns)


def _judge(
    pairs: Pairs, allowed: AllowedLosses | None, nodes: list[str], workload: type[Workload], model: Model
) -> CheckResult:
    result = _judge_as_given(pairs, nodes, workload, model)
    if result.result != "ok" and allowed and allowed.beforehand:
        violated, result = result, _judge_despite(allowed, nodes, workload, model)
        if violated.result == "failed" and result.result != "failed":
            what = f"through {shortened(nodes)}, the check of {model.name} {violated.why}, which lost writes explain"
            result = replace(result, excused=[Excuse.LOSS_WINDOW.of(what)])
    if result.result == "ok" and (doubt := _untested(pairs, nodes, workload, model)):
        return replace(result, result="unknown", why=doubt)
    return result


def _judge_despite(allowed: AllowedLosses, nodes: list[str], workload: type[Workload], model: Model) -> CheckResult:
    """Judge the history without the allowed losses, and its beginnings up to the faults with them."""
    result = _judge_as_given(allowed.afterwards, nodes, workload, model)
    if result.result == "failed":
        return result
    if model.name in NEED_EVERY_KEY and workload.keeps_writes_as != "register":
        return result  # these models speak of the end, and would take that of a beginning for it
    for pairs in allowed.beforehand:
        early = _judge_as_given(pairs, nodes, workload, model)
        if early.result == "failed":
            return early
        # A beginning need not test the model, but a search that gave up may have overlooked a violation.
        if KEYS_GIVEN_UP in early.counts:
            result = early
    return result


def _judge_as_given(pairs: Pairs, nodes: list[str], workload: type[Workload], model: Model) -> CheckResult:
    calls = _seen_through(pairs, nodes, workload, all_finals=model.name == EVENTUAL)
    # Refused compare-and-sets need a search, which may give up on an anomaly that is plain without them.
    plain = [call for call in calls if not call.mismatch]
    result = judge(Recording(plain, timed=True), workload, model)
    if result.result == "ok" and len(plain) < len(calls):
        result = judge(Recording(calls, timed=True), workload, model)
    return result


def _seen_through(pairs: Pairs, nodes: list[str], workload: type[Workload], *, all_finals: bool = False) -> list[Call]:
    """The calls without what other nodes read. Convergence is about ``all_finals``: they must agree."""
    calls = []
    for operation, call in pairs:
        if operation.endpoint in nodes or (all_finals and call.final):
            calls.append(call)
        elif call.f == "txn":
            calls.append(replace(call, value=tuple(step for step in call.value if step[0] != "r")))
        elif call.f not in workload.reads or workload.reads_consume:
            calls.append(call)  # it changes what these nodes show
    return calls


def _untested(pairs: Pairs, nodes: list[str], workload: type[Workload], model: Model) -> str:
    """Why these nodes had no occasion to break a model; empty if they had."""
    answered = [call for operation, call in pairs if operation.endpoint in nodes and call.outcome == "ok"]
    if not any(map(workload.can_refute, answered)):
        return "no read succeeded there"
    written = {call.key for _, call in pairs if call.outcome == "ok" and _may_write(call, workload)}
    if workload.reads_consume and model.name != AT_MOST_ONCE:
        drained = {call.key for call in answered if call.final and call.value is None}
        if written - drained:
            return "a queue was not drained at the end"
    if workload.keeps_writes_as is None:
        # The check 'durability' does not apply, so only this one can notice that nobody looked for a loss.
        unread = written - {call.key for _, call in pairs if call.final and call.outcome == "ok"}
        if unread:
            return (
                f"{counted(len(unread), 'written key has', 'written keys have')} no final read, which may hide a loss"
            )
    if model.name == EVENTUAL:
        finals = {(operation.endpoint, call.key) for operation, call in pairs if call.final and call.outcome == "ok"}
        lacking = [node for node in nodes if any((node, key) not in finals for key in written)]
        if lacking:
            return f"final reads through {shortened(lacking)} are missing, so convergence is not known"
    if model.name in sessions.MODELS:
        return _untested_sessions(answered, after_reads=model.name == "monotonic-reads")
    return ""


def _may_write(call: Call, workload: type[Workload]) -> bool:
    return call.f == "txn" or call.f not in workload.reads


def _untested_sessions(answered: list[Call], *, after_reads: bool) -> str:
    """Why no session could break a guarantee about reads that follow its own reads, or else its own writes."""
    begun: set[Hashable] = set()
    for call in answered:
        is_read = call.f == "read"
        if is_read and (call.process, call.key) in begun:
            return ""
        if is_read == after_reads:
            begun.add((call.process, call.key))
    earlier = "read" if after_reads else "written"
    return f"no session read a key that it had {earlier} before; use fewer keys"


def _survey(
    pairs: Pairs,
    allowed: AllowedLosses | None,
    nodes: list[str],
    workload: type[Workload],
    promised: str,
    result: CheckResult,
) -> ModelResult:
    """Add to the result for the promised model what else the history shows."""
    ages = ages_s(workload.keeps_writes_as, _seen_through(allowed.afterwards if allowed else pairs, nodes, workload))
    bounded = f"{BOUNDED_STALENESS}({math.floor(max(ages, default=0)) + 1}s)"

    def holds(text: str) -> bool:
        if text == promised:
            return result.result == "ok"
        model = Model.parse(text)._replace(budget=_SURVEY_BUDGET)
        return _judge(pairs, allowed, nodes, workload, model).result == "ok"

    candidates = [bounded if model == BOUNDED_STALENESS else model for model in workload.models]
    return ModelResult(
        promised=promised,
        nodes=nodes,
        result=result.result,
        why=result.why,
        not_refuted=strongest([*candidates, promised], holds),
        stale_reads=sum(map(bool, ages)) if ages else None,
        staleness_s=max(ages, default=None),
    )


def _in_words(model: ModelResult) -> str:
    outcome = {"ok": "holds", "failed": f"does not hold: {model.why}"}.get(model.result, f"is undecided: {model.why}")
    facts = [f"strongest not refuted: {listed(model.not_refuted) or 'none'}"]
    if model.stale_reads and model.staleness_s:
        facts.insert(0, f"{counted(model.stale_reads, 'stale read')}, up to {latency(1000 * model.staleness_s)} old")
    return f"through {shortened(model.nodes)}, {model.promised} {outcome}; {'; '.join(facts)}"


CHECK = Check(
    check_run,
    title="Clients got the promised consistency",
    meaning="The model that the target file gives for a node explains what its clients read.",
    failure="clients did not get the promised consistency",
    proof="clients got the promised consistency",
    validates="operation",
)
