"""``blackstart plan``: what a playbook would do, touching nothing."""

from __future__ import annotations

import json
from typing import Annotated

import typer

from blackstart.errors import Deviation, InputError
from chaos.commands import remote
from chaos.commands.operating.environment import Environment, RunningOption, TargetsOption, ValuesOption
from chaos.commands.show import show_plan
from chaos.commands.terminal import console
from chaos.machines.agent.host import is_root
from chaos.machines.docker import engine
from chaos.nemesis.availability import refuse_on_host
from chaos.planning.prepare import Prepared
from cluster.runtime import choose

app = typer.Typer(add_completion=False)


@app.command()
def plan(
    playbook: Annotated[str, typer.Argument(help="A playbook file, or the name of one that comes with Blackstart.")],
    runtime: Annotated[
        str | None, typer.Option(help="Validate for this runtime: docker, local, kubernetes, embedded or simulated.")
    ] = None,
    cluster: RunningOption = None,
    targets: TargetsOption = None,
    seed: Annotated[int | None, typer.Option(min=0, help="Override the playbook's seed.")] = None,
    values: ValuesOption = None,
    as_json: Annotated[bool, typer.Option("--json", help="Print plan.json on stdout.")] = False,
    context: remote.Context = None,
    namespace: remote.Namespace = None,
    image: remote.Image = None,
    storage_class: remote.StorageClass = None,
) -> None:
    """Resolve a playbook: targets, times, what each fault does and how it is undone. Nothing is touched."""
    environment = Environment(runtime, cluster, targets, remote.flags_of(context, namespace, image, storage_class))
    environment.check()
    prepared = environment.prepare(playbook, seed, values or ())
    if runtime == "docker":
        _try_in_helper(prepared)
    if as_json:
        print(json.dumps(prepared.plan.to_json(), indent=2))
    else:
        show_plan(prepared)
    if not any(environment):
        _warn_unless_playable(prepared)
    if prepared.unworkable:
        raise Deviation(f"this game day would be invalid: {prepared.unworkable[0]}")


def _try_in_helper(prepared: Prepared) -> None:
    """Root has tried the faults' mechanisms already. Other users have them in the helper container."""
    if not (is_root() or prepared.topology.engines or engine.missing()):
        from chaos.machines.docker.machine import temporary_helper

        refuse_on_host(prepared.plan.actions, temporary_helper)


def _warn_unless_playable(prepared: Prepared) -> None:
    """Check the runtime that ``run`` would choose. It is no error, since the playbook may be meant for another."""
    if prepared.topology.engines:
        return
    runtime = choose().kind
    try:
        Environment().refuse(prepared, runtime)
        if runtime == "docker":
            _try_in_helper(prepared)
    except InputError as refusal:
        warning = f"warning: 'blackstart run' would choose the runtime {runtime}, and refuse: {refusal}"
        console().print(warning, markup=False, soft_wrap=True)
