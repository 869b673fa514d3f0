"""Adapts the nodes of a target file to the game day's engine, which sets up, health-checks and tears down a system."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from blackstart._shared.background import in_background
from blackstart.errors import Deviation
from blackstart.nodes import NodeRef
from blackstart.system import Summary, System
from chaos.alerts.watches import watches_of
from chaos.engine.host_sampler import Unmarked
from chaos.engine.realtime import RealClock, Threads
from chaos.engine.stop import StopRequest
from chaos.engine.system import (
    About,
    Canaries,
    Injection,
    InstrumentedSystem,
    JudgingProcedure,
    Parts,
    Procedure,
    Targets,
)
from chaos.machines.docker import engine
from chaos.machines.docker.containers import Containers
from chaos.machines.errors import RuntimeFailed
from chaos.machines.orchestrated import Orchestrated
from chaos.machines.record import KIND, TargetRecord
from chaos.nemesis.leftovers import OwnerMarks, Snapshot, collect
from chaos.nemesis.nemesis import PreparedFault
from chaos.planning.prepare import Prepared
from chaos.systems.aftermath import PATIENCE, recovered, still_failing
from chaos.systems.alerts import servers_of
from chaos.systems.crowds import WithCrowds
from chaos.systems.earlier_runs import EarlierRuns
from chaos.systems.file import TargetFile
from chaos.systems.health import UNASKED, TargetHealth, probe_target
from chaos.systems.journeys import JourneyLoad
from chaos.systems.load import CustomLoad
from chaos.systems.locks import refuse_taken
from chaos.systems.locustfile import LocustLoad
from chaos.systems.logs import NodeLogs
from chaos.systems.moments import Moments
from chaos.systems.plug_in import call
from chaos.systems.promises import history_checks, promises_of
from chaos.systems.resolve import system_on
from chaos.systems.subject import ResolvedTargets
from chaos.systems.surges import Surges
from loadgen.clients.base import PASSWORD_VARIABLE
from loadgen.journey.verification import NotRestarted
from reports.judges.checkers.registry import checks
from reports.judges.words.rehearsals import SURGE
from reports.rundir import CheckResult, Leftovers, read_events, read_history

FIRST_ANSWERS_S = 3.0
HEALTHY_S = 30.0
OUTSIDE = "Load and probes came from the controller's machine, which no partition cuts off."
IN_ZONES = "Load and canaries ran in each zone. Probes came from the controller, which no partition cuts off."
ONE_MACHINE = "All containers ran on one machine: they shared its kernel, its clocks, its disk and its processor."


def _unmarked(targets: TargetFile, record: TargetRecord, *, on_copy: bool) -> Unmarked:
    """Where on this machine the nodes may have processes."""
    if on_copy:
        return "nowhere"  # each of its containers mounts a file with the id of the copy
    if record.engine:
        return "containers"
    return "pods" if targets.kubernetes else "anywhere"


def _is_over(fault: Injection) -> bool:
    return isinstance(fault, PreparedFault) and fault.is_over()


@dataclass(frozen=True)
class MovingNodes:
    """The nodes of a plan where an orchestrator has placed them now: a :class:`chaos.engine.system.Placement`."""

    machine: Orchestrated
    planned: Sequence[NodeRef]
    over_budget: Callable[[Collection[str]], str]

    def nodes(self) -> list[NodeRef]:
        locations = self.machine.locate()
        return [node._replace(az=locations[node.name].az, rack=locations[node.name].rack) for node in self.planned]


class ExternalSystem(InstrumentedSystem):
    """A system under test described by a target file. It is set up and torn down only if it has a system plug-in."""

    name = "external"

    def __init__(
        self, prepared: Prepared, stop: StopRequest, password: str | None = None, secrets: Collection[str] = ()
    ) -> None:
        """``password`` is for a shipped client, in place of that in the environment. ``secrets`` are removed from the
        nodes' logs, besides those that the machine knows."""
        assert isinstance(prepared.subject, ResolvedTargets)
        self.prepared, self.stop = prepared, stop
        self.targets, self.record = prepared.subject.targets, prepared.subject.record
        self._access = prepared.subject.access
        refuse_taken(self.record)
        seen = history_checks(self.targets, prepared.topology_path.resolve().parent)
        seen = seen | {"leftovers"} if self.record.engine else seen
        seen = seen | {"alarms"} if prepared.playbook.canaries.enabled else seen
        shared = [ONE_MACHINE, OUTSIDE] if self.record.engine else [OUTSIDE]
        shared = [IN_ZONES] if self.record.clients_in_zones else shared
        unmarked = _unmarked(self.targets, self.record, on_copy=prepared.on_copy)
        promises = promises_of(self.targets, prepared.plan.nodes)
        unseen, nodes_move = frozenset(checks()) - seen, self.targets.kubernetes is not None
        # A private copy's runner empties them, and has its own controls for that.
        caches = () if prepared.on_copy and prepared.subject.has_journeys else self.record.caches
        self.about = About(
            KIND, self.record.id, shared, unseen, unmarked, promises, nodes_move=nodes_move, caches=caches
        )
        self.clock = RealClock(stop)
        self.scheduler = Threads(self.clock, stop)
        self.restart_callers: Callable[[], None] | None = None
        """Set for a private copy, and where the user allows it. Raises :class:`NotRestarted`."""
        self.is_set_up = False
        """Set for a private copy on which the commands of the journeys' setup have been run."""
        self.may_repeat_work = True
        """Cleared for a private copy on which the faults strike nothing that has a part in a job."""
        self.rehearsals: dict[str, JudgingProcedure] = {}
        """Set for a private copy, by the kind of action."""
        self.earlier_runs: EarlierRuns | None = None
        """Set by a search whose next game day may meet this one's data."""
        self._password = password
        self._secrets = secrets
        self._plug_in: System | None = None
        self._health: TargetHealth | None = None
        self._load: CustomLoad | None = None
        self._closing = contextlib.ExitStack()
        self._witnessing = contextlib.ExitStack()
        self._policies: dict[str, str] = {}
        """The restart policy of each node's first container, as last seen."""
        self._before: tuple[Snapshot, list[str]] | None = None

    def set_up(self) -> None:
        self.machine = self._closing.enter_context(self._access.occupied(self.record, self.records.run.path.name))
        self._plug_in = system_on(self.machine, self.targets)
        if self._plug_in is not None:
            self._closing.callback(self._call, "tear_down", self.stop.hurry.is_set)
        logs = NodeLogs(self.machine, {*self._secrets, self._password or os.environ.get(PASSWORD_VARIABLE, "")})
        self._closing.callback(logs.store, self.records.run.nodes)
        if self.prepared.playbook.is_drill or self.rehearsals:
            self._closing.enter_context(in_background(logs.keep_collecting, "logs"))
        if isinstance(self.machine, Orchestrated):
            self._closing.enter_context(self._witnessing)
            self._witnessing.enter_context(self.machine.witnessed(self.records.emit, logs.redacted))
            if self.machine.may_restart_callers:
                self.restart_callers = partial(self._restart_named, self.machine)
        if self._plug_in is not None:
            self.records.emit("note", text=f"setting up {self._plug_in.name} on {', '.join(self.nodes)}")
            self._call("set_up", lambda: self.stop.requested)

    def _call(self, method: str, interrupted: Callable[[], bool]) -> Any:
        return self._plug_in and call(self._plug_in, method, self.prepared.playbook.safety.max_duration, interrupted)

    def health(self, node: str) -> str:
        """Why a node is unhealthy, or an empty string. Cached, so that a hung check cannot block the caller."""
        return UNASKED if self._health is None else self._health.trouble[node]

    def report(self) -> Mapping[str, Sequence[str]]:
        return self._call("report", lambda: self.stop.requested) or {}

    def summary(self) -> Summary:
        return self._call("summary", lambda: self.stop.requested) or Summary()

    def warm_up(self) -> Parts:
        machine, emit = self.machine, self.records.emit
        health = TargetHealth(machine, self.targets.roles, emit, self._plug_in)
        self._closing.callback(health.close)
        health.on_unobservable = partial(self.stop.request, "error")
        health.under_fault = partial(self._access.has_fault, self.record)
        health.start()
        self._await_health(health)
        self._health = health
        servers, pages = servers_of(self.targets, machine), self.targets.pages or ""
        alerts, practice = watches_of(self.prepared, self, self.stop, self._closing, servers, pages)
        lease_s = self.prepared.playbook.safety.lease
        faults = self._closing.enter_context(
            self._access.faults(self.record, machine, lease_s, health, lambda text: emit("note", text=text))
        )
        load = self._load = self._new_load()
        self._closing.callback(load.close)
        load.leaders = health.leaders
        load.earlier_runs = self.earlier_runs
        for rehearsal in self.rehearsals.values():
            rehearsal.join(self.records, self.stop)
            health.ending(self.nodes)
        plan = self.prepared.plan
        procedures: dict[str, Procedure] = dict(self.rehearsals)
        if self.prepared.playbook.is_drill:
            faults = WithCrowds(faults, load)
        else:
            procedures[SURGE] = Surges(plan, self.prepared.playbook.load.rate, load.statistics, emit)
        targets = Targets(plan.nodes, health, faults, procedures, watch_for=Moments(machine, health, load).watch_for)
        if isinstance(machine, Orchestrated):
            targets = targets._replace(
                placement=MovingNodes(machine, plan.nodes, machine.over_budget), is_over=_is_over
            )
        return Parts(
            targets,
            load,
            self._canaries(load),
            readings=[load] if isinstance(load, LocustLoad) else [],
            probe_target=partial(probe_target, machine),
            in_vain=load.in_vain,
            alerts=alerts,
            practice=practice,
            is_of_a_journey=load.is_of_a_journey,
            has_given_up=lambda: any(rehearsal.has_given_up for rehearsal in self.rehearsals.values()),
        )

    def host_sampled(self) -> contextlib.AbstractContextManager[None]:
        return self._access.host_sampled(self.records.run.host, self.clock.now, self.about)

    def _new_load(self) -> CustomLoad:
        own, launch = self.targets.load, self._access.launch
        if own is not None and own.locustfile:
            return LocustLoad(own, self.machine, self.prepared, self.records, self.clock, launch)
        if own is None or not own.journey:
            return CustomLoad(
                own, self.machine, self.prepared, self.records, self.about.promises, self._password, launch
            )
        restart = self._restart_unwatched if self.restart_callers else None
        load = JourneyLoad(own, self.machine, self.prepared, self.records, self.stop.check, restart, launch)
        load.is_set_up, load.may_repeat_work = self.is_set_up, self.may_repeat_work
        return load

    def _restart_unwatched(self) -> None:
        """The recovery is judged as it is now, since a restart mends much."""
        assert self._health is not None
        assert self.restart_callers is not None
        if self.stop.requested:
            raise NotRestarted("the run was stopped")
        self._health.close()
        self._witnessing.close()
        self.restart_callers()

    def _restart_named(self, machine: Orchestrated) -> None:
        try:
            machine.restart_callers(self.stop.check_hurry)
        except RuntimeFailed as error:
            raise NotRestarted(str(error)) from None

    def _await_health(self, health: TargetHealth) -> None:
        def well_within(limit_s: float, *, patient: bool) -> bool:
            well = health.wait_for(lambda view: not view.lacking, limit_s, lambda: self.stop.requested, patient=patient)
            self.stop.check()
            return well

        if well_within(FIRST_ANSWERS_S, patient=False):
            return
        limit_s = HEALTHY_S + health.delay_s
        self.records.emit("note", text=f"waiting up to {limit_s:g} s for health: {'; '.join(health.missing())}")
        if not well_within(HEALTHY_S, patient=True):
            raise Deviation(f"the system was not healthy to begin with: {'; '.join(health.missing())}")

    def _canaries(self, load: CustomLoad) -> Canaries | None:
        spec = self.prepared.playbook.canaries
        if not spec.enabled:
            return None
        canaries = load.canaries(spec, self.records.run)
        self._closing.callback(canaries.close)
        canaries.launch()
        canaries.await_ready()
        return canaries

    def tear_down(self) -> None:
        self._closing.close()

    def live_checks(self) -> list[CheckResult]:
        """Check results for whether the system recovered, and whether any operation of the load succeeded."""
        if self._health is None or self._load is None or self.stop.hurry.is_set():
            return []
        in_vain = self._load.in_vain()
        if not in_vain and not self.stop.requested:
            run = self.records.run
            in_vain = still_failing(read_events(run.events)[0], read_history(run.history)[0], self._health.damaged)
            if in_vain and not self._health.unhealthy():  # or more time would not help
                in_vain += f"; {PATIENCE}"
        return [
            *(check for rehearsal in self.rehearsals.values() for check in rehearsal.checks),
            recovered(self._health),
            *([CheckResult(name="load", result="unknown", why=in_vain)] if in_vain else []),
        ]

    def look_before(self) -> None:
        self._before = self._look() if self.record.engine else None

    def look_after(self) -> None:
        if self._before is not None:
            (before, errors), (after, more) = self._before, self._look()
            self.records.run.write_leftovers(Leftovers(before=before, after=after, errors=errors + more))

    def _look(self) -> tuple[Snapshot, list[str]]:
        snapshot, errors = collect(OwnerMarks(self.record.id))
        with engine.connect(self.record.engine) as api:
            containers = Containers(self.record, api)
            for name, node in dict(containers.nodes).items():
                # A fault cannot have left anything in a container that is gone, nor in its replacement.
                if not containers.is_gone(name) and containers.instance(name) == node.container:
                    self._policies[name] = f"{name}: {containers.restart_policy(name)}"
        snapshot["restart policies"] = list(self._policies.values())
        return snapshot, errors
