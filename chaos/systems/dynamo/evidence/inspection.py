"""What is read after a run, for the checks that need more than the clients' histories."""

from __future__ import annotations

from typing import TYPE_CHECKING

from chaos.engine.corruption import MEND_S, scrub_disks
from chaos.engine.stop import Stopped, StopRequest
from chaos.systems.dynamo.evidence.index_dump import Dumper

if TYPE_CHECKING:
    from chaos.engine.corruption import CorruptionLedger
    from chaos.engine.system import Clock, Inspector, Parts, RunRecords
    from chaos.playbook.model import Verify

SWEEP_S = 60.0
MEND_LOOK_S = 0.25


def verify(wanted: Verify, parts: Parts, records: RunRecords, clock: Clock, stop: StopRequest) -> None:
    """The closing sweep of all keys; then, where the system can be looked into, its disks, replicas and indexes."""

    def check() -> None:
        if stop.hurry.is_set():
            raise Stopped("a second Ctrl-C")

    if wanted.logical == "all":
        swept = parts.load.sweep(SWEEP_S, check)
        text = f"closing sweep: {swept['answered']} of {swept['keys']} keys read"
        records.emit("note", text="; ".join([text, *swept["problems"]]))
    for reading in parts.readings:
        reading.finish(check)
    inspector, roles = parts.inspector, parts.targets.watch.roles
    if inspector is None:
        return
    if records.ledger.entries:
        records.emit("note", text=scrub_disks(inspector, roles, check))
        look_for_damage(inspector, records.ledger, clock)
    if wanted.scrub == "full":
        result = inspector.scrub(records.emit)
        records.run.write_scrub(result)
        records.emit("note", text=f"scrub: {len(result.groups)} groups digested at a barrier")
    records.run.write_index_rows(Dumper(inspector, roles, clock.pause).dump())


def look_for_damage(inspector: Inspector, ledger: CorruptionLedger, clock: Clock) -> None:
    """Give the database time to find and mend all damage; then read back the places of damage that was never found."""
    inspector.follow()
    if ledger.wants_archive():
        inspector.scrub(ledger.telling(), heal=True)
    deadline = clock.now() + MEND_S
    while ledger.mending() and clock.now() < deadline:
        clock.pause(MEND_LOOK_S)
    inspector.follow()
    ledger.settle(inspector.read_back)
