"""Tests whether a private copy recovers by itself from a surge of requests.

It is held at 60 % of its capacity, and gets three times its capacity for five seconds. Our load neither slows down nor
retries, so only the system's own retries and queues can keep it overloaded. A queue that drains slowly is no finding:
it gets four times as long as it should take. Two controls guard the result. A surge that has harmed no request has not
overloaded anything. And a system that fails under the same load for as long, without the surge, would have anyway.
"""

from __future__ import annotations

from typing import NamedTuple

from blackstart._shared.phrases import listed, span
from blackstart.errors import Deviation
from blackstart.excuses import Excused
from chaos.audit.judging import excuses
from chaos.audit.judging.analysis import ending_of
from chaos.audit.judging.ending import Ending, Symptom
from chaos.audit.judging.observation import Host, Observation
from chaos.audit.load.requesting import errors_at
from chaos.audit.model.layout import SurgePlan
from chaos.audit.planning.rehearsals import BEFORE_SURGE_S
from chaos.audit.planning.series import SURGE_CONTROL, SURGE_EXPERIMENT
from chaos.audit.playing.runner import Runner
from chaos.audit.rehearsals import capacity
from loadgen.urls import RATE_MAX, routes_of
from reports.judges.harm.baseline import between
from reports.rundir.clock import boot_s

HELD, PEAK, SURGE_S = 0.6, 3.0, 5.0
DRAIN_S = (PEAK - 1) * SURGE_S / (1 - HELD)
"""How long a plain queue takes to work the surge off."""
WAIT_S = 4 * DRAIN_S
UNLOADED_S = 120.0
POLL_S = 2.0


class Result(NamedTuple):
    """The result of a surge rehearsal. ``recovery_s`` is None if the private copy did not recover."""

    seen: Observation
    what: str
    """What was seen, as a sentence."""
    recovery_s: float | None
    excused: tuple[Excused, ...] = ()


def play(runner: Runner) -> Result:
    """Raises :class:`Deviation` if nothing can be said. The copy is dirty afterwards."""
    sandbox, layout = runner.sandbox, runner.layout
    measured = capacity.measure(sandbox, layout.traffic)
    plan, seen, ending = _overload(runner, measured)
    setting = _in_words(measured, plan)
    diagnosis = excuses.diagnose_surge(ending, seen.host, layout.reached())
    if diagnosis.has_recovered and (doubt := seen.services.doubt_about_workers):
        raise Deviation(f"after the surge, {doubt}")
    if diagnosis.has_recovered:
        recovery_s = ending.recovery_s()
        excused = [record for symptom, ruling in diagnosis.passing for record in ruling.record(symptom.clause)]
        return Result(seen, f"{setting} It recovered {span(recovery_s)} after the surge.", recovery_s, tuple(excused))
    after = f"{seen.waited_s:.0f} s after the surge"
    if diagnosis.open is not None and not diagnosis.counting:
        symptom, ruling = diagnosis.open
        advice = ruling.advice if ruling == excuses.BUSY_HOST else "that is neither a recovery nor an outage"
        raise Deviation(f"{after}, {symptom.clause}{symptom.detail}; {advice}")
    symptom = diagnosis.counting[0]
    without_load = _await_recovery_without_load(runner, symptom)
    _require_control(runner, measured, plan._replace(seconds=seen.ended_s - seen.injected_s))
    what = f"{after}, {symptom.clause}{symptom.detail}. {without_load}The same load without a surge holds."
    return Result(seen, f"{setting} {what}", None)


def _overload(runner: Runner, measured: capacity.Capacity) -> tuple[SurgePlan, Observation, Ending]:
    """Play surges, each twice as high as the last, until one does harm. Raises :class:`Deviation` if none does."""
    plan = SurgePlan(HELD * measured.rate, PEAK * measured.rate, SURGE_S)
    while True:
        runner.sandbox.say(_in_words(measured, plan))
        experiment = SURGE_EXPERIMENT._replace(surge=plan)
        seen = _observed(runner.play(experiment, WAIT_S, 2 * SURGE_S))
        ending = ending_of(experiment, runner.layout, seen)
        assert ending.baselines is not None
        if ending.symptoms() or ending.baselines.harmed(between(seen.requests, seen.injected_s, seen.healing_s)):
            return plan, seen, ending
        if plan.peak >= RATE_MAX:
            unharmed = f"even {plan.peak:.0f} requests a second made none slow or fail, so nothing was overloaded"
            raise Deviation(f"{unharmed}; give a --url that takes more work")
        plan = plan._replace(peak=min(RATE_MAX, 2 * plan.peak))


def _in_words(measured: capacity.Capacity, plan: SurgePlan) -> str:
    quotas = listed([f"{name} limited to {share:.0%} of a processor" for name, share in measured.quotas.items()])
    sustains = f"The copy sustains {measured.rate:.0f} requests a second{f', with {quotas}' if quotas else ''}."
    return f"{sustains} It got {plan.held:.0f} a second, and {plan.peak:.0f} for {plan.seconds:g} s."


def _observed(seen: Observation) -> Observation:
    if seen.trouble:
        raise Deviation(seen.trouble)
    return seen


def _await_recovery_without_load(runner: Runner, symptom: Symptom) -> str:
    """A sentence on whether failing routes then work again; empty if the symptom is that of a service."""
    sandbox, traffic, began_s = runner.sandbox, runner.layout.traffic, boot_s()
    failing = [url for route, url in routes_of(list(traffic.urls)).items() if route in symptom.affected]
    if not failing:
        return ""
    for _ in sandbox.attempts(UNLOADED_S, POLL_S):
        if not errors_at(sandbox, traffic, failing[:1]):
            return f"It recovers {span(boot_s() - began_s)} after the load is taken away. "
        sandbox.say("waiting for the copy to recover without the load")
    return f"It is still down after {span(UNLOADED_S)} without any load. "


def _require_control(runner: Runner, measured: capacity.Capacity, plan: SurgePlan) -> None:
    runner.sandbox.say(f"playing the control on a new copy: the same load for {span(plan.seconds)}, without a surge")
    runner.restart()
    capacity.limit(runner.sandbox, measured.quotas)
    experiment = SURGE_CONTROL._replace(surge=plan)
    control = _observed(runner.play(experiment, 0.0, plan.seconds))
    # It is judged as if a surge had come at the usual time.
    first_s = min((requests[0].sent_s for requests in control.requests.values()), default=0.0)
    control.injected_s = control.healing_s = first_s + BEFORE_SURGE_S
    symptoms = ending_of(experiment, runner.layout, control).symptoms()
    if excuses.diagnose(symptoms, Host(), ()).counting:
        raise Deviation(f"the copy does not sustain {plan.held:.0f} requests a second even without a surge")
