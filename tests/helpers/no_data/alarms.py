"""What alarm rules, second sources, error budgets and alarm expectations say without data."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Any, get_args
from unittest.mock import patch

from canaries.alarms.availability import Window
from canaries.alarms.conditions import ConditionRule
from canaries.alarms.evaluation import BurnRate, Composite, RefusalRule, Rule, SlowRule
from canaries.alarms.findings import Found
from canaries.history.series import Series
from canaries.model.config import Endpoint
from canaries.model.counts import Counts, Source, Span, UnreadableSource
from canaries.monitor.overview import Overview
from canaries.places.counts import FromPlaces
from canaries.places.journal import Journal
from canaries.rules.budget import SERIES, budgets
from canaries.rules.objective import Objective
from canaries.sources.settings import KINDS, SecondSource
from chaos.playbook.model import AlarmPromise, Expect
from chaos.playbook.probes import AlarmName
from cluster.monitoring.ailments import Ailments, rules_of
from reports.judges.alerts import expectations as alert_expectations
from reports.judges.canaries import alarm_records, grade
from reports.rundir import FaultRecord
from tests.helpers.alarms.evidence import FAULT_S, HEAL_S, canary_evidence
from tests.helpers.alarms.rig import ONE, CanaryRig, canary_rig

LOW = Rule("low", None, 0.9, missing="good")
RULES: dict[type[Rule], list[Rule]] = {
    Rule: [LOW],
    BurnRate: [BurnRate("burn", None, 0.9, windows=1, of=1, long_s=20.0, short_s=10.0)],
    Composite: [LOW, Composite("any", None, 0.0, windows=1, of=1, members=("low",))],
    RefusalRule: [RefusalRule("refused", "a", 0.9)],
    SlowRule: [LOW, SlowRule("slow", "a", 0.9, limit_ms=100.0)],  # it leaves outages to the alarm beside it
}
SOURCES: dict[str, Any] = {
    "prometheus": "http://127.0.0.1:1",
    "histories": ".",
    "access_log": "access.log",
    "routers": ["http://127.0.0.1:1"],
}
EXPECTED: dict[str, Callable[[str], dict[str, Any]]] = {
    "within": lambda name: {"alarms": [{"name": name, "within": 30.0}]},
    "clears_within": lambda name: {"alarms": [{"name": name, "clears_within": 30.0}]},
    "quiet": lambda name: {"quiet": [name]},
}
METHODS = ("RatioTimeslices", "Timeslices", "Occurrences")


def registered() -> set[str]:
    """Kinds of rules and of sources, budgeting methods, and the fields of a playbook that expect alarms."""
    rules = [kind for kind in (Rule, *Rule.__subclasses__()) if kind.__module__.startswith("canaries.")]
    expected = AlarmPromise.model_fields.keys() - {"name"}
    expected |= {name for name, field in Expect.model_fields.items() if field.annotation == list[AlarmName]}
    return {
        *(f"alarm rule {kind.__name__}" for kind in rules),
        *(f"source {name}" for name in KINDS),
        *(f"error budget {name}" for name in get_args(Objective.model_fields["budgeting_method"].annotation)),
        *(f"alarm expectation {name}" for name in expected),
    }


def _word(rig: CanaryRig) -> str:
    return "alarm" if any(state == "fired" for _, state in rig.pages()) else "quiet"


def _rule(kind: type[Rule], situation: str, directory: Path) -> str:
    with canary_rig(directory, rules=RULES[kind]) as rig:
        if situation == "crash":
            with patch.object(rig.watch.board.alarms[len(RULES[kind]) - 1], "_see", side_effect=ValueError):
                rig.play(10, 200)
        elif situation == "late":
            rig.play(20, 200, late_s=10.0)
        elif situation == "unanswered":
            rig.play(20, 0)
        else:
            rig.play(10 if situation == "truncated" else 0, 200)
            rig.play(20, None)
        return _word(rig)


def _condition(_: object, situation: str, directory: Path) -> str:
    """Only a canary's word switches it. One that has nothing to say of its data must raise another alarm."""
    writing = Endpoint("a", "http://u", steps=(("write", "PUT /"), ("read", "GET /")), conditions=("data-lost",))
    with canary_rig(directory, endpoints=[writing]) as rig:
        assert any(isinstance(alarm.rule, ConditionRule) for alarm in rig.watch.board.conditions.alarms)
        rig.play(10 if situation == "truncated" else 0, 200)
        rig.play(40, 0 if situation == "unanswered" else None)
        return _word(rig)


def _finding(_: object, situation: str, directory: Path) -> str:
    """A node does not answer. In ``truncated`` the polls then leave it out, which must not clear its alarm."""
    ailments, polled = Ailments(), {"gac-a": None}

    def find(now_s: float) -> Found:
        return ailments.of_nodes({"gac-a": ("gac", "")}, polled, now_s)

    with canary_rig(directory, findings=rules_of(["gac"]), find=find) as rig:
        rig.play(20, 200)
        if situation == "truncated":
            polled.clear()
        rig.play(20, 200)
        return "quiet" if any(state == "cleared" for _, state in rig.pages()) else _word(rig)


def _source(name: str, situation: str, directory: Path) -> str:
    class Reader(Source):
        def count(self, span: Span) -> Counts:
            if situation in ("truncated", "crash"):
                raise UnreadableSource("is cut short") if situation == "truncated" else ValueError()
            return Counts()

    source = SecondSource.model_validate({"name": "second", name.replace("_", "-"): SOURCES[name], "alarms": True})
    with (
        closing(Overview(directory, ONE, "t", [source], open_source=lambda *_: Reader())) as overview,
        canary_rig(directory, overview=overview) as rig,
    ):
        if situation == "unanswered":
            rig.host.hanging.add("source second")
        rig.play(35, 200)
        return _word(rig)


def _from_places(_: object, situation: str, directory: Path) -> str:
    """No place sends counts; in ``truncated``, the journal cannot be read."""
    source = SecondSource.model_validate({"name": "second", "from-places": True, "alarms": True})
    with closing(Journal(directory)) as journal:
        if situation == "truncated":
            journal.close()
            journal.path.write_bytes(journal.path.read_bytes()[:200])
        reader = FromPlaces(journal, source.name, "")
        with (
            closing(Overview(directory, ONE, "t", [source], open_source=lambda *_: reader)) as overview,
            canary_rig(directory, overview=overview) as rig,
        ):
            rig.play(35, 200)
            return _word(rig)


def _budget(method: str, situation: str, directory: Path) -> str:
    """``late``: the newest window is hours old, so there is no burn rate, which ``alarms budgets --check`` refuses."""
    slices = {"timeSliceTarget": 0.9} if method == "Timeslices" else {}
    objective = Objective.model_validate({"name": "o", "target": 0.99, "budgetingMethod": method, **slices})
    window = Window(0.0, 300.0)
    if situation != "empty":
        window.put(("here", "a", "get"), 10, 10)
    with closing(Series(directory / SERIES)) as series:
        series.add(window, time.time() - (7200 if situation == "late" else 0))
    if situation == "truncated":
        (directory / SERIES).write_bytes((directory / SERIES).read_bytes()[:200])
    found = budgets(directory, objectives=[objective])
    return "ok" if any(budget.left is not None and budget.burn_rate is not None for budget in found) else "unknown"


def _expectation(field: str, situation: str, directory: Path) -> str:
    """Of zone a, whose alarm stays off; in ``unanswered``, of an alarm that does not exist."""
    silent = {"empty": lambda second: True, "late": lambda second: second < 30, "truncated": lambda second: second > 8}
    probes, events = canary_evidence(silent.get(situation, lambda second: False), 6 if situation == "limit" else 45)
    if situation == "crash":
        with patch.object(Rule, "measure", side_effect=ValueError):
            probes, events = canary_evidence()
    faults = [FaultRecord(name="f", kind="power-off", injected_s=FAULT_S, healed_s=HEAL_S)]
    promised = EXPECTED[field]("a" if situation == "unanswered" else "cfa-zone-a")
    graded = grade(promised, alarm_records(events), faults, probes, "completed", events)
    graded += alert_expectations.grade(promised, None, faults, "completed")
    return graded[-1].result


def _cases(case: Callable[[Any, str, Path], str], subject: object, situations: str) -> dict[str, Callable[[Path], str]]:
    return {situation: partial(case, subject, situation) for situation in situations.split()}


CASES: dict[str, dict[str, Callable[[Path], str]]] = {
    **{
        # A request without an answer is no refusal: the alarms on availability are for that.
        f"alarm rule {kind.__name__}": _cases(
            _rule, kind, "empty late truncated crash" + (" unanswered" if kind is not RefusalRule else "")
        )
        for kind in RULES
    },
    "alarm rule ConditionRule": _cases(_condition, None, "empty truncated unanswered"),
    "alarm rule FindingRule": _cases(_finding, None, "truncated unanswered"),
    "alarm rule ServiceRule": _cases(_source, "access_log", "truncated unanswered crash"),
    **{
        f"source {name}": _cases(_source, name, "empty truncated unanswered crash")
        for name in ("prometheus", "histories")
    },
    "source from_places": _cases(_from_places, None, "empty truncated"),
    # These can tell an idle service from a mistake, and show "no traffic".
    **{f"source {name}": _cases(_source, name, "truncated unanswered crash") for name in ("access_log", "routers")},
    **{f"error budget {method}": _cases(_budget, method, "empty late truncated") for method in METHODS},
    **{
        f"alarm expectation {field}": _cases(_expectation, field, "empty late truncated unanswered limit crash")
        for field in EXPECTED
    },
}
