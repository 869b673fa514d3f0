"""Finds the checks of a playbook that can never work.

Those are stop conditions that can never fire, probes that can never fail or have data, and expectations that nothing
measures.

A game day with one of these would pass without having been tested, so it ends as ``invalid`` before it starts.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from blackstart._shared.documents.units import format_duration
from canaries.alarms.evaluation import rules_for
from canaries.model.operations import STEPS
from canaries.rules.feasibility import ProbeSchedule, never_firing
from chaos.actions import system_actions
from chaos.planning.plan import RunPlan, patience_of
from chaos.playbook.actions import lasts_until_new_leader, moment_of
from chaos.playbook.model import Expect, Playbook
from chaos.playbook.probes import outcomes
from loadgen.profiles import profile_named
from reports.judges.alerts.selector import is_of_canaries
from reports.judges.metrics import WITHOUT_RECOVERY
from reports.rundir.history import CHANGES


def unworkable(playbook: Playbook, plan: RunPlan, alarms: Sequence[str], *, checks_durability: bool) -> Iterator[str]:
    """Yield a message for each check of the playbook that can never work. ``alarms`` are those that it names."""
    duration_s = _longest_s(playbook, plan)
    yield from _stop_conditions(playbook, duration_s)
    yield from _alarms(playbook, plan, alarms, duration_s)
    faults = [action for action in plan.actions if action.kind != "human"]
    for probe in playbook.steady_state_hypothesis.probes:
        if probe.query and False not in outcomes(probe.query, probe.wants(), playbook.safety.max_duration):
            yield f"the probe '{probe.name}' can never fail: {probe.query} is always '{probe.wants()}'"
        if probe.mode == "during" and not faults:
            yield f"the probe '{probe.name}' can never have data: the method has no fault; use 'mode: continuous'"
    expect = playbook.expect
    for name in expect.recovery.model_dump(exclude_none=True):
        if all(fault.kind in WITHOUT_RECOVERY for fault in faults):
            yield f"nothing measures expect.recovery.{name}: no fault of the method has a recovery time; remove it"
    needs_open_loop = expect.recovery.writes is not None and not playbook.load.locustfile
    if needs_open_loop and CHANGES.isdisjoint(profile_named(playbook.load.profile).weights):
        yield f"nothing measures expect.recovery.writes: the load profile {playbook.load.profile} does not write"
    if needs_open_loop and playbook.load.rate == 0:
        yield "nothing measures expect.recovery.writes: it needs the open loop, and load.rate is 0"
    if expect.failover and not any(map(lasts_until_new_leader, playbook.method)):
        yield "nothing measures expect.failover: no fault has 'until: new-leader'"
    # A resolved playbook has every default written out, which is no request to measure it.
    is_resolved = expect.model_fields_set >= Expect.model_fields.keys() - {"response", "healing", "failover"}
    if "data" in expect.model_fields_set and not is_resolved and not checks_durability:
        yield (
            "nothing measures expect.data.lost: it needs 'verify.logical: all', one region and the open loop, and with "
            "a target file a client or a journey. The writes that a locustfile declares are checked without it"
        )


def _longest_s(playbook: Playbook, plan: RunPlan) -> float:
    """For how long the load and the canaries may run."""
    waits = any(promise.clears_within or not is_of_canaries(promise.name) for promise in playbook.expect.alarms)
    waits = waits or (bool(playbook.expect.alarms) and not playbook.canaries.enabled)
    waits = waits or any(map(moment_of, playbook.method))
    if waits or any(_is_open_ended(action.kind) or patience_of(action, playbook) for action in plan.actions):
        return playbook.safety.max_duration
    return plan.before_s + plan.method_s + plan.after_s


def _stop_conditions(playbook: Playbook, duration_s: float) -> Iterator[str]:
    limit_s = playbook.safety.max_duration
    for condition in playbook.safety.stop_conditions:
        begin = f"the stop condition '{condition.name}' can never fire"
        if condition.query and condition.when and True not in outcomes(condition.query, condition.when, limit_s):
            yield f"{begin}: {condition.query} is never '{condition.when}'"
        elif condition.for_ >= duration_s:
            yield f"{begin}: its 'for' must be shorter than the run ({format_duration(duration_s)})"


def _alarms(playbook: Playbook, plan: RunPlan, named: Sequence[str], duration_s: float) -> Iterator[str]:
    spec, zones = playbook.canaries, sorted({node.az for node in plan.nodes if node.az})
    for promise in playbook.expect.alarms:
        if promise.name in named and promise.within < spec.window:
            needs = f"it needs two bad windows of {format_duration(spec.window)}; shorten canaries.window"
            yield f"the alarm {promise.name} can never fire within {format_duration(promise.within)}: {needs}"
    schedule = ProbeSchedule(dict.fromkeys(zones, STEPS), spec.interval, spec.window, duration_s)
    yield from never_firing(
        [rule for rule in rules_for(zones, spec.threshold) if rule.name in named], schedule
    ).values()


def _is_open_ended(kind: str) -> bool:
    """Whether an action may take longer than planned."""
    if kind in system_actions():
        return system_actions()[kind].open_ended
    return kind in ("human", "drain")
