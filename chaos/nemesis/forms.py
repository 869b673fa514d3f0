"""Faults, one module each: preflight, undo record, inject, verify, renew, heal (see :mod:`chaos.faults.base`)."""

from __future__ import annotations

from chaos.errors import PlatformError
from chaos.faults.base import Fault
from chaos.faults.containers import ON_CONTAINERS
from chaos.faults.hosts import on_hosts
from chaos.faults.network.partition import NetworkPartition
from chaos.faults.node.bit_rot import BitRot
from chaos.faults.node.disk_full import DiskFull
from chaos.faults.node.power_off import PowerOff
from chaos.faults.node.restart import Restart
from chaos.faults.registry import kinds
from chaos.faults.stepwise import Stepwise
from chaos.systems.dynamo.faults.api_fault import RouterFault
from chaos.systems.dynamo.faults.drain import Drain
from cluster.runtime.base import Cluster
from cluster.runtime.foreign.base import ForeignCluster

FAULTS: dict[str, Fault] = {
    fault.kind: fault
    for fault in (PowerOff(), NetworkPartition(), Restart(), Drain(), BitRot(), DiskFull(), RouterFault())
}


def fault_of(kind: str, cluster: Cluster | None = None) -> Fault:
    """The fault called ``kind``; a journal may name one that this version does not know."""
    fault = _form_of(kind, cluster)
    if cluster is not None and not isinstance(cluster, ForeignCluster) and cluster.state.on_engines:
        from chaos.faults.engines import OnEngines

        return OnEngines(fault)
    return fault


def _form_of(kind: str, cluster: Cluster | None) -> Fault:
    if isinstance(cluster, ForeignCluster) and cluster.record.on_hosts:
        return on_hosts(kind)
    if kind in kinds() or "." in kind:  # a plug-in's can be healed without the plug-in
        return Stepwise(kind)
    if isinstance(cluster, ForeignCluster) and cluster.record.engine and kind in ON_CONTAINERS:
        return ON_CONTAINERS[kind]
    if kind not in FAULTS:
        raise PlatformError(f"there is no fault '{kind}' in this version of Blackstart; it has {', '.join(FAULTS)}")
    return FAULTS[kind]


__all__ = ["FAULTS", "Fault", "fault_of"]
