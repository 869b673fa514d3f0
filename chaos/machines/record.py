"""Stores which containers or hosts a target file's nodes were resolved to, so that any process can find them.

The record is ``$XDG_STATE_HOME/blackstart/targets/<id>/targets.json``, beside the fault journal.

Containers are recorded by id, so one that later takes over a name or label is never touched. The exception is a replica
of a Compose service, which its replacement stands for.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Hashable
from pathlib import Path

import msgspec

from blackstart._shared import home as state
from blackstart._shared.home import write_private
from blackstart.machine import MachineNode
from chaos.machines import state_dir
from chaos.machines.docker.replicas import replica_of
from reports.rundir.records import Cache

KIND = "targets"
RECORD = "targets.json"


class TargetRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The stored record of one target file's resolved nodes.

    ``engine`` is the URL of the Docker engine that has the containers.
    """

    schema: int = 1
    id: str
    source: str
    members: tuple[MachineNode, ...]
    engine: str = ""
    machine: str = ""
    """The name of the machine that has the nodes, unless they are containers or hosts."""
    clients_in_zones: bool = False
    digest: str = ""
    """Hash of the file's content, since other variables select other nodes."""
    caches: tuple[Cache, ...] = ()
    """Those that may answer the load's reads, whether they are nodes or not."""

    @property
    def directory(self) -> Path:
        return home() / self.id

    @property
    def on_hosts(self) -> bool:
        return any(member.ssh for member in self.members)

    @property
    def copy_id(self) -> str:
        """The id of this user's private copy that all nodes belong to; empty if there is none."""
        projects = {replica.project if replica else "" for replica in map(replica_of, self.members)}
        project = projects.pop() if len(projects) == 1 else ""
        return project if state_dir.is_id(project) and (state_dir.copies() / project).is_dir() else ""

    def identities(self, node: MachineNode) -> set[Hashable]:
        """The keys by which a node is recognised across target files."""
        own = node.container or node.ssh or f"{self.machine} {node.name} {node.address}"
        return set(filter(None, (own, replica_of(node))))

    def save(self) -> None:
        """Write the record durably to its state directory."""
        self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_private(self.directory / RECORD, msgspec.json.encode(self))


def home() -> Path:
    """The directory of target files' records, separate from clusters so that cluster teardown never finds them."""
    return state.home() / KIND


def known_ids() -> list[str]:
    """The ids of this user's stored records of target files."""
    try:
        return sorted(
            name for name in os.listdir(home()) if state_dir.is_id(name) and (home() / name / RECORD).exists()
        )
    except OSError:
        return []


def load(record_id: str) -> TargetRecord | None:
    """Read a target file's record; None if absent. Raises :class:`~chaos.machines.state_dir.StateError` if
    unreadable."""
    if record_id not in known_ids():
        return None
    path = home() / record_id / RECORD
    try:
        return msgspec.json.decode(path.read_bytes(), type=TargetRecord)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.DecodeError) as error:
        raise state_dir.StateError(f"{path} cannot be read: {error}") from error


def remove(record_id: str) -> None:
    """Delete a target file's stored record and its fault journal."""
    shutil.rmtree(home() / record_id, ignore_errors=True)
