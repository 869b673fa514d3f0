"""Restart: a node is stopped as for maintenance and boots again. Nothing is lost on purpose.

The node gets SIGTERM and time to hand its leaderships over and to mark its log. The proof is that it ended by itself,
with nobody's SIGKILL, and that what runs afterwards is another process.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING, Any

from chaos.faults.base import ALREADY_OFF, Effect, Spec

if TYPE_CHECKING:
    from chaos.nemesis.journal import JournalEntry
    from cluster.runtime.base import Cluster

STOP_TIMEOUT_S = 10.0
BOOT_TIMEOUT_S = 60.0


class Restart:
    """See the module's text."""

    kind = "restart"

    def preflight(self, cluster: Cluster, spec: Spec) -> None:
        """Signals and boots are what every runtime can do."""

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        running = {name: cluster.nodes[name].process() for name in spec.targets}
        return {
            "nodes": list(spec.targets),
            "processes": {name: [p.pid, p.started] for name, p in running.items() if p is not None},
        }

    def inject(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> str:
        began = time.monotonic()
        running = list(entry.undo["processes"])
        cluster.signal(running, 15)
        cluster.wait_dead(list(spec.targets), timeout_s=STOP_TIMEOUT_S)
        return f"{len(running)} nodes ended by themselves {time.monotonic() - began:.2f} s after SIGTERM"

    def verify(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
        if not entry.undo["processes"]:
            return ALREADY_OFF
        there = [name for name in spec.targets if cluster.nodes[name].process() is not None]
        if there:
            return Effect("mismatch", f"{', '.join(there)} runs, or runs again already")
        return Effect("confirmed", f"{', '.join(entry.undo['processes'])} stopped in an orderly way")

    def renew(self, cluster: Cluster, entry: JournalEntry) -> None:
        return

    def heal(self, cluster: Cluster, entry: JournalEntry) -> Effect | None:
        """Boot what is off. Idempotent; a node that the injection had not reached runs on."""
        names = [name for name in entry.undo["nodes"] if name in cluster.nodes]
        cluster.boot(names, timeout_s=BOOT_TIMEOUT_S)
        return None
