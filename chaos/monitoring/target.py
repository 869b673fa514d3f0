"""What canaries that are left running watch, in the few things that they must know of it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol

from canaries.alarms import ZONE
from canaries.config import Endpoint
from reports.rundir import NodeInfo, Plan

if TYPE_CHECKING:
    from canaries.fleet import CanaryFleet
    from chaos.monitoring.canary_run import CanaryRun
    from cluster.runtime.base import Cluster
    from loadgen.fleet import Credentials, Launcher
    from reports.rundir import Probe


class Companion(Protocol):
    """Does beside the canaries what is particular to that which they watch."""

    def prepare(self, table: str) -> Sequence[Endpoint]:
        """Make ready what the canaries need; the endpoints as they are to be tried. Raises errors for users."""

    def watch(self, fleet: CanaryFleet) -> None:
        """The canaries are there: from now on :meth:`look` is called several times a second."""

    def look(self, probes: Sequence[Probe]) -> None:
        """Take a look, and note what the canaries met since the last one; it must not wait for anybody."""

    def close(self) -> None:
        """The canaries have ended, or never began; idempotent."""


@dataclass(frozen=True, slots=True)
class MonitorTarget:
    """``id`` names the directory: canaries that are started on the same again go on in it."""

    id: str
    name: str
    """For a person, in a sentence."""
    canaries: tuple[str, ...]
    """One process each, in the zone of this name."""
    endpoints: tuple[Endpoint, ...]
    """As the canaries reach them."""
    credentials: Credentials
    launcher: Launcher
    plan: Plan
    companion: Callable[[CanaryRun], Companion]
    each: str = ZONE
    """What the endpoints' names stand for: ``zone``, or ``endpoint`` where each is a database of its own."""


def cluster_target(cluster: Cluster) -> MonitorTarget:
    """A cluster of this machine: a canary in every zone of its first region, and an eye on the nodes."""
    from functools import partial

    from chaos.monitoring.cluster_observer import ClusterObserver
    from loadgen.fleet import Credentials

    zones = tuple(az for az in sorted(cluster.endpoints) if cluster.topology.region_of(az) == cluster.region)
    return MonitorTarget(
        id=cluster.id,
        name=f"cluster {cluster.id}",
        canaries=zones,
        endpoints=tuple(Endpoint(az, cluster.zone_endpoints(az)[0], zone=az) for az in zones),
        credentials=Credentials(cluster.access_key, cluster.secret_key, cluster.region),
        launcher=partial(cluster.client, canary=True),
        plan=Plan(
            playbook="canaries",
            title=f"Canaries on cluster {cluster.id}",
            tags=["canaries"],
            runtime=cluster.kind,
            cluster=cluster.id,
            region=cluster.region,
            topology=cluster.topology.name,
            nodes=[NodeInfo(name=n.name, role=n.role, az=n.az, rack=n.rack) for n in cluster.nodes.values()],
            checks=[],
        ),
        companion=partial(ClusterObserver, cluster),
    )
