"""Which faults somebody put into a cluster by hand, for whoever watches it and may not wait."""

from __future__ import annotations

import threading
from typing import TYPE_CHECKING, NamedTuple, Protocol

from blackstart.errors import PlatformError
from chaos.nemesis.journal import Journal
from cluster.runtime.base import RuntimeFailed
from cluster.runtime.embedded import EmbeddedCluster

if TYPE_CHECKING:
    from pathlib import Path

    from cluster.runtime.base import Cluster

ASK_EVERY_S = 0.5


class ObservedFault(NamedTuple):
    """A fault that is in. ``entry`` tells it from all others of the cluster; empty where an older log does not say."""

    kind: str
    targets: list[str]
    entry: str

    def same(self, other: ObservedFault) -> bool:
        """Whether both are one fault, as far as this one knows."""
        return self.entry == other.entry if self.entry else self[:2] == other[:2]


class FaultsThere(Protocol):
    """Knows the faults that are in."""

    def seen(self) -> list[tuple[str, ObservedFault]] | None:
        """Each with the name that it was given, which others may have, too. None where it cannot be told now."""

    def start(self) -> None:
        """From now on :meth:`seen` is called."""

    def close(self) -> None:
        """Nobody asks any more; idempotent."""


class JournalFaults:
    """Where nodes have machines of their own, every fault is in the journal."""

    def __init__(self, state_dir: Path) -> None:
        self._journal = Journal(state_dir)

    def seen(self) -> list[tuple[str, ObservedFault]] | None:
        try:
            entries = self._journal.entries()
        except PlatformError:
            return None  # half written, or of another version: the next look will tell
        return [(e.name, ObservedFault(e.kind, list(e.targets), f"{e.id} {e.created_wall_s:.3f}")) for e in entries]

    def start(self) -> None: ...

    def close(self) -> None: ...


class EmbeddedFaults:
    """An embedded cluster's process has its faults in memory. A thread asks it, as the answer may take a while."""

    def __init__(self, cluster: EmbeddedCluster) -> None:
        self._cluster = cluster
        self._seen: list[tuple[str, ObservedFault]] | None = None
        self._ended = threading.Event()
        self._thread: threading.Thread | None = None

    def seen(self) -> list[tuple[str, ObservedFault]] | None:
        return self._seen

    def start(self) -> None:
        self._thread = threading.Thread(target=self._ask_forever, name="faults", daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._ended.set()

    def _ask_forever(self) -> None:
        process = "" if self._cluster.ways is None else self._cluster.ways.started
        while not self._ended.wait(ASK_EVERY_S):
            try:
                told = self._cluster.ask("GET", "/faults")
            except RuntimeFailed:
                self._seen = None
                continue
            self._seen = [
                (f"{fault['action']} 1", ObservedFault(fault["action"], fault["targets"], f"{fault['id']} {process}"))
                for fault in told  # whose ids begin again with each process
            ]


def active_faults(cluster: Cluster) -> FaultsThere:
    """What knows this cluster's faults."""
    return EmbeddedFaults(cluster) if isinstance(cluster, EmbeddedCluster) else JournalFaults(cluster.state_dir)
