"""Identifies the owner of a cluster that another Blackstart installation started on this machine.

Its containers or processes are on this machine all the same. They have its labels, or name the directory of its record.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path
from types import MappingProxyType
from typing import NamedTuple

import msgspec

from chaos.machines import claims, state_dir
from chaos.machines.agent import processes
from cluster.runtime import state


class Trace(NamedTuple):
    """The labels, state directory and a process id found for a cluster of another installation."""

    labels: Mapping[str, str] = MappingProxyType({})
    directory: Path | None = None
    """Where its record is."""
    pid: int = 0
    """One of its processes."""

    def __str__(self) -> str:
        """Describe the cluster's owner and state directory for display; empty if neither is known."""
        told = []
        if claims.USER in self.labels:
            told.append(str(claims.owner_of(self.labels, Path())))
        elif self.pid and (line := processes.command_line(self.pid)):
            told.append(f"user {user_of(self.pid)} runs {line}")
        if self.directory is not None:
            told.append(f"its record is in {self.directory}")
        return "; ".join(told)


def directory_in(paths: Iterable[str], cluster_id: str) -> Path | None:
    """Extract a cluster's state directory from the first of ``paths`` that lies inside it."""
    mark = f"/{state_dir.clusters().name}/{cluster_id}/"
    return next((Path(path[: path.index(mark) + len(mark)]) for path in paths if mark in path), None)


def labels_in(directory: Path | None) -> dict[str, str]:
    """The labels of the cluster record in ``directory``; empty if this user cannot read it."""
    if directory is None:
        return {}
    try:
        found: dict[str, str] = msgspec.json.decode((directory / state.RECORD).read_bytes())["labels"]
    except (OSError, msgspec.MsgspecError, KeyError, TypeError):
        return {}
    return found


def user_of(pid: int) -> str:
    """Who runs a process."""
    try:
        return claims.user_named(Path(f"/proc/{pid}").stat().st_uid)
    except OSError:
        return "unknown"
