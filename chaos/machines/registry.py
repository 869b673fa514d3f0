"""The types of machine, and how to reach the machine of a cluster or of a target file from any process."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from typing import Any

from blackstart._shared.by_name import ByName
from blackstart.errors import PlatformError
from blackstart.machine import Machine
from blackstart.plugins import choose, plug_ins, shipped
from chaos.machines import record as records

# By name, because importing docker or paramiko takes a second.
BUILT_IN = {
    "containers": "chaos.machines.docker.machine:DockerMachine",
    "copies": "chaos.machines.docker.private_copy:CopyMachine",
    "hosts": "chaos.machines.ssh.machine:SshMachine",
    "pods": "chaos.kubernetes.machine:Pods",
    "pods-with-agents": "chaos.kubernetes.machine:PodsWithAgents",
}
DEPLOYED = "cluster"
"""The shipped machine that can attach to nodes that Blackstart has deployed."""


def own_machines() -> Mapping[str, Any]:
    """The types of machine that come with Blackstart."""
    return ByName(shipped("machine") | BUILT_IN)


@cache
def installed() -> Mapping[str, type[Machine]]:
    """The plug-ins of the entry point group ``blackstart.machines``."""
    return plug_ins("machine", (Machine,))


def machine_types() -> dict[str, type[Machine]]:
    return {**own_machines(), **installed()}


def connect(record: records.TargetRecord) -> Machine:
    """Create the machine that controls a target file's nodes."""
    made: Machine
    if record.machine in BUILT_IN:
        made = own_machines()[record.machine](record.id, record.members, record.directory)
    elif record.machine:
        made = choose("machine", record.machine, installed())(record.id, record.members, record.directory)
    elif record.on_hosts:
        made = own_machines()["hosts"](record)
    else:
        made = own_machines()["copies" if record.copy_id else "containers"].connect(record)
    return made


def attach(machine_id: str) -> Machine:
    """Connect to the nodes of a cluster or target file that another process recorded; return their ``Machine``."""
    record = records.load(machine_id)
    if record is not None:
        return connect(record)
    if DEPLOYED not in own_machines():
        raise PlatformError(f"there is no record of the nodes {machine_id}")
    deployed: Machine = own_machines()[DEPLOYED].attach(machine_id)
    return deployed


def release(machine: Machine) -> None:
    """Disconnect from the nodes of a target file, which keep running, and delete their record."""
    machine.close()
    records.remove(machine.id)
    machine.clean_up()
