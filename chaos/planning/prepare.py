"""Prepares a run without changing anything: the seed, the plan, and what is wrong with them."""

from __future__ import annotations

import math
import secrets
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from blackstart._shared.documents.source import read_text
from blackstart._shared.documents.units import format_duration
from blackstart._shared.documents.variables import Variables
from blackstart._shared.masking.known import KNOWN
from blackstart.errors import InputError
from blackstart.nodes import NOTHING, NodeRef
from blackstart.plugins import choose
from chaos.actions import Planned
from chaos.planning.guard import assess, enforce, over_budget
from chaos.planning.monitor import SystemMonitor
from chaos.planning.plan import RunPlan, at_once, disturbance, make_plan, patience_of, to_guard
from chaos.planning.series import unroll
from chaos.planning.subject import Subject
from chaos.planning.unworkable import unworkable
from chaos.playbook import Playbook
from chaos.playbook.actions import OneOfAction, held_until, lasts_until_mitigated
from chaos.playbook.load import PLAYBOOKS
from reports.judges.alerts.selector import is_of_canaries
from reports.judges.checkers.plug_ins import installed
from reports.judges.customers import OF_A_TABLE, OF_ALL_TABLES, is_of_customers
from reports.rundir.records import Promises

RUNBOOK_CHARACTERS_MAX = 100_000
CANARY_ALARMS = (
    "the canaries' alarms are cfa-availability and one for each zone, cfa-zone-a, "
    "and among several regions one for each, cfa-region-NAME; "
    "the load's are cfa-source-load and one for each table, cfa-source-load-TABLE"
)


@dataclass(frozen=True, slots=True)
class Prepared:
    """A validated playbook with its system under test, seed and plan, ready to run."""

    playbook: Playbook
    path: Path
    subject: Subject
    topology_path: Path
    """The topology or target file."""
    seed: int
    drawn: bool
    """Whether the seed was chosen at random."""
    plan: RunPlan
    warnings: tuple[str, ...]
    variables: Mapping[str, str]
    """The values substituted into the playbook and topology."""
    unworkable: tuple[str, ...] = ()
    """Reasons why the run could never be valid. If any, it does not start."""
    promises: Promises | None = None
    """What the target file promises, to be shown."""
    limits_s: tuple[float, ...] = ()
    """The ``for`` of each fault of a drill, drawn or not."""
    runbook: str = ""
    """The text of a drill's runbook."""
    on_copy: bool = False
    """Whether the system is a private copy of the user's."""
    copy_options: Sequence[str] = ()
    """Those with which ``blackstart run`` makes such a copy."""
    monitor: SystemMonitor | None = None

    @property
    def has_shipped_topology(self) -> bool:
        return self.topology_path.resolve().parent == PLAYBOOKS / "topologies"

    @property
    def limit_in_words(self) -> str:
        """The time of a drill's players. That of the drawn fault alone could tell which one it is."""
        shortest, longest = min(self.limits_s), max(self.limits_s)
        if shortest < longest:
            return f"{format_duration(shortest)} to {format_duration(longest)}"
        return format_duration(longest)

    @property
    def name(self) -> str:
        """The playbook's name, as run directories and verdicts call it."""
        return self.path.stem


def planned(
    playbook: Playbook,
    path: Path,
    subject: Subject,
    subject_path: Path,
    nodes: list[NodeRef],
    seed: int | None,
    variables: Variables,
) -> Prepared:
    """Choose the seed and build the playbook's plan, with its warnings and problems."""
    KNOWN.keep_readable(name for node in nodes for name in (node.name, node.role, node.az, node.rack))
    for name in playbook.verify.checks:
        choose("checker plug-in", name, installed())
    given = seed if seed is not None else playbook.seed
    chosen = secrets.randbits(31) if given is None else given
    _check_undrawn(playbook, nodes, chosen)
    playbook, runbook = _with_runbook(playbook, path)
    limits_s = _limits_of(playbook)
    playbook = unroll(playbook, nodes, chosen, subject.fault_space)
    plan = make_plan(playbook, nodes, chosen)
    warnings = tuple(static_warnings(plan, playbook, nodes))
    has_history = subject.has_history and playbook.load.rate > 0
    checks_durability = has_history and playbook.verify.logical == "all"
    problems = tuple(unworkable(playbook, plan, alarms_of(playbook), checks_durability=checks_durability))
    return Prepared(
        playbook, path, subject, subject_path, chosen, given is None, plan, warnings, variables.used, problems,
        limits_s=limits_s, runbook=runbook,
    )  # fmt: skip


def _with_runbook(playbook: Playbook, path: Path) -> tuple[Playbook, str]:
    """The playbook with its runbook's full path, which holds in a run's directory too; and that runbook's text."""
    if playbook.drill is None or playbook.drill.runbook is None:
        return playbook, ""
    file = path.resolve().parent / playbook.drill.runbook
    text = read_text(file)
    if len(text) > RUNBOOK_CHARACTERS_MAX:
        raise InputError(f"drill.runbook: {file} is longer than {RUNBOOK_CHARACTERS_MAX:,} characters")
    drill = playbook.drill.model_copy(update={"runbook": str(file)})
    return playbook.model_copy(update={"drill": drill}), text


def _limits_of(playbook: Playbook) -> tuple[float, ...]:
    if not playbook.is_drill:
        return ()
    return tuple(getattr(action, "for_", 0.0) for action in filter(lasts_until_mitigated, playbook.possible_actions))


def _check_undrawn(playbook: Playbook, nodes: list[NodeRef], seed: int) -> None:
    """Plan each fault of a ``one-of`` by itself, so that a mistake does not wait for the seed that draws it."""
    for action in playbook.method:
        for fault in action.faults if isinstance(action, OneOfAction) else ():
            alone = playbook.model_copy(update={"method": [fault]})
            static_warnings(make_plan(alone, nodes, seed), alone, nodes)


def alarms_of(playbook: Playbook) -> list[str]:
    """Every alarm of its own canaries that the playbook names."""
    return [name for name in _named_in(playbook) if playbook.canaries.enabled and is_of_canaries(name)]


def alerts_of(playbook: Playbook) -> list[str]:
    """Every alert of the user's Prometheus, and every alarm of the system's monitor, that the playbook names."""
    return [name for name in _named_in(playbook) if name not in alarms_of(playbook)]


def practised_by(playbook: Playbook) -> list[str]:
    """The alarms that its faults are meant, or allowed, to fire."""
    awaited = filter(None, map(held_until, playbook.possible_actions))
    expected = (promise.name for promise in playbook.expect.alarms)
    return list(dict.fromkeys([*expected, *playbook.safety.allowed_alarms, *awaited]))


def refuse_alerts(playbook: Playbook) -> None:
    """Reject references to alerts, for a system with neither a Prometheus nor a monitor."""
    for name in alerts_of(playbook):
        if is_of_canaries(name):
            hint = "Enable them, or play it on a system that a monitor watches."
            raise InputError(f"only canaries raise the alarm {name}, and they are not enabled", hint=hint)
        hint = "For one of your own, give a target file 'monitor: DIRECTORY' or 'prometheus: http://HOST:9090'."
        raise InputError(f"'{name}' is not an alarm: {CANARY_ALARMS}", hint=hint)


def _named_in(playbook: Playbook) -> list[str]:
    named = [*(promise.name for promise in playbook.expect.alarms), *playbook.expect.quiet]
    named += [condition.alarm for condition in playbook.safety.stop_conditions if condition.alarm]
    named += [probe.alarm for probe in playbook.steady_state_hypothesis.probes if probe.alarm]
    named += filter(None, map(held_until, playbook.possible_actions))
    return named


def check_alarms(playbook: Playbook, zones: Sequence[str], regions: Sequence[str] = ()) -> None:
    """Reject references to the alarms of zones and regions without canaries, and to those the load cannot raise."""
    for name in alarms_of(playbook):
        if is_of_customers(name):
            _check_alarm_of_customers(name, playbook)
        if name.startswith("cfa-region-") and name.removeprefix("cfa-region-") not in regions:
            hint = f"The regions are {', '.join(regions)}." if regions else "With one region, it is cfa-availability."
            raise InputError(f"the playbook expects something of the alarm {name}, which no canary raises", hint=hint)
        zone = name.removeprefix("cfa-zone-")
        if zone != name and zone not in zones:
            raise InputError(
                f"the playbook expects something of the alarm {name}, but there is no zone {zone}",
                hint=f"The canaries' zones are {', '.join(zones)}.",
            )


def _check_alarm_of_customers(name: str, playbook: Playbook) -> None:
    expects = f"the playbook expects something of the alarm {name}"
    if not playbook.canaries.customers:
        raise InputError(f"{expects}, but the load raises no alarms", hint="Add 'canaries: {customers: true}'.")
    if playbook.load.locustfile:  # only its requests say which tables it has
        return
    tables, table = playbook.load.tables, name.removeprefix(OF_A_TABLE)
    if name == OF_ALL_TABLES and len(tables) == 1:
        hint = f"It is for errors at several tables. Name {OF_A_TABLE}{next(iter(tables))}."
        raise InputError(f"{expects}, but the load has only one table", hint=hint)
    if name != OF_ALL_TABLES and table not in tables:
        hint = f"The load's tables are {', '.join(tables)}."
        raise InputError(f"{expects}, but there is no table {table}", hint=hint)


def static_warnings(plan: RunPlan, playbook: Playbook, nodes: list[NodeRef]) -> list[str]:
    """Check the limit on disrupted zones, and say which actions wait or go beyond it. Groups are checked at run time.

    Raises :class:`blackstart.errors.InputError` when the plan is beyond the playbook's budget of zones.
    """
    by_name = {node.name: node for node in nodes}
    budget, unsafe = playbook.safety.budget, playbook.safety.unsafe
    warnings = []
    with_others = {action.number: total for action, total in at_once(plan, playbook, nodes)}
    for action, total in to_guard(plan, playbook, nodes):
        if total == NOTHING:
            continue
        reasons = enforce(f"'{action.name}'", assess(total, [], by_name), budget, unsafe=unsafe)
        warnings += [f"'{action.name}' is beyond the budget, overridden by safety.unsafe: {r}" for r in reasons]
        may_wait = not (reasons or unsafe or action.optional) and patience_of(action, playbook)
        if may_wait and over_budget(assess(with_others[action.number], [], by_name), budget):
            warnings += waiting(action, plan, playbook, nodes)
    return warnings


def waiting(action: Planned, plan: RunPlan, playbook: Playbook, nodes: list[NodeRef]) -> list[str]:
    """Say whether an action that is beyond the blast radius at its start will be delayed or skipped.

    Raises :class:`blackstart.errors.InputError` if the wait would time out and abort the run.
    """
    by_name = {node.name: node for node in nodes}
    own = disturbance(action, playbook, nodes, plan.seed)
    others = [other for other in plan.actions if other is not action]

    def room(moment: float) -> bool:
        total = own
        for other in others:
            if other.start_s <= moment < other.end_s:
                total = total.and_also(disturbance(other, playbook, nodes, plan.seed))
        return not over_budget(assess(total, [], by_name), playbook.safety.budget)

    patience = patience_of(action, playbook)
    ends = sorted(other.end_s for other in others if other.end_s > action.start_s)
    free = next((moment for moment in ends if room(moment)), math.inf)
    begin = f"'{action.name}' would be beyond the budget at {format_duration(action.start_s)}"
    if free <= action.start_s + patience:
        return [f"{begin}: it waits until about {format_duration(free)}"]
    if action.kind == "power-off":
        return [f"{begin}, and for longer than its patience of {format_duration(patience)}: it is left out"]
    raise InputError(
        f"{begin}, and for longer than its patience of {format_duration(patience)}: the run would be aborted",
        hint="Give it more patience, or another time.",
    )
