"""Replaces nodes that the control plane has declared failed (:mod:`cluster.node.control.failed_nodes`).

The control plane decides, and cannot start a machine; this does what a data centre would. The new node has the failed
one's name, address and disk. If its replicas were replaced meanwhile, the control plane removes the old ones.
"""

from __future__ import annotations

import contextlib
import time
from typing import Final

from blackstart.errors import PlatformError
from chaos.machines.agent.host import HostError
from chaos.machines.state_dir import StateError
from chaos.nemesis.journal import Journal
from cluster import runtime
from cluster.node.control.failed_nodes import ASK_TIMEOUT_S, LOOKS
from cluster.runtime.control import Control, ControlError
from cluster.runtime.state import ClusterState

CALL_S: Final = ASK_TIMEOUT_S + 2.0


class Replacing:
    """Replaces the nodes that the control plane reports as failed. Polls :data:`LOOKS` times per ``failed.after``."""

    def __init__(self, record: ClusterState) -> None:
        self._record = record
        self._admins = {
            name: record.way_to(name, runtime.PEER_PORT) for name, it in record.nodes.items() if it.role == "autoadmin"
        }
        self._control = Control(self._admins, bytes.fromhex(record.key), record.id)
        self._every_s = record.topology.failed.after / LOOKS
        self._due = time.monotonic() + self._every_s

    def look(self) -> None:
        """Replace a failed node if a poll is due. Errors are logged and retried."""
        if not self._every_s or time.monotonic() < self._due:
            return
        self._due = time.monotonic() + self._every_s
        try:
            name = None if self._under_fault() else self._failed()
            if name is not None and not self._under_fault():
                self._replace(name)
        except (runtime.RuntimeFailed, HostError, StateError, PlatformError, OSError) as error:
            _say(f"no node was replaced: {error}")

    def _under_fault(self) -> bool:
        """Whether a fault is active. Replacing a node must not end it early."""
        return bool(Journal(self._record.directory).entries())

    def _failed(self) -> str | None:
        for admin in self._admins:
            with contextlib.suppress(ControlError):  # only each region's leader answers
                name: str | None = self._control.call(admin, "failed-node", self._record.topology.failed.after, CALL_S)
                if name is not None:
                    return name
        return None

    def _replace(self, name: str) -> None:
        cluster = runtime.attach(self._record.id)
        cluster.kill([name])  # it may hang, not be dead
        cluster.boot([name])
        _say(f"{name} had failed, and was replaced")


def _say(text: str) -> None:
    print(time.strftime("%Y-%m-%d %H:%M:%S"), text, flush=True)
