"""Reads what a target file promises to each node's clients, and chooses the checks that hold the system to it."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from msgspec.structs import replace

from blackstart.errors import InputError
from blackstart.history import EVENTUAL
from blackstart.nodes import NodeRef, select
from chaos.systems.file import ONLY_DURABILITY, TargetFile, TargetRole
from chaos.systems.locustfile import declares_writes
from reports.judges.checkers.workloads.queue import AT_MOST_ONCE
from reports.judges.checkers.workloads.registry import workload_named
from reports.judges.checkers.workloads.strength import STRICT
from reports.rundir.records import Promises


def promises_of(targets: TargetFile, nodes: Sequence[NodeRef]) -> Promises | None:
    """The promises by node; None if the file leaves everything at its default. Raises :class:`InputError`."""
    if targets.load is None or not targets.makes_promises:
        return None
    roles = {node.name: targets.roles.get(node.role, TargetRole()) for node in select(targets.load.select, nodes)}
    for name, role in targets.roles.items():
        if role.consistency and not any(node.role == name and node.name in roles for node in nodes):
            raise InputError(f"roles.{name}.consistency: no client connects to it", hint="Add it to load.select.")
    if roles and all(role.read_only for role in roles.values()):
        raise InputError("load.select: all its nodes are read-only", hint="Add one that takes writes.")
    models = _models(targets, nodes)
    return Promises(
        workload=targets.workload,
        consistency=models,
        read_only=[node for node, role in roles.items() if role.read_only],
        lagging=[node for node, role in roles.items() if role.read_only or models[node] not in STRICT],
        loss_window_s=targets.durability or 0.0,
    )


def as_written(promises: Promises | None, targets: TargetFile) -> Promises | None:
    """For people: without the model that stands in for ``consistency: none``."""
    if promises is None or targets.consistency != ONLY_DURABILITY:
        return promises
    return replace(promises, consistency=dict.fromkeys(promises.consistency, "only durability"))


def refuse_before_start(targets: TargetFile) -> None:
    """Raise :class:`InputError` for a promise that the nodes named in a file can never keep, before any has started."""
    roles = {name: node.role or name for name, node in targets.nodes.items()}
    # A label may give the others another role.
    named = [NodeRef(name, role, "", "") for name, role in roles.items() if role in targets.roles]
    if targets.load is not None and targets.makes_promises:
        _models(targets, named)


def _models(targets: TargetFile, nodes: Sequence[NodeRef]) -> dict[str, str]:
    """The consistency model of each node that clients connect to. Raises :class:`InputError`."""
    assert targets.load is not None
    default = targets.consistency or next(iter(workload_named(targets.workload).models))
    if default == ONLY_DURABILITY:
        default = EVENTUAL  # so that only the final reads must show every write; no check judges the model itself
    models = {}
    for node in select(targets.load.select, nodes):
        models[node.name] = targets.roles.get(node.role, TargetRole()).consistency or default
    converging = [node for node, model in models.items() if model == EVENTUAL]
    if targets.load.follow_leader == "all" and len(converging) > 1 and targets.consistency != ONLY_DURABILITY:
        hint = f"Use 'follow-leader: writes'. Or, to check only durability, 'consistency: {ONLY_DURABILITY}'."
        raise InputError(f"with 'follow-leader: all' no follower is read, so '{EVENTUAL}' can never pass", hint=hint)
    return models


def history_checks(targets: TargetFile, beside: Path) -> set[str]:
    """The checks that judge the history of the load, whose files are ``beside`` the target file."""
    if targets.load and (targets.load.journey or declares_writes(targets.load, beside)):
        return {"journey"}
    if not (targets.load and targets.load.client):
        return set()
    if not targets.makes_promises:
        return {"durability", "linearizability", "transactions"}
    if targets.consistency == ONLY_DURABILITY:
        return {"durability"}
    may_lose = targets.consistency == AT_MOST_ONCE and targets.durability is None
    if may_lose or workload_named(targets.workload).keeps_writes_as is None:
        return {"consistency"}
    return {"consistency", "durability"}
