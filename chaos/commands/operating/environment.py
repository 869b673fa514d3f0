"""Chooses from a command's options where it plays: on a new cluster, a running one, or the system in a target file."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Annotated

import typer

from blackstart.errors import InputError
from chaos.commands.deployer import GIVE_TARGETS, deployer
from chaos.engine.environment import Environment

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


def environment_of(
    runtime: str | None,
    cluster: str | None,
    targets: Path | None,
    flags: Mapping[str, str] | None = None,
    **of_new_clusters: object,
) -> Environment:
    """The environment that a command's options name. ``flags`` are for a remote runtime. Raises :class:`InputError`."""
    refuse_contradictions(cluster, targets, runtime=runtime, **of_new_clusters, **flags or {})
    if targets is None:
        return deployer(GIVE_TARGETS).environment(runtime, cluster, flags or {})
    from chaos.systems.environment import TargetFileEnvironment

    return TargetFileEnvironment(targets)


def refuse_contradictions(cluster: str | None, targets: Path | None, **of_new_clusters: object) -> None:
    """Raise :class:`InputError` if one option names a running system, and another does too or describes a new one."""
    options = {"targets": targets, "cluster": cluster, **of_new_clusters}
    given = [f"--{name}" for name, value in options.items() if value]
    if (cluster or targets) and len(given) > 1:
        raise InputError(f"{given[0]} uses a running system, so {given[1]} cannot go with it")
