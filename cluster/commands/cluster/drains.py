"""``blackstart cluster drain`` and ``undrain``: empty nodes before they are stopped, and fill them again."""

from __future__ import annotations

import json
import re
from typing import TYPE_CHECKING, Annotated

import typer

from blackstart._shared.command_line.options import AsJson, ClusterOption, ForceOption
from blackstart._shared.command_line.terminal import results
from blackstart._shared.phrases import counted, listed, span
from blackstart.errors import InputError
from blackstart.nodes import select
from chaos.commands.progress import working
from chaos.machines.claims import current_user
from cluster.commands import ownership
from cluster.commands.ownership import ClusterId
from cluster.runtime.base import Cluster
from cluster.runtime.shift import LEASE_S, read_shift, write_shift
from cluster.supervisor.address import balanced
from cluster.supervisor.process import shift_file_of
from reports.rundir.clock import boot_s

if TYPE_CHECKING:
    from cluster.gameday.faults.drain import DrainProgress

ToDrain = Annotated[str, typer.Argument(metavar="NODE|az=b", help="A node, or a selector as in playbooks.")]
TrafficOption = Annotated[
    bool, typer.Option("--traffic", help="Of a zone: only its share of the region's address and its leaders, for 10m.")
]


def drain(
    what: ToDrain,
    cluster: ClusterId = None,
    option: ClusterOption = None,
    traffic: TrafficOption = False,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Move leaders and replicas off nodes so that they can be stopped. Exit code 1 if the drain is incomplete."""
    from cluster.gameday.faults.drain import draining_of
    from cluster.gameday.machines.cluster import ClusterMachine

    made = ownership.attach_to_change(ownership.one_name(cluster, option), force=force)
    if traffic:
        shift_by_hand(made, what, is_left=True, as_json=as_json)
        return
    nodes = nodes_meant(made, what)
    with draining_of(ClusterMachine(made), nodes) as draining, working("asking the control plane") as status:

        def tell(now: DrainProgress) -> None:
            left = f"{counted(now.count('leads'), 'leader')} and {counted(now.count('leaving'), 'replica')}"
            copied = f", {now.copied_bytes >> 20:,} MiB copied" if now.copied_bytes else ""
            status.update(f"{left} still to leave {what}{copied} (Ctrl-C: they go on leaving)")

        said = draining.drain(nodes, tell)
        now = draining.ask(of=nodes)
    if as_json:
        facts = {"drained": now.nodes, "needed_by": now.needed_by, "can_stop": now.can_stop}
        print(json.dumps({"schema": 1, "cluster": made.id, **facts}))
    else:
        show(made.id, what, nodes, said, now)
    if not now.can_stop:
        raise typer.Exit(1)


def show(cluster: str, what: str, nodes: list[str], said: str, now: DrainProgress) -> None:
    """Print the result of a drain, and whether the nodes can be stopped now."""
    out = results()
    out.print(f"{', '.join(nodes)}: {said}", markup=False, soft_wrap=True)
    if now.can_stop:
        out.print("can be stopped now: every group has a quorum without them", soft_wrap=True)
    else:
        needed = now.needed_by or sorted({group for node in now.nodes.values() for group in node["leads"]})
        why = f"needed by {', '.join(needed)}" if needed else "replicas are still on their way"
        out.print(f"not to be stopped yet: {why}", markup=False, soft_wrap=True)
    out.print(f"[dim]after the maintenance: blackstart cluster undrain {what} {cluster}[/dim]", soft_wrap=True)


def undrain(
    what: ToDrain,
    cluster: ClusterId = None,
    option: ClusterOption = None,
    traffic: TrafficOption = False,
    force: ForceOption = False,
    as_json: AsJson = False,
) -> None:
    """Return drained nodes to service. Leaders and replicas move back automatically."""
    from cluster.gameday.faults.drain import draining_of
    from cluster.gameday.machines.cluster import ClusterMachine

    made = ownership.attach_to_change(ownership.one_name(cluster, option), force=force)
    if traffic:
        shift_by_hand(made, what, is_left=False, as_json=as_json)
        return
    nodes = nodes_meant(made, what)
    with draining_of(ClusterMachine(made), nodes) as draining:
        draining.ask(nodes=nodes, undo=True)
    if as_json:
        print(json.dumps({"schema": 1, "cluster": made.id, "undrained": nodes}))
    else:
        results().print(f"{', '.join(nodes)}: undrained; leaders and replicas return automatically", soft_wrap=True)


def nodes_meant(made: Cluster, what: str) -> list[str]:
    """The nodes that match a name or selector and can hold replicas. Raises :class:`InputError`."""
    from chaos.faults.fields import SELECT_PATTERN, as_selectors
    from chaos.planning.targets import known
    from cluster.gameday.faults.drain import HOLD_REPLICAS
    from cluster.gameday.planning.prepare import node_refs

    nodes = [node for node in node_refs(made) if node.name in made.nodes]
    selector = as_selectors(what if "=" in what else f"node={what}")[0]
    found = select([selector], nodes) if re.fullmatch(SELECT_PATTERN, selector) else []
    if not found:
        hint = f"There are zones {known(nodes, 'az')}, racks {known(nodes, 'rack')}, and nodes {known(nodes, 'name')}."
        raise InputError(f"'{what}' matches no node of cluster {made.id}", hint=hint)
    holding = [node.name for node in found if node.role in HOLD_REPLICAS]
    if not holding:
        names = ", ".join(node.name for node in found)
        raise InputError(f"{names}: no leader or replica is ever there", hint="Such a node can be stopped at any time.")
    return holding


def shift_by_hand(made: Cluster, what: str, *, is_left: bool, as_json: bool) -> None:
    """Leave the zone that ``what`` names, or use it again. Raises :class:`InputError`."""
    from cluster.gameday.shift.decision import by_hand

    zones, zone = made.topology.zones_by_region[made.region], what.removeprefix("az=")
    if zone not in zones:
        raise InputError(
            f"--traffic takes a zone, not '{what}'", hint=f"There are {listed([f'az={az}' for az in zones])}."
        )
    if balanced(made.id) is None:
        hint = "'blackstart cluster up' starts one; on the runtime embedded, with --observe."
        raise InputError(f"cluster {made.id} has no balancer that could leave a zone", hint=hint)
    file, now_s = shift_file_of(made.id), boot_s()
    if (left := read_shift(file).left_zone(now_s)) not in ("", zone):
        hint = f"At most one zone is left at a time: blackstart cluster undrain az={left} --traffic"
        raise InputError(f"the region has left zone {left}", hint=hint)
    write_shift(file, by_hand(zone, current_user(), now_s, is_left=is_left))
    if as_json:
        print(json.dumps({"schema": 1, "cluster": made.id, "left": zone if is_left else None, "for_s": LEASE_S}))
    elif is_left:
        results().print(f"traffic and leaders leave zone {zone} for {span(LEASE_S)}, unless another zone fails")
    else:
        results().print(f"zone {zone} is used again, and no alarm moves traffic for {span(LEASE_S)}")
