"""Non-blocking access to a cluster's active ad hoc faults, for observers."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple, Protocol

from blackstart.errors import PlatformError
from chaos.engine.ad_hoc import LEDGER, unrecorded
from chaos.engine.corruption import CorruptionLedger
from chaos.engine.view import View
from chaos.machines.agent.host import HostError
from chaos.machines.errors import RuntimeFailed
from chaos.nemesis.journal import Journal
from cluster.gameday.ad_hoc import catch_up
from cluster.gameday.damage import Damage
from cluster.runtime.base import Cluster
from cluster.runtime.embedded import EmbeddedCluster

ASK_EVERY_S = 0.5
DAMAGE_EVERY_S = 1.0
INJECTION_S = 10.0
"""Damage is on record before it is done, and would meanwhile be taken for overwritten."""


class ObservedFault(NamedTuple):
    """An active fault. ``entry`` is its unique id within the cluster; empty in older logs."""

    kind: str
    targets: list[str]
    entry: str

    def same(self, other: ObservedFault) -> bool:
        """Whether both are the same fault, compared by ``entry`` id or, without one, by kind and targets."""
        return self.entry == other.entry if self.entry else self[:2] == other[:2]


class FaultsThere(Protocol):
    """A source of active faults."""

    def seen(self) -> list[tuple[str, ObservedFault]] | None:
        """The active faults with their names, which need not be unique. None if currently unknown."""

    def start(self) -> None:
        """Start any background polling that :meth:`seen` needs to list the active faults."""

    def close(self) -> None:
        """Stop polling; idempotent."""


class JournalFaults:
    """Reads active faults from the journal, and damage from the ledgers, for clusters that are not embedded."""

    def __init__(self, cluster: Cluster, view: Callable[[], View]) -> None:
        self._cluster, self._view = cluster, view
        self._journal = Journal(cluster.state_dir)
        self._damage = Damage(cluster.state_dir, cluster.state_dir / LEDGER)
        self._damaged = self._damage.look()
        self._ended = threading.Event()

    def seen(self) -> list[tuple[str, ObservedFault]] | None:
        try:
            entries = [entry for entry in self._journal.entries() if not entry.undo.get("damage")]
        except PlatformError:
            return None  # half written, or of another version: retry at the next poll
        faults = [(e.name, ObservedFault(e.kind, list(e.targets), f"{e.id} {e.created_wall_s:.3f}")) for e in entries]
        return faults + [(name, ObservedFault("bit-rot", nodes, id_)) for (name, id_), nodes in self._damaged.items()]

    def start(self) -> None:
        threading.Thread(target=self._follow_damage, name="damage", daemon=True).start()

    def close(self) -> None:
        self._ended.set()

    def _follow_damage(self) -> None:
        while not self._ended.wait(DAMAGE_EVERY_S):
            with suppress(OSError, PlatformError, HostError, RuntimeFailed):  # it stays listed until the next look
                self._damaged = self._damage.look()
                own = self._cluster.state_dir / LEDGER
                # No process stays to follow what was done by hand.
                if self._damaged and time.time() - own.stat().st_mtime > INJECTION_S:
                    catch_up(CorruptionLedger(own, 0.0, unrecorded), self._cluster, self._view())


class EmbeddedFaults:
    """Polls an embedded cluster's process for its in-memory faults, in a thread because it may be slow."""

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
                for fault in told  # ids restart with each process
            ]


def active_faults(cluster: Cluster, view: Callable[[], View]) -> FaultsThere:
    return EmbeddedFaults(cluster) if isinstance(cluster, EmbeddedCluster) else JournalFaults(cluster, view)
