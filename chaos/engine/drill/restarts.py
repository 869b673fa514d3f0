"""Enters into a drill's timeline which nodes have been restarted or replaced."""

from __future__ import annotations

import threading
from collections.abc import Collection, Hashable
from typing import NamedTuple

from blackstart.machine import Machine
from reports.rundir.events import Emit


class Life(NamedTuple):
    """A node's instance and process. A new process means a restart, and a new instance a replacement."""

    instance: str
    process: Hashable


class RestartWatch:
    """Notices nodes that are restarted or replaced during a drill, and writes that to the timeline."""

    def __init__(self, machine: Machine, emit: Emit) -> None:
        self._machine = machine
        self._emit = emit
        self._lives: dict[str, Life] = {}
        self._ignored: Collection[str] = ()
        self._lock = threading.Lock()

    def ignore(self, nodes: Collection[str]) -> None:
        """From now on, only these nodes restart without an entry: the fault may be doing that."""
        self.look()
        self._ignored = nodes

    def close(self) -> None:
        """Blackstart may restart nodes itself from now on."""
        self.ignore(self._machine.nodes)

    def look(self) -> None:
        with self._lock:
            for node in list(self._machine.nodes):
                if (life := self._life_of(node)) is not None:
                    self._compare(node, self._lives.get(node, life), life)
                    self._lives[node] = life

    def _life_of(self, node: str) -> Life | None:
        try:
            process = self._machine.process(node)
            return None if process is None else Life(self._machine.instance(node), process)
        except Exception:  # the fault may have cut its host off, which the health checks report
            return None

    def _compare(self, node: str, before: Life, now: Life) -> None:
        if before != now and node not in self._ignored:
            self._emit("restart", node=node, replaced=before.instance != now.instance)
