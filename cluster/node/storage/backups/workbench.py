"""The execution context of a backup task: archive access, rate limiting and progress tracking."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple, TypeVar

from cluster.core.archive import ChainOwner
from cluster.core.backups.retention import Backlog
from cluster.core.backups.tasks import AWAY, TaskFailed
from cluster.node.replicas.pacing import PacedStore, Pacer
from cluster.node.replicas.partitions import Partitions
from cluster.node.storage.keyring import Keyring

T = TypeVar("T")


def without_key(disabled: str) -> TaskFailed:
    """Build a task's retryable error for a missing data key. ``disabled`` names the disabled customer key, if any."""
    return TaskFailed(AWAY, f"the key {disabled} is disabled" if disabled else "the key service does not answer")


def encrypted_meanwhile() -> TaskFailed:
    return TaskFailed("KeyChanged", "items cannot be decrypted; if the table was just given a key, begin again")


class Listing(NamedTuple):
    """What a node remembers of an archived log between two listings."""

    at: float
    backlog: Backlog
    whole_ms: int


class Workbench:
    """The execution context of one backup task. Without a ``pacer`` the task is not rate-limited. ``scratch`` is the
    name prefix of its temporary objects."""

    def __init__(self, partitions: Partitions, keyring: Keyring, pacer: Pacer | None = None, scratch: str = "") -> None:
        assert partitions.world.objects is not None, "tasks are taken only where there is an archive"
        self.partitions = partitions
        self.keyring = keyring
        self.world = partitions.world
        self.store = partitions.world.objects if pacer is None else PacedStore(partitions.world.objects, pacer)
        self.cluster = partitions.config.cluster
        self.share = 0.0
        """How much of the task is done."""
        self._pacer = pacer
        self.scratch = scratch
        self.scratch_count = 0
        self.listings: dict[ChainOwner, Listing] = {}
        """Shared by the tasks of a node, oldest first."""

    def scratch_name(self) -> str:
        """Return a new name for a temporary object in the archive."""
        self.scratch_count += 1
        return f"{self.scratch}{self.scratch_count}"

    async def compute(self, function: Callable[..., T], *args: Any) -> T:
        """Call a function that takes milliseconds, off the event loop."""
        began = self.world.now()
        result = await self.world.offload(function, *args)
        if self._pacer is not None:
            await self._pacer.computed(self.world.now() - began)
        return result
