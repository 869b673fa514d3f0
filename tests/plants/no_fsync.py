"""fsync of the log does nothing: bytes are written, and nobody waits until they are on the disk.

The durable marks in the log stay where they were, as in a database that never synced: with honest marks recovery would
notice the loss by itself and refuse to vote.
"""

from __future__ import annotations

from typing import Any

from cluster.core.probes import Step, intercept
from cluster.node.process import Node
from cluster.node.replicas.host import ReplicaHost
from cluster.node.replicas.replica import Replica

HONEST_SLOTS = 10
"""The log is synced until every table here has taken this many entries: the table itself is there after the power cut.
"""


class Unsynced:
    """A log file whose sync returns at once, once there is something to lose."""

    def __init__(self, file: Any, host: ReplicaHost) -> None:
        self._file = file
        self._host = host

    def __getattr__(self, name: str) -> Any:
        return getattr(self._file, name)

    async def sync(self) -> None:
        if honest(self._host):
            await self._file.sync()


def honest(host: ReplicaHost) -> bool:
    return min((r.group.last_slot for r in host.replicas.values()), default=0) < HONEST_SLOTS


def install(node: Node) -> None:
    host = getattr(node.role, "host", None)
    if not isinstance(host, ReplicaHost) or node.config.role != "storage":
        return
    directory = node.world.log
    create = directory.create
    directory.create = lambda name: Unsynced(create(name), host)  # type: ignore[method-assign,assignment,return-value]
    host.trees.open_tree = _empty_tree(host)  # type: ignore[method-assign]
    intercept(host, "mark-loop", _never)
    kept = False

    def keep_mark(_: Replica) -> None:
        """With the first replica: the host has no log yet when a plant is installed."""
        nonlocal kept
        if not kept:
            kept = True
            _keep_mark(host)

    host.on_replica.append(keep_mark)


def _empty_tree(host: ReplicaHost) -> Any:
    """B-trees are made anew from the log: the kernel may have written more of them than of it by its own decision, and
    one that is ahead of its log gives the loss away."""

    async def open_tree(group: str) -> tuple[Any, None]:
        return await host.trees.new_tree(group), None

    return open_tree


async def _never(_: Step) -> None:
    """Marks are synced files of their own; with fsync off there are none."""


def _keep_mark(host: ReplicaHost) -> None:
    wal = host.wal
    mark = wal._synced

    def planted(write: Step) -> tuple[int, int]:
        if not honest(host):
            wal._synced = mark
        return write()

    intercept(wal, "log-write", planted)
