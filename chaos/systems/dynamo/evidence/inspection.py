"""Reads the database's disks, replicas and indexes after the load has ended."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any, NamedTuple, Protocol

from chaos.engine.corruption import CorruptionLedger
from chaos.engine.system import Clock, Emit, RunRecords, Watch
from chaos.playbook.model import Verify
from chaos.systems.dynamo.evidence.index_dump import Dumper
from chaos.systems.dynamo.watch import NodeCalls
from reports.rundir import DamageEntry, Scrub

REPAIR_S = 45.0
"""How long the database has to repair what the last scrub found."""
POLL_S = 0.25
SCRUB_TIMEOUT_S = 30.0


class Inspector(Protocol):
    """Looks at what no client can see."""

    def call(self, node: str, method: str, params: Any = None, timeout_s: float = 2.0) -> Any:
        """Ask a node directly."""
        ...

    def scrub(self, tell: Emit, *, heal: bool = False) -> Scrub:
        """Compare all replicas with each other and with the archived log. ``heal`` rebuilds those that differ;
        otherwise every disk is read as well."""
        ...

    def follow(self) -> None:
        """Let the corruption ledger learn what the nodes have found and mended so far."""
        ...

    def read_back(self, entry: DamageEntry) -> bytes | None:
        """What stands at the place of a damage now; None where the file is gone."""
        ...


class Inspection(NamedTuple):
    """Implements :class:`chaos.engine.system.EvidenceReader`."""

    wanted: Verify
    inspector: Inspector
    watch: Watch
    records: RunRecords
    clock: Clock

    def finish(self, check: Callable[[], None]) -> None:
        inspector, roles, (run, emit, ledger) = self.inspector, self.watch.roles, self.records
        if ledger.entries:
            emit("note", text=scrub_disks(inspector, roles, check))
            look_for_damage(inspector, ledger, self.clock)
        if self.wanted.scrub == "full":
            result = inspector.scrub(emit)
            run.write_scrub(result)
            emit("note", text=f"scrub: {len(result.groups)} groups digested at a barrier")
        run.write_index_rows(Dumper(inspector, roles, self.clock.pause).dump())


def look_for_damage(inspector: Inspector, ledger: CorruptionLedger, clock: Clock) -> None:
    """Give the database time to find and mend all damage; then read back the places of damage that was never found."""
    inspector.follow()
    if ledger.wants_archive():
        inspector.scrub(ledger.telling(), heal=True)
    deadline = clock.now() + REPAIR_S
    while ledger.mending() and clock.now() < deadline:
        clock.pause(POLL_S)
    inspector.follow()
    ledger.settle(inspector.read_back)


def scrub_disks(control: NodeCalls, nodes: Iterable[str], check: Callable[[], None]) -> str:
    """Have every node read all of its disk now; what came of it, in a sentence."""
    read, bad, silent = 0, 0, []
    for node in nodes:
        check()
        try:
            answer = control.call(node, "scrub-disk", {}, SCRUB_TIMEOUT_S)
            read, bad = read + int(answer["bytes"]), bad + int(answer["bad"])
        except Exception as error:
            # What this node has on its disk stays unread: an entry in it will show as not found.
            silent.append(f"{node} ({error})")
    said = f"disks read through: {read} bytes past the caches, {bad} bad places"
    return said + (f"; no answer from {', '.join(silent)}" if silent else "")
