"""Prepares a run on a cluster without changing anything: resolves the playbook, topology, seed and plan."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

from blackstart._shared.documents.source import name_of
from blackstart._shared.documents.variables import Variables, settings
from blackstart.errors import InputError
from blackstart.nodes import CLIENT, NodeRef
from chaos.actions import Planned
from chaos.alerts.standing import check_against
from chaos.faults.fields import TABLE
from chaos.planning.monitor import SystemMonitor, beside_monitor
from chaos.planning.prepare import Prepared, check_alarms, planned
from chaos.playbook import Playbook, load
from chaos.playbook.actions import FaultAction, moment_of
from chaos.playbook.rehearsals import ON_A_COPY
from cluster import serving
from cluster import topology as topologies
from cluster.core.api_faults import KINDS
from cluster.core.placement import REPLICAS
from cluster.gameday.actions.surge import KIND as SURGE
from cluster.gameday.locustfile import source as locustfiles
from cluster.gameday.planning.selectors import misplaced
from cluster.gameday.planning.subject import Database
from cluster.runtime.base import Cluster
from cluster.topology import Topology
from loadgen.dynamodb.translate import API
from loadgen.profiles import profile_named

OF_ONE_REGION = ("drain", "grow", "deploy", "restore")
"""Actions that speak to one control plane."""


def prepare(
    name: str,
    *,
    seed: int | None = None,
    values: Sequence[str] = (),
    shared: bool = False,
    running: Topology | None = None,
    nodes: Sequence[NodeRef] = (),
    monitor: SystemMonitor | None = None,
) -> Prepared:
    """Read, validate and plan a playbook. ``values`` (``NAME=VALUE``) set its variables and override the environment.
    Invalid input raises an error with exit code 2.

    ``shared``: the values also apply to other playbooks. ``running`` and ``nodes``: the topology and current nodes of a
    running cluster, used instead of the playbook's topology. ``monitor`` watches it.
    """

    variables = Variables(os.environ, settings(values))
    playbook, path = load(name, variables, None if running else misplaced)
    topology_path = Path(running.name) if running else topologies.find(playbook.topology, path.parent)
    topology = running or topologies.load(topology_path, variables=variables)
    if not shared:
        variables.refuse_unused(name_of(path))
    serving.refuse([*serving.lacking(topology), *fragile(topology)], name_of(topology_path))
    if topology_path.parent == topologies.DIRECTORY:
        playbook = playbook.model_copy(update={"topology": topology_path.stem})
    playbook = _with_locustfile_found(playbook, path.parent)
    playbook = beside_monitor(playbook) if monitor else playbook
    check_alarms(playbook, sorted(topology.azs), list(topology.zones_by_region) if topology.regions else ())
    check_against(playbook, monitor)
    check_regions(playbook, topology)
    _refuse_what_needs_a_target_file(playbook)
    nodes = [*nodes] or topology_nodes(topology)
    prepared = planned(playbook, path, Database(topology), topology_path, nodes, seed, variables)
    warnings = list(prepared.warnings)
    for action in prepared.plan.actions:
        warnings += unmet(action, prepared.playbook)
    return replace(prepared, warnings=tuple(warnings), monitor=monitor)


def _refuse_what_needs_a_target_file(playbook: Playbook) -> None:
    if any(map(moment_of, playbook.possible_actions)):
        raise InputError("'when' is for the system in a target file", hint="Give the action a time with 'at'.")
    if playbook.expect.healing:
        raise InputError("expect.healing is for your own pods", hint="Name them in a target file, with --targets.")
    if rehearsals := [action.action for action in playbook.method if action.action in ON_A_COPY]:
        hint = "Add --targets and --compose. Blackstart's own database has 'restore' and 'deploy'."
        raise InputError(f"'{rehearsals[0]}' is for a private copy of a Compose project", hint=hint)
    if playbook.is_drill and any(action.action == SURGE for action in playbook.method):
        raise InputError("a surge that lasts until it is mitigated is for the system in a target file")


def _with_locustfile_found(playbook: Playbook, beside: Path) -> Playbook:
    """Name the locustfile so that the resolved playbook finds it from anywhere."""
    if playbook.load.locustfile is None:
        return playbook
    if playbook.load.rate == 0 and any(action.action == SURGE for action in playbook.possible_actions):
        raise InputError("a surge is the open loop's, and load.rate is 0", hint="Give the load a rate.")
    path = locustfiles.find(playbook.load.locustfile, beside)
    name = path.stem if path.parent == locustfiles.SHIPPED else str(path)
    return playbook.model_copy(update={"load": playbook.load.model_copy(update={"locustfile": name})})


def topology_of(prepared: Prepared) -> Topology:
    """The topology that a game day on a cluster was planned against."""
    assert isinstance(prepared.subject, Database)
    return prepared.subject.topology


def fragile(topology: Topology) -> list[str]:
    """Report a region with too few autoadmin nodes: a game day needs a fully replicated control plane."""
    zones = [node.az for node in topology.nodes() if node.role == "autoadmin"]
    admins = min(sum(az in own for az in zones) for own in topology.zones_by_region.values())
    wanted = min(REPLICAS, len(topology.azs))
    if not 0 < admins < wanted:
        return []
    there = f"there {'is' if admins == 1 else 'are'} {admins}"
    return [f"the control plane needs {wanted} autoadmin nodes, one for each replica; {there}"]


def topology_nodes(topology: Topology) -> list[NodeRef]:
    """Every node of the topology, and the zones' clients."""
    nodes = [NodeRef(spec.name, spec.role, spec.az, spec.rack) for spec in topology.nodes()]
    return in_regions(nodes, topology) + [NodeRef(f"client-{az}", CLIENT, az, "") for az in topology.azs]


def in_regions(nodes: Iterable[NodeRef], topology: Topology) -> list[NodeRef]:
    """A cluster's nodes, each with its region."""
    return [node._replace(region=topology.region_of(node.az)) if node.az else node for node in nodes]


def node_refs(cluster: Cluster) -> list[NodeRef]:
    """The nodes of a running cluster and its zones' clients, as selectors see them."""
    nodes = [NodeRef(n.name, n.role, n.az, n.rack, n.address) for n in cluster.nodes.values()]
    zones = sorted({node.az for node in nodes if node.az})
    return in_regions(nodes, cluster.topology) + [NodeRef(f"client-{az}", CLIENT, az, "", "") for az in zones]


def check_regions(playbook: Playbook, topology: Topology) -> None:
    """Raise :class:`InputError` if the topology has several regions and the playbook uses a single-region feature."""
    if not topology.regions:
        return
    load, profile = playbook.load, profile_named(playbook.load.profile)
    lacking = {
        f"the load profile '{profile.name}'": profile.indexed or profile.streamed or profile.workload,
        "load.retries, as a second attempt may go to another region": load.retries,
        "load.neighbours": load.neighbours,
        "strict_region, as clients change regions": topology.strict_region,
        **{f"the action '{step.action}'": step.action in OF_ONE_REGION for step in playbook.method},
    }
    if found := [what for what, there in lacking.items() if there]:
        raise InputError(
            f"a game day on the regions of {topology.name} cannot have {'; '.join(found)}",
            hint="Leave that out, or take a topology of one region.",
        )


def unmet(action: Planned, playbook: Playbook) -> list[str]:
    """Warn of an API fault that can hit no request, because the load uses none of its tables or operations."""
    fault = playbook.method[action.number]
    if not isinstance(fault, FaultAction) or action.kind != "api-fault":
        return []
    if playbook.load.locustfile is not None:  # whose requests are not known
        return []
    about, begin = fault.fault.options, f"'{action.name}' can hit no request of the load"
    if about.tables and TABLE not in about.tables:
        return [f"{begin}: it is about the table {', '.join(about.tables)}, and the load uses the table {TABLE}"]
    sent = {API[name] for name in profile_named(playbook.load.profile).weights}
    hit = about.operations or KINDS[about.what]
    if sent.isdisjoint(hit):
        mix = f"the load's profile {playbook.load.profile} sends {', '.join(sorted(sent))}"
        return [f"{begin}: it is about {', '.join(hit)}, and {mix}"]
    return []
