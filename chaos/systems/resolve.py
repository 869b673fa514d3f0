"""Plans a playbook against the nodes of a target file, and refuses what cannot be played before anything is touched."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache
from pathlib import Path

import msgspec

from blackstart._shared.documents.source import name_of
from blackstart._shared.documents.units import format_duration
from blackstart._shared.documents.variables import Variables, settings
from blackstart.errors import InputError
from blackstart.fault import Spec
from blackstart.machine import Machine
from blackstart.nodes import GroupView, select
from blackstart.plugins import choose, plug_ins
from blackstart.system import System
from chaos.actions import OF_THE_PLATFORM, Planned
from chaos.errors import FileProblems
from chaos.faults.registry import faults
from chaos.nemesis.availability import clash
from chaos.planning.guard import BeyondBudget, assess, enforce
from chaos.planning.monitor import beside_monitor
from chaos.planning.plan import RunPlan, to_guard
from chaos.planning.prepare import Prepared, alarms_of, check_alarms, planned
from chaos.playbook import Playbook, load
from chaos.playbook.actions import OneOfAction, moment_of
from chaos.playbook.model import parse_mode
from chaos.playbook.rehearsals import ON_A_COPY, refuse_overlapping_surges
from chaos.systems import file
from chaos.systems.access import REAL, Access
from chaos.systems.alerts import check_alerts, monitor_of
from chaos.systems.journeys import DEFAULT_LOAD, check_services, read_journeys
from chaos.systems.load import canary_zones, check_load
from chaos.systems.moments import why_unobservable
from chaos.systems.promises import as_written, promises_of
from chaos.systems.subject import ResolvedTargets, nodes_of
from loadgen.urls import RATE_MAX
from reports.judges.checkers.workloads.registry import DEFAULT
from reports.judges.customers import is_of_customers
from reports.judges.healing import ROLLOUT
from reports.judges.words.rehearsals import SURGE

FEWER = "Choose fewer targets, or say 'safety: {unsafe: true}' in the playbook."
OF_ANY_SYSTEM = {"alarms", "quiet", "response", "healing", "failover"}
"""The fields of ``expect`` that do not need Blackstart's own database."""
INSTEAD = {
    "restore": "For a Compose project, there is 'restore-backup'.",
    "deploy": "For a Compose project, there is 'upgrade'.",
}


@cache
def installed() -> Mapping[str, type[System]]:
    """The plug-ins of the entry point group ``blackstart.systems``."""
    return plug_ins("system", (System,))


def system_on(machine: Machine, targets: file.TargetFile) -> System | None:
    """An instance of the target file's system plug-in, if it names one."""
    if targets.system is None:
        return None
    system = choose("system", targets.system, installed())()
    system.machine = machine
    return system


def find(path: Path, variables: Variables, access: Access = REAL) -> ResolvedTargets:
    """Read a target file and look its nodes up."""
    targets = file.load(path, variables)
    record = msgspec.structs.replace(access.discover(targets, path), digest=targets.digest())
    return ResolvedTargets(path, targets, record, access)


def prepare_external(
    name: str,
    path: Path,
    *,
    seed: int | None = None,
    values: Sequence[str] = (),
    shared: bool = False,
    on_copy: bool = False,
    access: Access = REAL,
) -> Prepared:
    """Load a playbook and plan its run against the external system that a target file describes."""
    variables = Variables(os.environ, settings(values))
    playbook, playbook_path = load(name, variables)
    resolved = find(path, variables, access)
    if not shared:
        variables.refuse_unused(name_of(playbook_path))
    monitor = None if on_copy else monitor_of(resolved.targets, path)
    playbook = beside_monitor(playbook) if monitor else playbook
    if problems := list(unjudgeable(playbook, resolved.targets, has_monitor=monitor is not None)):
        raise FileProblems(name_of(playbook_path), problems)
    canaries = playbook.canaries.model_copy(update={"enabled": wants_canaries(playbook)})
    system = resolved.targets.system
    checkers = choose("system", system, installed()).checkers if system else ()
    verify = playbook.verify.model_copy(update={"checks": list(dict.fromkeys([*playbook.verify.checks, *checkers]))})
    playbook = playbook.model_copy(update={"canaries": canaries, "verify": verify, "topology": resolved.name})
    nodes = nodes_of(resolved.record)
    if resolved.targets.load is not None and resolved.has_journeys:
        check_services(read_journeys(resolved.targets.load, path.resolve().parent), nodes)
        unset = {name: value for name, value in DEFAULT_LOAD.items() if name not in playbook.load.model_fields_set}
        playbook = playbook.model_copy(update={"load": playbook.load.model_copy(update=unset)})
    prepared = planned(playbook, playbook_path, resolved, path, nodes, seed, variables)
    _refuse_impossible_rehearsals(prepared, resolved, on_copy=on_copy)
    _refuse_healing_by_the_undo(prepared)
    with access.inspected(resolved.record) as machine:
        groups = resolved.fault_space.groups
        refuse_impossible(prepared.plan, prepared.playbook, machine, groups, running=system is None, access=access)
        unwatchable = check_alerts(playbook, resolved.targets, machine, monitor)
        alarm_zones = canary_zones(machine)
    promises = promises_of(resolved.targets, nodes)
    if resolved.targets.load is not None:
        check_load(resolved.targets.load, path.resolve().parent, playbook.load, nodes, promises)
        if resolved.targets.load.client:
            alarm_zones = sorted({node.az for node in select(resolved.targets.load.select, nodes)})
        check_alarms(playbook, alarm_zones)
    shown = as_written(promises, resolved.targets)
    unworkable = prepared.unworkable + unwatchable
    return replace(prepared, promises=shown, on_copy=on_copy, unworkable=unworkable, monitor=monitor)


def _refuse_impossible_rehearsals(prepared: Prepared, resolved: ResolvedTargets, *, on_copy: bool) -> None:
    own = resolved.targets.load
    refuse_overlapping_surges(prepared.plan.actions)
    if prepared.playbook.drill_settings.distraction and not on_copy:
        raise InputError("drill.distraction changes a service's settings, and so needs a private copy (--compose)")
    for action in prepared.plan.actions:
        refusal = f"'{action.name}' is refused"
        if action.kind in ON_A_COPY and not on_copy:
            hint = "Play it on a private copy: add --compose with the project's file."
            raise InputError(f"{refusal}: {action.kind} destroys containers and data", hint=hint)
        if action.kind in ON_A_COPY and not (own and own.journey):
            raise InputError(f"{refusal}: only journeys can judge it", hint="Give the target file's load a 'journey'.")
        if action.kind != SURGE:
            continue
        if prepared.playbook.is_drill and (own is None or not own.urls or resolved.record.clients_in_zones):
            raise InputError(f"{refusal}: in a drill, it needs a load with 'urls' that runs on this machine")
        if own is None or own.locustfile:
            why = "it needs a load that does not wait for answers: a client, URLs or journeys"
            raise InputError(f"{refusal}: {why}")
        if own.client is None and prepared.playbook.load.rate + action.options["rate"] > RATE_MAX:
            raise InputError(f"{refusal}: with it, the load would exceed {RATE_MAX} requests a second")


def _refuse_healing_by_the_undo(prepared: Prepared) -> None:
    """A limit for Kubernetes must not be met, or missed, by what Blackstart itself does."""
    limits = prepared.playbook.expect.healing
    if limits is None:
        return
    longest_s = max(limits.out_of_service or 0.0, limits.replaced or 0.0)
    for action in prepared.plan.actions:
        fault = faults().get(action.kind)
        if fault is None or fault.replaces or action.kind == ROLLOUT:
            continue
        if fault.ends_process and limits.replaced:
            hint = "Use pause, pod-evict or pod-delete."
            raise InputError(f"expect.healing.replaced: '{action.name}' keeps its pods down itself", hint=hint)
        if action.end_s - action.start_s < longest_s:
            hint = f"Give it 'for: {format_duration(longest_s)}' or more: it ends as soon as Kubernetes has ended it."
            raise InputError(f"expect.healing: '{action.name}' would be undone before the limit", hint=hint)


def wants_canaries(playbook: Playbook) -> bool:
    """Whether to run canaries. They write to the user's system, so the playbook must mention them."""
    return playbook.canaries.enabled and bool(playbook.canaries.model_fields_set or alarms_of(playbook))


def _why_no_canaries(targets: file.TargetFile) -> str:
    if targets.load is None or targets.load.locustfile:
        return "they need a client, a journey or URLs: give the target file such a 'load'"
    read_only = any(role.read_only for role in targets.roles.values())
    if targets.load.client and (read_only or targets.workload != DEFAULT):
        return "they write a register through every node, which this target file rules out; use a probe"
    return ""


def unjudgeable(playbook: Playbook, targets: file.TargetFile, *, has_monitor: bool = False) -> Iterator[str]:
    """An error for each expectation that would pass untested, for lack of evidence."""
    verified = playbook.verify.model_dump(exclude={"logical", "scrub", "checks"}, exclude_defaults=True, by_alias=True)
    for name in sorted(verified):
        yield f"verify.{name}: only Blackstart's own database shows that"
    promised = playbook.expect.model_dump(exclude=OF_ANY_SYSTEM, exclude_defaults=True, by_alias=True)
    recovery = promised.pop("recovery", {})
    if recovery.pop("writes", None) is not None and not (targets.load and targets.load.client):
        yield "expect.recovery.writes: needs a client: give the target file 'load: {client: FILE.py:CLASS}'"
    if wants_canaries(playbook) and (why := _why_no_canaries(targets)):
        yield f"canaries: {why}"
    if playbook.canaries.shift:
        yield "canaries.shift: Blackstart moves traffic only in its own database"
    if playbook.canaries.customers or any(map(is_of_customers, alarms_of(playbook))):
        instead = "use a probe on availability, or watch its access log with 'blackstart canaries'"
        yield f"canaries.customers: only the load on Blackstart's own database raises alarms; {instead}"
    for name in [*promised, *(f"recovery.{name}" for name in recovery)]:
        yield f"expect.{name}: only Blackstart's own database shows that; use a probe instead"
    for number, action in enumerate(playbook.method):
        for fault in action.faults if isinstance(action, OneOfAction) else [action]:
            if (moment := moment_of(fault)) and (why := why_unobservable(moment, targets)):
                yield f"method[{number}].when: {why}"
    if playbook.expect.healing and not targets.kubernetes:
        yield "expect.healing: only Kubernetes shows that, and the target file names no pods"
    if playbook.is_drill and targets.load is None:
        yield "'until: mitigated' is measured by the load, and the target file has no 'load'"
    response = playbook.expect.response
    if response and response.alert is not None and not (targets.prometheus or has_monitor or wants_canaries(playbook)):
        yield "expect.response.alert: no alert is watched: give the target file 'prometheus: http://HOST:9090'"
    measured = [(it.name, it.query) for it in playbook.steady_state_hypothesis.probes]
    for name, query in measured + [(it.name, it.query) for it in playbook.safety.stop_conditions]:
        if query not in (None, "redundancy") and targets.load is None:
            yield f"'{name}': {query} is measured by the load, and the target file has no 'load'"


def refuse_impossible(
    plan: RunPlan,
    playbook: Playbook,
    machine: Machine,
    groups: Sequence[GroupView],
    *,
    running: bool = True,
    access: Access = REAL,
) -> None:
    """Check the plan against the blast radius, and that each fault is supported on all its possible targets.

    Unless the system is ``running``, only capabilities are checked; the game day checks the nodes after set-up.
    """
    check = access.fault_check(machine, running=running)
    by_name, safety = {node.name: node for node in plan.nodes}, playbook.safety
    for number, action in enumerate(plan.actions):
        if why := clash(action, plan.actions[:number]):
            raise InputError(f"'{action.name}' is refused: {why}")
    for action, total in to_guard(plan, playbook, plan.nodes):
        if action.kind not in ("human", *OF_THE_PLATFORM):
            if action.kind not in faults() or not faults()[action.kind].suits_external():
                why = f"{action.kind} is a request to Blackstart's own database"
                raise InputError(f"'{action.name}' is refused: {why}", hint=INSTEAD.get(action.kind))
            enforce(f"'{action.name}'", assess(total, groups, by_name), safety.budget, unsafe=safety.unsafe)
            targets = _possible_leaders(action, plan, playbook, groups) if action.late else action.targets
            down = set(total.down)
            if action.late and faults()[action.kind](action.options).harm() in ("down", "lost"):
                down.update([it for it in targets if it not in down][:1])
            if not safety.unsafe and (why := machine.over_budget(down)):
                raise BeyondBudget(f"'{action.name}' is refused: {why}", hint=FEWER)
            with machine.planning():
                check(action.kind, Spec(action.name, targets, action.options))


def _possible_leaders(
    action: Planned, plan: RunPlan, playbook: Playbook, groups: Sequence[GroupView]
) -> tuple[str, ...]:
    spec = playbook.targets[action.target_set]
    role = parse_mode(spec.mode)[1]
    if not any(group.group == role for group in groups):
        hint = f"Add a leader probe to the target file: roles: {{{role}: {{leader: ...}}}}"
        raise InputError(f"'{action.name}': there is no role '{role}' with a leader", hint=hint)
    return tuple(node.name for node in select(spec.select, plan.nodes) if node.role == role)
