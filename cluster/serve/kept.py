"""The data directory of a persistent embedded cluster: its identity and its nodes' disks::

cluster.json    id, keys and topology; only its owner may read it
disks/NODE/     log and pages, as on the disk of a real node
"""

from __future__ import annotations

import shutil
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final, Literal

import msgspec

from blackstart._shared.files import DRAFTS
from blackstart._shared.home import write_private
from blackstart._shared.locks import locked
from blackstart.errors import InputError
from chaos.machines import state_dir
from cluster.embedded.kept import make_directory
from cluster.runtime import embedded, state
from cluster.runtime.state import ClusterState
from cluster.topology import Topology

IDENTITY: Final = "cluster.json"
LOCK: Final = "lock"


class KeptCluster(msgspec.Struct):
    """The id, keys and topology of a persistent embedded cluster, as stored in ``cluster.json``."""

    id: str
    key: str
    access_key: str
    secret_key: str
    topology: dict[str, Any]
    version: Literal[1] = 1

    @property
    def keys(self) -> dict[str, str]:
        """The cluster key, access key and secret key, by their field names in a cluster record."""
        return {"key": self.key, "access_key": self.access_key, "secret_key": self.secret_key}

    def grown(self, topology: Topology) -> Topology:
        """Return ``topology`` extended with the nodes that were added since the cluster was created."""
        return topology.grown(self.topology.get("added", [])[len(topology.added) :])


class Kept:
    """An embedded cluster's locked data directory. Raises :class:`InputError` if in use or holding other files."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._lock = ExitStack()
        try:
            make_directory(path)
            if not (path / IDENTITY).exists() and set(path.iterdir()) - {path / LOCK, *path.glob(DRAFTS)}:
                hint = "Give a directory that is new or empty."
                raise InputError(f"--data {path} contains unrelated files", hint=hint)
            self._lock.enter_context(locked(path / LOCK, create=True, wait=False))
        except FileExistsError:
            raise InputError(f"--data {path} is a file", hint="Give a directory that is new or empty.") from None
        except BlockingIOError:
            raise InputError(f"--data {path} is in use by another cluster") from None
        except OSError as error:
            raise InputError(f"--data {path}: {error.strerror}") from error

    def close(self) -> None:
        """Release the lock on the cluster's data directory."""
        self._lock.close()

    @property
    def disks(self) -> Path:
        """The directory that holds the nodes' disks, one subdirectory per node."""
        return self.path / "disks"

    def topology(self) -> Topology | None:
        """The stored topology, with ``any_credentials`` off: that must be requested at every start."""
        known = self._read()
        return None if known is None else Topology.from_data({**known.topology, "any_credentials": False})

    def known(self, topology: Topology) -> KeptCluster | None:
        """The stored cluster, if any. Raises :class:`InputError` if its topology differs."""
        known = self._read()
        if known is None:
            return None
        made = Topology.from_data(known.topology)
        if made.any_credentials != topology.any_credentials:
            how = "with" if made.any_credentials else "without"
            raise InputError(
                f"--data {self.path} has a cluster that was made {how} --accept-any-credentials",
                hint=f"Start it {how} that option, or give another directory.",
            )
        wanted = known.grown(topology)
        differing = [name for name, value in vars(made).items() if value != getattr(wanted, name)]
        # Disks do not depend on the limits. Tables depend on their presence, which scales warm throughput.
        if "capacity" in differing and made.capacity is not None and wanted.capacity is not None:
            differing.remove("capacity")
        if differing:
            raise InputError(
                f"--data {self.path} has a cluster with the topology {made.name}, "
                f"from which this one differs in {', '.join(differing)}",
                hint="Leave --topology out, or give another directory.",
            )
        # We hold the directory: a record that is still there was left by a process that was killed.
        embedded.EmbeddedRuntime().remove(known.id)
        if state.load(known.id) is None:  # it may have been cut short before it wrote one
            shutil.rmtree(state_dir.clusters() / known.id, ignore_errors=True)
        return known

    def keep(self, record: ClusterState) -> None:
        """Save the cluster's id, keys and topology to ``cluster.json``."""
        topology = record.topology.as_data()
        known = KeptCluster(record.id, record.key, record.access_key, record.secret_key, topology)
        write_private(self.path / IDENTITY, msgspec.json.encode(known))

    def _read(self) -> KeptCluster | None:
        path = self.path / IDENTITY
        try:
            return msgspec.json.decode(path.read_bytes(), type=KeptCluster)
        except FileNotFoundError:
            return None
        except (OSError, msgspec.MsgspecError) as error:
            raise InputError(f"{path} cannot be read: {error}", hint="It identifies the cluster.") from error
