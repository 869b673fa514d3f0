"""Finds the hosts that a target file names. Connects to each; read-only."""

from __future__ import annotations

import contextlib
from pathlib import Path

from msgspec.structs import replace

from blackstart.errors import InputError
from blackstart.machine import MachineNode
from chaos.machines.agent.host import HostError
from chaos.machines.linux import for_each
from chaos.machines.record import TargetRecord
from chaos.machines.ssh.machine import SshMachine
from chaos.systems.caches import among_roles
from chaos.systems.file import TargetFile, TargetNode

IS_PROGRAM = ("sh", "-c", 'test -x "$(command -v -- "$1")"', "sh")
LOOK_S = 10.0


def discover_hosts(targets: TargetFile, path: Path, record_id: str) -> TargetRecord:
    """Look up a target file's hosts over SSH. Fails with exit code 2 if one is unreachable or its service is down."""
    config = str((path.parent / Path(targets.ssh_config).expanduser()).resolve()) if targets.ssh_config else ""
    written = tuple(_as_written(targets, name, spec, config) for name, spec in sorted(targets.nodes.items()))
    targets.refuse_unused_roles(written)
    record = TargetRecord(id=record_id, source=str(path.resolve()), members=written)
    with contextlib.closing(SshMachine(record)) as hosts:
        members = tuple(for_each(hosts.nodes, lambda name: _as_found(hosts, name)).values())
    seen: dict[str, str] = {}
    for member in members:
        if (other := seen.setdefault(member.address, member.name)) != member.name:
            hint = "Faults of the network hit a whole host: name one service on each."
            raise InputError(f"{other} and {member.name} are both at {member.address}", hint=hint)
    return replace(record, members=members, caches=among_roles(targets, members))


def _as_written(targets: TargetFile, name: str, spec: TargetNode, config: str) -> MachineNode:
    node = targets.node(name, spec, spec.role or name)
    spec = targets.traits(spec, node.role)
    if (bool(spec.unit), bool(spec.pidfile), bool(spec.start)) not in ((True, False, False), (False, True, True)):
        raise InputError(f"nodes.{name}: say what runs there: either 'unit', or 'pidfile' and 'start'")
    return replace(node, settings=node.settings | {"ssh_config": config, "spare": targets.spare})


def _as_found(hosts: SshMachine, name: str) -> MachineNode:
    member, session = hosts.nodes[name], hosts.host_of(name).session()
    address = member.address or session.address
    if ":" in address or address.startswith("127."):
        raise InputError(
            f"nodes.{name}: it is reached at {address}", hint="Give the IPv4 'address' that its peers use."
        )
    try:
        if (process := hosts.process(name)) is None:
            named = f"the unit {unit}" if (unit := member.settings.get("unit")) else member.settings["pidfile"]
            hint = f"Check that {named} exists there, and start the service."
            raise InputError(f"{name} cannot be a target: its service is not running", hint=hint)
        if (start := member.settings.get("start")) and hosts.execute(name, [*IS_PROGRAM, start[0]], LOOK_S)[0]:
            raise InputError(f"nodes.{name}: 'start' could not bring it back: the host has no program {start[0]}")
        session.call("family", process=[process.pid, process.started])  # which refuses sshd
    except HostError as error:
        raise InputError(f"{name} cannot be a target: {error.reason}") from None
    return replace(member, address=address, device="" if hosts.shared_disk(name) else hosts.disk(name)["device"])
