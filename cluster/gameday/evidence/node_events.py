"""Feeds the corruption ledger from the event files of a real cluster's nodes."""

from __future__ import annotations

import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec

from chaos.engine.corruption import TELLING, CorruptionLedger
from cluster.runtime.base import Cluster
from reports.rundir.tail import Tail

POLL_S = 0.3
TELLING_BYTES = tuple(name.encode() for name in TELLING)


class NodeEvents:
    """Follows the event files of a cluster's nodes and feeds the ledger, in a thread of its own."""

    def __init__(self, cluster: Cluster, ledger: CorruptionLedger, whole: Callable[[], bool]) -> None:
        self._ledger = ledger
        self._whole = whole
        self._tails = [Tail(node.events) for node in cluster.nodes.values() if node.disk is not None]
        self._closing = threading.Event()
        self._lock = threading.Lock()
        self._thread = threading.Thread(target=self._run, name="ledger", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def include(self, events: Path) -> None:
        """Start following the event file of a node that was added to the cluster."""
        with self._lock:
            self._tails.append(Tail(events))

    def look(self) -> None:
        """Feed new node events to the ledger."""
        whole = self._whole()
        with self._lock:
            told: list[dict[str, Any]] = []
            for tail in self._tails:
                while lines := tail.lines():
                    told += [msgspec.json.decode(line) for line in lines if any(name in line for name in TELLING_BYTES)]
            # Detection and repair may be logged by different nodes, and must be applied in order.
            for event in sorted(told, key=lambda event: float(event.get("boot", 0.0))):
                self._ledger.take(event)
            if whole:
                self._ledger.whole()

    def close(self) -> None:
        """Stop the thread, feed the remaining node events to the ledger, and close the files; idempotent."""
        if self._closing.is_set():
            return
        self._closing.set()
        if self._thread.is_alive():
            self._thread.join(5.0)
        self.look()
        for tail in self._tails:
            tail.close()

    def _run(self) -> None:
        while not self._closing.wait(POLL_S):
            if self._ledger.entries:
                self.look()
