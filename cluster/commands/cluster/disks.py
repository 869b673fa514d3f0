"""``blackstart cluster replace-disk``: the fault ``disk-lost``, ended at once, with its guard and its journal."""

from __future__ import annotations

import json
from typing import TYPE_CHECKING, Annotated

import typer

from blackstart._shared.command_line.options import AsJson
from blackstart._shared.command_line.terminal import results
from blackstart.errors import Deviation, InputError
from chaos.commands.progress import working
from cluster.commands import ownership

if TYPE_CHECKING:
    from cluster.runtime.base import Cluster

FAULT = "disk-lost"
LEASE = "60s"
"""If the command is killed, the node boots after this time all the same."""
OR_FORCE = "Nothing was done. Wait until the cluster has repaired itself, or use --force to accept the loss."


def replace_disk(
    node: Annotated[str, typer.Argument(metavar="NODE", help="A storage node, or one of the control plane.")],
    cluster: Annotated[str | None, typer.Argument(help="The cluster's id, which must be given.")] = None,
    option: Annotated[str | None, typer.Option("--cluster", help="Same as the argument.")] = None,
    force: Annotated[
        bool,
        typer.Option("--force", help="Even if a group loses its majority or last copy, or others own the cluster."),
    ] = False,
    as_json: AsJson = False,
) -> None:
    """Restart a node with a new, empty disk. All data on the old one is destroyed."""
    named = ownership.one_name(cluster, option)
    if named is None:
        raise InputError(f"which cluster? Name the one that {node} is in", hint="blackstart cluster list has them.")
    made = ownership.attach_to_change(named, force=force)
    with working(f"checking {node}, and replacing its disk"):
        replace(made, node, force=force)
    if as_json:
        print(json.dumps({"schema": 1, "cluster": made.id, "replaced": node}))
        return
    results().print(f"{node} of cluster {made.id} runs on a new, empty disk", markup=False, soft_wrap=True)
    results().print(f"[dim]lost replicas are being copied: blackstart cluster status {made.id}[/dim]", soft_wrap=True)


def replace(made: Cluster, node: str, *, force: bool) -> None:
    """Give a node a new disk, and boot it. Raises :class:`InputError` if nothing was done."""
    from chaos.faults.node.disk_lost import DiskLost
    from chaos.nemesis.lockout import refuse_if_locked
    from chaos.nemesis.one_fault import one_action_playbook, without_budget
    from chaos.planning.guard import BeyondBudget
    from cluster.gameday.ad_hoc import faults_of

    with_replicas = [name for name, it in made.nodes.items() if it.role in DiskLost.roles]
    if node not in with_replicas:
        hint = f"These have one: {', '.join(with_replicas)}."
        raise InputError(f"cluster {made.id} has no node '{node}' with a disk for replicas", hint=hint)
    refuse_if_locked()
    faults, select = faults_of(made), [f"node={node}"]
    playbook = one_action_playbook(FAULT, select, "all", LEASE, "", unsafe=force)
    try:
        effect = faults.inject(playbook, 1, {"action": FAULT, "select": select, "for": LEASE, "unsafe": force})
    except BeyondBudget as error:
        why = without_budget(error.message)
        raise InputError(f"the disk of {node} in cluster {made.id} is not replaced: {why}", hint=OR_FORCE) from None
    faults.revert(effect["id"])
    if effect["state"] != "confirmed":
        raise Deviation(f"{node} of cluster {made.id} may not have a new disk: {effect['detail']}")
