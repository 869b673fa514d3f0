"""Runs a workload's checker on each key of a history, and keeps the smallest example of each anomaly."""

from __future__ import annotations

from collections.abc import Hashable, Sequence

from msgspec.structs import replace

from blackstart._shared.phrases import counted, listed
from blackstart.history import BOUNDED_STALENESS, Anomaly, Call, GaveUp, Model, Undecided
from blackstart.workload import Workload
from reports.judges.checkers.evidence import History, conclude
from reports.judges.checkers.workloads.counter import OUT_OF_BOUNDS
from reports.judges.checkers.workloads.recognition import recognise
from reports.judges.checkers.workloads.registry import calling
from reports.judges.histories.calls import Recording
from reports.judges.violations import tally
from reports.rundir import CheckResult, Finding, Problem

Example = tuple[Anomaly, list[Call]]
_BUDGET_MIN = 4_000
NEED_EVERY_KEY = ("eventual", "at-least-once", "exactly-once")
"""Models that promise that something happens, which a key without reads cannot show."""
KEYS_GIVEN_UP = "keys-given-up"
"""In a result's ``counts``: the keys on which a search gave up."""


def recognise_and_judge(
    recording: Recording, model: Model, named: str | None = None, damage: Sequence[Problem] = ()
) -> tuple[str | None, CheckResult]:
    """Return the workload of a history, None if it is empty, and its result. Raises :class:`InputError`."""
    workload = recognise(recording.calls, model, named)
    name = workload.name if recording.calls else named
    return name, judge(recording, workload, model, damage)


def judge(recording: Recording, workload: type[Workload], model: Model, damage: Sequence[Problem] = ()) -> CheckResult:
    """Check a history against a model. There is one finding for each kind of anomaly."""
    if model.name == BOUNDED_STALENESS and not recording.timed:
        return CheckResult(name=model.name, result="unknown", why="give every operation a :time, in whole nanoseconds")
    by_key: dict[Hashable, list[Call]] = {}
    for call in recording.calls:
        by_key.setdefault(call.key, []).append(call)
    examples: dict[str, list[Example]] = {}
    examined, doubt = 0, _too_short(recording.calls, model)
    given_up = 0
    for key, calls in by_key.items():
        try:
            if not any(map(workload.can_refute, calls)):
                if model.name in NEED_EVERY_KEY and any(call.outcome == "ok" for call in calls):
                    raise Undecided("what was written is never read; end the history with a final read or a drain")
                continue
            examined += len(calls)
            for anomaly in _anomalies(workload, calls, model):
                involved = [calls[number] for number in sorted(set(anomaly.involved))]
                examples.setdefault(anomaly.kind, []).append((anomaly, involved))
        except Undecided as why:
            given_up += isinstance(why, GaveUp)
            doubt = doubt or (str(why) if key is None else f"key {key}: {why}")
            model = model._replace(budget=max(_BUDGET_MIN, model.budget // 8))  # or many hard keys would take hours
    findings = [_finding(*min(examples[kind], key=_size), len(examples[kind])) for kind in sorted(examples)]
    result = conclude(
        model.name,
        History((), damage),
        examined,
        findings,
        unsure=doubt,
        fine=f"the model explains {counted(examined, 'operation')}",
        bad=lambda _: f"found {listed([_named(finding) for finding in findings])}",
    )
    if given_up:
        result = replace(result, counts={KEYS_GIVEN_UP: given_up})
    if not recording.timed:
        return result
    # An anomaly is complete with the last of its calls.
    last_calls = [calls[-1] for of_kind in examples.values() for _, calls in of_kind if calls]
    return replace(result, found_at=tally(call.invoked_ns / 1e9 for call in last_calls))


def _named(finding: Finding) -> str:
    """An anomaly by its name; with its example, if the literature does not know the name."""
    name: str = finding["anomaly"]
    return f"{name} ({finding['what']})" if name == OUT_OF_BOUNDS else name


def _anomalies(workload: type[Workload], calls: Sequence[Call], model: Model) -> list[Anomaly]:
    with calling(workload, "check"):
        found = workload.check(calls, model)
        if not isinstance(found, list) or not all(isinstance(anomaly, Anomaly) for anomaly in found):
            raise TypeError(f"it returned {found!r:.60}, not a list of blackstart.Anomaly")
    return found


def _too_short(calls: Sequence[Call], model: Model) -> str:
    if model.name == BOUNDED_STALENESS and calls and calls[-1].invoked_ns - calls[0].invoked_ns < model.staleness_ns:
        return "the history is shorter than the bound, so no read can be too stale (:time is in nanoseconds)"
    return ""


def _size(example: Example) -> tuple[int, int]:
    _, calls = example
    return len(calls), sum(len(call.value) for call in calls if call.f == "txn")


def _finding(anomaly: Anomaly, calls: list[Call], count: int) -> Finding:
    fields = ("index", "line", "process", "outcome", "f", "key", "value")
    indexes = {number: call.index for number, call in zip(sorted(set(anomaly.involved)), calls, strict=True)}
    ring = [indexes[number] for number in anomaly.involved]
    return {
        "anomaly": anomaly.kind,
        "count": count,
        "what": anomaly.what,
        "explanation": list(anomaly.explanation),
        "cycle": [[ring[n], kind, ring[(n + 1) % len(ring)]] for n, kind in enumerate(anomaly.edges)],
        "operations": [{field: getattr(call, field) for field in fields} for call in calls],
    }
