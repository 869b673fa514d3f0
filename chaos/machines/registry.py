"""The types of machine, and how to reach the machine of a cluster or of a target file from any process."""

from __future__ import annotations

import pkgutil
from collections.abc import Mapping
from functools import cache

from blackstart.machine import Machine
from blackstart.plugins import choose, plug_ins
from chaos.machines import record as records
from cluster import runtime
from cluster.gameday.machines.cluster import Deployed

# By name, because importing docker or paramiko takes a second.
BUILT_IN = {
    "cluster": "cluster.gameday.machines.cluster:ClusterMachine",
    "engines": "cluster.gameday.machines.swarm:SwarmMachine",
    "kubernetes": "cluster.gameday.kubernetes.machine:DatabasePods",
    "simulator": "cluster.gameday.machines.simulated:SimulatedMachine",
    "containers": "chaos.machines.docker.machine:DockerMachine",
    "hosts": "chaos.machines.ssh.machine:SshMachine",
    "pods": "chaos.kubernetes.machine:Pods",
    "pods-with-agents": "chaos.kubernetes.machine:PodsWithAgents",
}


@cache
def installed() -> Mapping[str, type[Machine]]:
    """The plug-ins of the entry point group ``blackstart.machines``."""
    return plug_ins("machine", (Machine,))


def machine_types() -> dict[str, type[Machine]]:
    return {**{name: pkgutil.resolve_name(path) for name, path in BUILT_IN.items()}, **installed()}


def machine_of(cluster: runtime.Cluster) -> Deployed:
    name = cluster.kind if cluster.kind in BUILT_IN else "engines" if cluster.state.on_engines else "cluster"
    made: Deployed = pkgutil.resolve_name(BUILT_IN[name])(cluster)
    return made


def connect(record: records.TargetRecord) -> Machine:
    """Create the machine that controls a target file's nodes."""
    made: Machine
    if record.machine:
        built_in = record.machine in BUILT_IN and pkgutil.resolve_name(BUILT_IN[record.machine])
        made = (built_in or choose("machine", record.machine, installed()))(record.id, record.members, record.directory)
    elif record.on_hosts:
        made = pkgutil.resolve_name(BUILT_IN["hosts"])(record)
    else:
        made = pkgutil.resolve_name(BUILT_IN["containers"]).connect(record)
    return made


def attach(machine_id: str) -> Machine:
    """Connect to the nodes of a cluster or target file that another process recorded; return their ``Machine``."""
    record = records.load(machine_id)
    return machine_of(runtime.attach(machine_id)) if record is None else connect(record)


def release(machine: Machine) -> None:
    """Disconnect from the nodes of a target file, which keep running, and delete their record."""
    machine.close()
    records.remove(machine.id)
    machine.clean_up()
