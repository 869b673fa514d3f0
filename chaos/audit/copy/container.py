"""A container of a private copy, as it was at one moment."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

RUNNING, RESTARTING, EXITED = "running", "restarting", "exited"


class Mount(NamedTuple):
    """One of a container's mounts."""

    path: str
    is_writable: bool = True
    is_in_memory: bool = False
    overlaps: tuple[str, ...] = ()
    """The container's mount points below it, and those at which it has the same volume again."""


class Socket(NamedTuple):
    """A TCP socket of a container, listening or connected to a peer."""

    listening: bool
    port: int
    peer: str = ""


class StoredFile(NamedTuple):
    """A file that a container has, with its path there."""

    path: str
    size: int
    is_sqlite: bool = False


class Content(NamedTuple):
    """What stands for all the bytes of a file."""

    digest: str
    is_sqlite: bool = False


@dataclass(frozen=True, kw_only=True)
class Container:
    """The state and the settings of one container."""

    id: str
    service: str
    status: str
    """As Docker names it, such as :data:`RUNNING` or ``created``."""
    exit_code: int = 0
    process: int = 0
    """It changes with each start, and is 0 while there is none."""
    restarts: int = 0
    """By its restart policy."""
    created_wall_s: float = 0.0
    addresses: tuple[str, ...] = ()
    """One in each of its networks."""
    argv: tuple[str, ...] = ()
    """Its program and arguments."""
    command: tuple[str, ...] = ()
    """The part of these that its entry point is given."""
    variables: Mapping[str, str] = field(default_factory=dict, repr=False)
    exposed_ports: frozenset[int] = frozenset()
    health_check: tuple[str, ...] = ()
    """Its command; empty if it has none."""
    mounts: tuple[Mount, ...] = ()
    """In the order of their paths."""

    @property
    def is_running(self) -> bool:
        """True also while it is paused, or about to be restarted."""
        return self.status in (RUNNING, RESTARTING, "paused")

    @property
    def address(self) -> str:
        """Its address in the first of its networks; empty if it is not running."""
        return next(iter(self.addresses), "")

    def overlaps_of(self, path: str) -> tuple[str, ...]:
        return next((mount.overlaps for mount in self.mounts if mount.path == path), ())


def each_container(by_service: Mapping[str, Sequence[Container]]) -> Iterator[Container]:
    for containers in by_service.values():
        yield from containers
