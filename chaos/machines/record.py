"""A target file's resolved nodes: ``$XDG_STATE_HOME/blackstart/targets/<id>/targets.json``, beside the journal.

Containers are recorded by id, so one that later takes over a name or label is never touched.
"""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import msgspec

from blackstart.machine import MachineNode
from chaos.machines import state_dir

KIND = "targets"
RECORD = "targets.json"


class TargetRecord(msgspec.Struct, frozen=True, kw_only=True):
    """All nodes of one target file. ``engine`` is the URL of the Docker engine that has the containers."""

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

    @property
    def directory(self) -> Path:
        return home() / self.id

    @property
    def on_hosts(self) -> bool:
        return any(member.ssh for member in self.members)

    def identity(self, node: MachineNode) -> str:
        """A key that identifies a node across target files."""
        return node.container or node.ssh or f"{self.machine} {node.name} {node.address}"

    def save(self) -> None:
        """Write the record durably to its state directory."""
        self.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        state_dir.write_private(self.directory / RECORD, msgspec.json.encode(self))


def home() -> Path:
    """The directory of target files' records, separate from clusters so that cluster teardown never finds them."""
    return state_dir.home() / KIND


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
