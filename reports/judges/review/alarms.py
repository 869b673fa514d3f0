"""Finds a run's early, late, missed and false alarms, by the playbook's expectations and by the canaries' probes."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from blackstart._shared.phrases import seconds, shortened
from reports.judges.canaries import alarm_named_in
from reports.rundir import Expectation, Verdict

_SAID = {
    "fired for no reason": "false",
    "fired early without": "false",
    "cleared for no reason": "early",
    "did not fire": "missed",
    "did not clear": "late",
}
"""Kind of mistake for each phrase in the findings of the ``alarms`` check."""


class Mistake(NamedTuple):
    """An alarm that was early, late, missed or false. ``found`` is the finding of the ``alarms`` check, if any."""

    alarm: str
    kind: str
    found: str = ""


class Reviewed(NamedTuple):
    """One alarm's row in the incident review: its mistakes, its result (ok, failed, unknown) and its times."""

    name: str
    words: list[str]
    result: str
    told: str


def mistakes(verdict: Verdict) -> Iterator[Mistake]:
    """Yield every early, late, missed or false alarm, from failed expectations and the ``alarms`` check."""
    for promise in verdict.expect:
        if kind := _broken(promise):
            yield Mistake(alarm_named_in(promise), kind)
    for found in (found for check in verdict.checks if check.name == "alarms" for found in check.findings):
        what = found.get("what", "")
        yield from (Mistake(str(found.get("alarm")), kind, what) for said, kind in _SAID.items() if said in what)


def _broken(promise: Expectation) -> str:
    """How an alarm failed its expectation, as :func:`reports.judges.canaries.grade` judged; empty if it did not."""
    if not promise.name.startswith("alarm ") or promise.result != "failed":
        return ""
    if promise.name.endswith(" stays quiet"):
        return "false"
    if promise.name.endswith(" clears"):
        return "late"
    return "missed" if promise.measured == "never" else "early" if promise.measured.endswith("before it") else "late"


def reviewed(verdict: Verdict) -> list[Reviewed]:
    """Every alarm that fired, should have, or that the playbook names; those that were wrong come first."""
    wrong = [*mistakes(verdict)]
    promised = [alarm_named_in(promise) for promise in verdict.expect if promise.name.startswith("alarm ")]
    names = dict.fromkeys([*(one.alarm for one in wrong), *(alarm.name for alarm in verdict.alarms), *promised])
    return [_reviewed(name, [one for one in wrong if one.alarm == name], verdict) for name in names]


def _reviewed(name: str, wrong: list[Mistake], verdict: Verdict) -> Reviewed:
    promises = [one for one in verdict.expect if one.name.startswith(f"alarm {name} ")]
    fired = shortened([seconds(alarm.fired_s) for alarm in verdict.alarms if alarm.name == name])
    told = [_told(promise) for promise in promises if promise.result != "skipped"]
    told += [one.found for one in wrong if one.found][:1]
    if fired and not promises:
        told.insert(0, f"Fired at {fired}; the playbook has no expectation for it.")
    if wrong:
        words, result = [*dict.fromkeys(one.kind for one in wrong)], "failed"
    elif not promises or any(promise.result != "ok" for promise in promises):
        words, result = ["not known" if promises else "unexpected"], "unknown"
    else:
        words, result = ["correctly quiet" if promises[0].name.endswith(" quiet") else "on time"], "ok"
    return Reviewed(name, words, result, " ".join(told))


def _told(promise: Expectation) -> str:
    verb = {"fires": "fire", "clears": "clear"}.get(promise.name.rpartition(" ")[2])
    wanted = f"{verb} {promise.expected}" if verb else "stay quiet"
    return f"Expected to {wanted}: {promise.why if promise.result == 'unknown' else promise.measured}."
