"""Tells those who start containers and nodes into which of the run's control groups these belong."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

from chaos.machines.agent.host import DirectHost
from chaos.machines.agent.targetops import weights
from chaos.machines.weight.obstacles import prospect


class Weight(NamedTuple):
    """The control groups of this process's run."""

    name: str
    has_systemd: bool


_held: Weight | None = None
"""It belongs to the whole process, which the kernel knows by its group."""


@contextmanager
def holding(weight: Weight) -> Iterator[None]:
    """Within the block, this process is in the groups of a weight."""
    global _held
    _held = weight
    try:
        yield
    finally:
        _held = None


def parent_of_system() -> str:
    """The ``--cgroup-parent`` of a container under test; empty without a weight."""
    return _parent(weights.SYSTEM)


def parent_of_load() -> str:
    """That of a container with load or a canary."""
    return _parent(weights.LOAD)


def _parent(kind: str) -> str:
    if _held is None:
        return ""
    return weights.parent_for(_held.name, kind, has_systemd=_held.has_systemd)


def can_weigh_processes() -> bool:
    """Whether a node can have a weight without a container. In cgroup v2, its one group is that of its cluster."""
    return sys.platform == "linux" and not weights.is_unified() and not prospect().has_systemd


def add_to_system(pid: int) -> None:
    """Move a child of this process to the group of the system under test, if there is one."""
    if _held is not None:
        DirectHost().call("join_system", name=_held.name, pid=pid)
