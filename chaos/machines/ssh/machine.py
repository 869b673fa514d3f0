"""Services on Linux hosts, reached over SSH. Their process ids mean nothing on this machine."""

from __future__ import annotations

import copy
from collections.abc import Sequence
from typing import Any

from chaos.machines.record import TargetRecord
from chaos.machines.ssh.session import SshHost
from cluster.runtime.base import READY_TIMEOUT_S, Process, Progress, RuntimeFailed
from cluster.runtime.engine import at_once
from cluster.runtime.foreign.base import ForeignCluster
from cluster.runtime.host import HostError, Several


class Hosts(ForeignCluster):
    """The hosts of a record, one service on each."""

    def __init__(self, record: TargetRecord) -> None:
        self.machines = {it.name: SshHost(it.ssh, it.settings.get("ssh_config", "")) for it in record.members}
        super().__init__(record, Several(self.machines))

    def host_of(self, name: str) -> SshHost:
        return self.machines[name]

    def on(self, name: str) -> Hosts:
        """The cluster as if this node were its only one, whose machine is ``host``."""
        alone = copy.copy(self)
        alone.host, alone.nodes = self.machines[name], {name: self.nodes[name]}
        return alone

    def service(self, name: str) -> dict[str, Any]:
        """As :mod:`cluster.runtime.victimops.services` wants it."""
        return {key: it for key, it in self.members[name].settings.items() if key in ("unit", "pidfile", "start")}

    def process(self, name: str) -> Process | None:
        found = self.machines[name].call("service_process", service=self.service(name))
        return None if found is None else Process(*found)

    def boot(
        self, names: Sequence[str], *, timeout_s: float = READY_TIMEOUT_S, progress: Progress | None = None
    ) -> None:
        at_once(lambda name: self.machines[name].call("revive", service=self.service(name)), names)

    def execute(self, name: str, argv: Sequence[str], timeout_s: float) -> tuple[int, str]:
        try:
            done = self.machines[name].call("execute", argv=argv, timeout_s=timeout_s)
        except HostError as error:
            raise RuntimeFailed(error.reason) from None
        if done is None:
            raise TimeoutError(f"{argv[0]} did not end in {timeout_s:g} s")
        return done[0], done[1]

    def leave_unattended(self) -> None:
        at_once(lambda machine: machine.call("leave_unattended"), self.machines.values())

    def disk(self, name: str) -> dict[str, str]:
        """``path``, ``device`` and ``options`` of its data's file system. Raises HostError unless that is its alone."""
        process, data = self.process(name), self.nodes[name].data
        if process is None or not data:
            raise HostError("disk", "it is not running" if data else "the target file does not say where its data is")
        return dict(self.machines[name].call("service_disk", process=[process.pid, process.started], path=data))

    def shared_disk(self, name: str) -> str:
        try:
            self.disk(name)
        except HostError as error:
            return error.reason
        return ""
