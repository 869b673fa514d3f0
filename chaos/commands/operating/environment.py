"""The environment of a run: a new cluster, a running cluster, or the system in a target file."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Annotated, NamedTuple

import typer

from blackstart.errors import InputError
from chaos.nemesis.availability import refuse_on_machines
from chaos.planning.prepare import Prepared, prepare
from chaos.planning.targets import node_refs
from cluster.gameday.commands.ownership import allow, existing
from cluster.gameday.planning.playable import (
    ONE_PROCESS,
    check_runtime,
    refuse_on_engines,
    refuse_unplayable,
    refuse_unprobeable,
)
from cluster.runtime import attach, choose, remote_kinds
from cluster.runtime.base import RemoteRuntime

TargetsOption = Annotated[
    Path | None,
    typer.Option(
        "--targets", metavar="FILE", help="Target your own system; see 'blackstart schema targets --example'."
    ),
]
ValuesOption = Annotated[
    list[str] | None,
    typer.Option("--set", metavar="NAME=VALUE", help="A value for ${NAME} in the playbook; repeatable."),
]
RunningOption = Annotated[
    str | None, typer.Option("--cluster", metavar="ID", help="Use this running cluster, which stays up.")
]


class Environment(NamedTuple):
    """Where a playbook runs; at most one of the first three fields is set."""

    runtime: str | None = None
    cluster: str | None = None
    targets: Path | None = None
    flags: Mapping[str, str] | None = None
    """For a remote runtime."""

    def check(self, **of_new_clusters: object) -> None:
        """Raise :class:`InputError` for flags that contradict each other."""
        check_runtime(self.runtime)
        flags = {"targets": self.targets, "cluster": self.cluster, "runtime": self.runtime, **of_new_clusters}
        flags.update(self.flags or {})
        given = [f"--{name}" for name, value in flags.items() if value]
        if (self.cluster or self.targets) and len(given) > 1:
            raise InputError(f"{given[0]} uses a running system, so {given[1]} cannot go with it")

    def prepare(self, playbook: str, seed: int | None, values: Sequence[str], *, shared: bool = False) -> Prepared:
        """Plan a playbook without changing anything; reject actions and probes that this environment cannot run."""
        if self.targets is not None:
            from chaos.systems.external.resolve import prepare_external

            return prepare_external(playbook, self.targets, seed=seed, values=values, shared=shared)
        runtime, running, nodes = self.runtime, None, []
        if self.cluster is not None:
            cluster = attach(existing(self.cluster).id)
            runtime, running, nodes = cluster.kind, cluster.topology, node_refs(cluster)
        prepared = prepare(playbook, seed=seed, values=values, shared=shared, running=running, nodes=nodes)
        self.refuse(prepared, runtime)
        return prepared

    def refuse(self, prepared: Prepared, runtime: str | None) -> None:
        """Raise :class:`InputError` for actions and probes that a runtime cannot run on this machine."""
        refuse_unplayable(prepared.plan.actions, runtime)
        if self.flags or runtime in remote_kinds():
            self._check_remote(prepared)
        elif prepared.topology.engines and runtime not in ONE_PROCESS:
            self._check_engines(prepared)
        elif runtime in ("docker", "local"):
            refuse_on_machines(prepared.plan.actions)
        refuse_unprobeable(prepared.playbook, runtime)

    def _check_remote(self, prepared: Prepared) -> None:
        if prepared.playbook.release or any(it.kind == "deploy" for it in prepared.plan.actions):
            raise InputError("other releases run only on the runtimes docker and local")
        refuse_on_machines(prepared.plan.actions, here=False)
        if self.cluster is None and isinstance(
            runtime := choose(self.runtime, prepared.topology, self.flags), RemoteRuntime
        ):
            typer.echo(" ".join(runtime.placement()), err=True)

    def _check_engines(self, prepared: Prepared) -> None:
        from cluster.runtime.swarm.runtime import free_overlay

        refuse_on_engines(prepared.playbook, prepared.plan.actions)
        refuse_on_machines(prepared.plan.actions, here=False)
        if self.cluster is None:
            choose(self.runtime, prepared.topology)
            free_overlay(prepared.topology)

    def allow(self, *, force: bool) -> None:
        """Check that the user may run a game day here. Raises :class:`InputError`."""
        if self.cluster is not None:
            allow(existing(self.cluster), force=force)
