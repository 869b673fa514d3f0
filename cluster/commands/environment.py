"""A cluster as the environment of game days: a running one, or new ones on a runtime.

Each runtime's code is imported when a game day needs it, so that planning starts quickly.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

import typer

from blackstart._shared.command_line.terminal import console
from blackstart.errors import InputError
from chaos.commands.progress import working
from chaos.engine.environment import Environment
from chaos.machines.agent.host import is_root
from chaos.machines.claims import RUN
from chaos.machines.docker import engine
from chaos.machines.weight.parents import can_weigh_processes
from chaos.nemesis.availability import refuse_on_host, refuse_on_machines
from chaos.planning.monitor import SystemMonitor, monitor_of_cluster
from chaos.planning.prepare import Prepared
from cluster.commands.ownership import allow, attach, existing
from cluster.gameday.planning.playable import (
    ONE_PROCESS,
    check_runtime,
    refuse_absent_tables,
    refuse_elsewhere,
    refuse_on_engines,
    refuse_unplayable,
    refuse_unprobeable,
    refuse_unsaturable,
    refuse_without_load,
)
from cluster.gameday.planning.prepare import node_refs, prepare, topology_of
from cluster.runtime import choose, remote_kinds, remove, why_embedded
from cluster.runtime.base import RemoteRuntime

if TYPE_CHECKING:
    from chaos.engine.game import GameDay, Listener
    from chaos.engine.stop import StopRequest
    from chaos.engine.system import RunOptions


@dataclass(frozen=True)
class ClusterEnvironment(Environment):
    """At most one of ``runtime`` and ``cluster`` is set. With neither, the first usable runtime is taken."""

    runtime: str | None = None
    cluster: str | None = None
    flags: Mapping[str, str] = field(default_factory=dict)
    """For a remote runtime."""

    def __post_init__(self) -> None:
        check_runtime(self.runtime)

    @property
    def starts_afresh(self) -> bool:
        return self.cluster is None

    def prepare(self, playbook: str, seed: int | None, values: Sequence[str], *, shared: bool = False) -> Prepared:
        runtime, running, nodes = self.runtime, None, []
        if self.cluster is not None:
            cluster = attach(self.cluster)
            runtime, running, nodes = cluster.kind, cluster.topology, node_refs(cluster)
        prepared = prepare(
            playbook,
            seed=seed,
            values=values,
            shared=shared,
            running=running,
            nodes=nodes,
            monitor=self.monitor(values),
        )
        self.refuse(prepared, runtime)
        return prepared

    def monitor(self, values: Sequence[str]) -> SystemMonitor | None:
        return None if self.cluster is None else monitor_of_cluster(attach(self.cluster).state_dir)

    def refuse(self, prepared: Prepared, runtime: str | None) -> None:
        """Raise :class:`InputError` for actions and probes that a runtime cannot run on this machine."""
        refuse_unplayable(prepared.plan.actions, runtime)
        if self.flags or runtime in remote_kinds():
            self._check_remote(prepared)
        elif topology_of(prepared).engines and runtime not in ONE_PROCESS:
            self._check_engines(prepared)
        elif runtime in ("docker", "local"):
            refuse_on_machines(prepared.plan.actions)
        refuse_unprobeable(prepared.playbook, runtime)
        refuse_unsaturable(prepared.playbook, runtime)
        refuse_without_load(prepared.playbook, runtime)
        refuse_absent_tables(prepared.playbook, prepared.plan.actions, runtime)

    def _check_remote(self, prepared: Prepared) -> None:
        if prepared.playbook.release or any(action.kind == "deploy" for action in prepared.plan.actions):
            raise InputError("other releases run only on the runtimes docker and local")
        refuse_elsewhere(prepared.plan.actions)
        refuse_on_machines(prepared.plan.actions, here=False)
        if self.cluster is not None:
            return
        runtime = choose(self.runtime, topology_of(prepared), self.flags)
        if isinstance(runtime, RemoteRuntime):
            typer.echo(" ".join(runtime.placement()), err=True)

    def _check_engines(self, prepared: Prepared) -> None:
        from cluster.runtime.swarm.runtime import free_overlay

        refuse_on_engines(prepared.playbook, prepared.plan.actions)
        refuse_elsewhere(prepared.plan.actions)
        refuse_on_machines(prepared.plan.actions, here=False)
        if self.cluster is None:
            choose(self.runtime, topology_of(prepared))
            free_overlay(topology_of(prepared))

    def examine(self, prepared: Prepared) -> list[str]:
        if self.runtime == "docker":
            _try_in_helper(prepared)
        if self.runtime or self.cluster or self.flags or topology_of(prepared).engines:
            return []
        # That the default runtime would refuse is no error: the playbook may be meant for another.
        runtime = choose().kind
        try:
            self.refuse(prepared, runtime)
            if runtime == "docker":
                _try_in_helper(prepared)
        except InputError as refusal:
            return [f"'blackstart run' would choose the runtime {runtime}, and refuse: {refusal}"]
        return []

    def confirm(self, *, force: bool) -> None:
        if self.cluster is not None:
            allow(existing(self.cluster), force=force)

    def weighs(self, prepared: Prepared, *, is_asked: bool) -> bool:
        if self.cluster is not None:
            return is_asked
        # Nodes elsewhere could get no weight, and the load would starve those that share this machine.
        if self.flags or topology_of(prepared).engines:
            return False
        runtime = self.runtime or choose().kind
        return runtime == "docker" or (runtime == "local" and can_weigh_processes())

    def game_day(
        self,
        prepared: Prepared,
        options: RunOptions,
        stop: StopRequest,
        listener: Listener,
        progress: Callable[[str, int, int], None],
    ) -> GameDay:
        from chaos.engine.game import GameDay

        options = replace(options, runtime=self.runtime, cluster=self.cluster, flags=self.flags)
        if self.cluster is not None:
            from cluster.gameday.running import RunningCluster

            running = RunningCluster(prepared, options, stop, progress, attach(self.cluster))
            return GameDay(prepared, options, stop, listener, running)
        if self.runtime == "simulated":
            from cluster.gameday.simulated.day import SimulatedDay

            return SimulatedDay(prepared, options, stop, listener)
        on_engines = bool(topology_of(prepared).engines)
        if self.runtime == "embedded" or (self.runtime is None and not on_engines and only_embedded()):
            from cluster.gameday.simulated.day import SimulatedDay
            from cluster.gameday.simulated.embedded import EmbeddedSystem

            refuse_unplayable(prepared.plan.actions, "embedded")
            return SimulatedDay(prepared, options, stop, listener, EmbeddedSystem)
        from cluster.gameday.deployed import ClusterSystem

        refuse_on_machines(prepared.plan.actions, here=not (on_engines or self.flags))
        return GameDay(prepared, options, stop, listener, ClusterSystem(prepared, options, stop, progress))

    def check_suite(self, plans: Sequence[Prepared]) -> None:
        for prepared in filter(self._deploys_once, plans):
            if topology_of(prepared).regions:
                raise InputError(
                    f"{prepared.name} has several regions, and needs a cluster of its own", hint="Use run."
                )
            if topology_of(prepared) != topology_of(plans[0]):
                raise InputError(
                    f"{plans[0].name} and {prepared.name} have different topologies, and a suite has one deployment",
                    hint="Run them separately, or start a cluster for all and name it with --cluster.",
                )

    @contextmanager
    def shared(self, first: Prepared, name: str) -> Iterator[Environment]:
        from cluster.commands.cluster.up import wait_serving

        if not self._deploys_once(first):
            yield self
            return
        topology = topology_of(first)
        with working(f"starting {topology.name}"):
            cluster = choose(self.runtime, topology).up(topology, labels={RUN: name})
        try:
            wait_serving(cluster)
            yield ClusterEnvironment(cluster=cluster.id)
        finally:
            remove(cluster.id)

    def _deploys_once(self, prepared: Prepared) -> bool:
        """Whether a suite deploys a shared cluster. In-process ones are cheap, so each playbook gets its own."""
        if self.cluster is not None:
            return False
        runtime = self.runtime or choose(None, topology_of(prepared)).kind
        return runtime not in ONE_PROCESS


def _try_in_helper(prepared: Prepared) -> None:
    """Root has tried the faults' mechanisms already. Other users have them in the helper container."""
    if not (is_root() or topology_of(prepared).engines or engine.missing()):
        from chaos.machines.docker.machine import temporary_helper

        refuse_on_host(prepared.plan.actions, temporary_helper)


def only_embedded() -> bool:
    """Whether only the embedded runtime works here; if so, prints why."""
    if choose().kind != "embedded":
        return False
    note = f"note: all nodes share one process (embedded). The other runtimes would need more. {why_embedded()}"
    console().print(note, markup=False, soft_wrap=True)
    return True
