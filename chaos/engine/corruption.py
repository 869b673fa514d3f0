"""The corruption ledger of a run: injected damage, and its detection and repair according to node events.

An entry is written durably before the damage is done. It is *found* when an event of its node names its file (or its
B-tree: one bad page invalidates the tree), *repaired* once the node has a new B-tree or log or the group has all its
voters again, and *gone* if the bytes were rewritten before being read. Matching is a pure function of events, so
simulated and real clusters are treated alike.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

import msgspec

from blackstart.capabilities import Damage, Disk
from blackstart.nodes import ALL, NOTHING, Disturbance, Hurt
from chaos.faults.damage import fingerprint, read_range
from reports.rundir import append_damage, read_ledger
from reports.rundir.clock import boot_s
from reports.rundir.events import Emit, as_emit
from reports.rundir.ledger import DamageEntry
from reports.rundir.vocabulary.game_days import CorruptionState

ReadBack = Callable[[DamageEntry], bytes | None]
"""Reads an entry's current bytes; None if the file is gone. Raises if the node is unreachable."""

SETTLE_S = 1.0
"""Delay after log damage is detected until the replication view reflects it."""
LOST_IN_LOG = ("lost votes", "damaged at rest")
"""Valid diagnoses of damage to durable log bytes. Treating it as a torn tail would silently lose votes."""
TELLING = ("tree-damage", "snapshot-installed", "tree-replayed", "recovered", "log-damage", "log-renewed",
           "archive-damage", "archive-repaired", "replica-damage", "healed")  # fmt: skip


class CorruptionLedger:
    """Tracks a run's injected disk corruption, its detection and its repair. Thread-safe; emits every change."""

    def __init__(self, path: Path, start_boot_s: float, emit: Emit, now: Callable[[], float] = boot_s) -> None:
        """Load any existing ledger entries from ``path``. ``now`` reads the boot clock."""
        self.path = path
        self._start = start_boot_s
        self._emit = emit
        self._now = now
        self._lock = threading.RLock()
        self._entries: dict[str, DamageEntry] = {entry.id: entry for entry in read_ledger(path)}
        self._done: set[str] = set()
        """Faults whose damage was done."""
        self._closed: set[str] = set()
        """Faults already reported as repaired."""
        self._targets: dict[str, tuple[str, list[str]]] = {}

    @property
    def entries(self) -> list[DamageEntry]:
        with self._lock:
            return list(self._entries.values())

    def planned(self, fault: str, kind: str, found: Iterable[Damage]) -> None:
        """Durably record disk corruption before it is injected. A retry of the same fault replaces the entries."""
        with self._lock:
            found = list(found)
            self._targets[fault] = (kind, sorted({one.node for one in found}))
            for one in found:
                self._put(
                    DamageEntry(
                        id=one.id, node=one.node, file=one.file, mode=one.mode, offset=one.offset, length=one.length,
                        old=one.old, new=one.new, injected_s=self._t(self._now()), live=one.live, fault=fault,
                        place=one.place, what=one.what, groups=list(one.groups), extent=list(one.extent),
                    )
                )  # fmt: skip

    def abandoned(self, found: Iterable[Damage]) -> None:
        """Record that planned disk corruption was skipped because the target bytes had been rewritten."""
        with self._lock:
            for entry in [self._entries[one.id] for one in found]:
                self._put(msgspec.structs.replace(entry, live=False, what="nothing: the place had been rewritten"))

    def injected(self, fault: str) -> None:
        """Record that a fault's planned corruption was written to disk, and emit an event for each entry."""
        with self._lock:
            self._done.add(fault)
        for entry in self.entries:
            if entry.fault == fault:
                space = "live" if entry.live else "free space"
                self._tell(entry, "injected", f"{entry.mode} in {entry.file} at {entry.offset}: {entry.what}, {space}")
        self._close_faults()

    def take(self, event: Mapping[str, Any]) -> None:
        """Mark ledger entries as detected or repaired according to an event that a node logged."""
        if event.get("event") not in TELLING:
            return
        with self._lock:
            at = self._t(float(event.get("boot", 0.0)))
            for entry in list(self._entries.values()):
                changed = after(entry, event, at)
                if changed is not entry:
                    self._put(changed)
                    if changed.found_s is not None and entry.found_s is None:
                        self._tell(changed, "found", f"by {changed.found_by}, {changed.found_how}")
                    if changed.repaired_s is not None and entry.repaired_s is None:
                        self._tell(changed, "repaired", str(event["event"]))
        self._close_faults()

    def whole(self) -> None:
        """Mark log damage found by recovery as repaired. Call when all groups are fully replicated."""
        with self._lock:
            now = self._t(self._now())
            for entry in list(self._entries.values()):
                lost = entry.place == "log" and entry.found_by == "recovery" and entry.repaired_s is None
                if lost and entry.found_s is not None and now >= entry.found_s + SETTLE_S:
                    mended = msgspec.structs.replace(entry, repaired_s=now)
                    self._put(mended)
                    self._tell(mended, "repaired", "every group has its voters again")
        self._close_faults()

    def settle(self, read_back: ReadBack) -> None:
        """Reread the corrupted bytes that no node has detected, and mark the damage as gone if overwritten."""
        with self._lock:
            for entry in [e for e in self._entries.values() if e.found_s is None and e.live]:
                now = read_back(entry)
                if now is None or fingerprint(now) != entry.new:
                    rewritten = msgspec.structs.replace(entry, gone_s=self._t(self._now()))
                    self._put(rewritten)
                    self._tell(rewritten, "gone", "rewritten before anything read it")
        self._close_faults()

    def leave_unsettled(self) -> None:
        """Record that nobody will look at the damage that is still undetected: it may have been overwritten."""
        with self._lock:
            for entry in [e for e in self.open() if e.found_s is None]:
                self._put(msgspec.structs.replace(entry, live=None))

    def wants_archive(self) -> bool:
        """Whether damage to archived objects is still undetected: agents compare a segment only when it is new."""
        return any(entry.place == "archive" and entry.found_s is None for entry in self.open())

    def telling(self) -> Emit:
        """An event callback for the controller's scrub that feeds both the timeline and the ledger."""
        write: Callable[..., object] = self._emit

        @as_emit
        def tell(event: str, **fields: Any) -> None:
            write(event, **fields)
            self.take({"boot": self._now(), **fields, "event": event})

        return tell

    def mending(self) -> bool:
        """Whether any detected damage is still unrepaired."""
        return any(entry.found_s is not None for entry in self.open())

    def open(self) -> list[DamageEntry]:
        """The ledger entries for corruption of live data that is neither repaired nor overwritten yet."""
        return [entry for entry in self.entries if entry.is_open]

    def standing(self) -> Disturbance:
        """The replicas with unrepaired corruption, as a :class:`Disturbance` for the blast-radius check."""
        open_ = [entry for entry in self.open() if entry.place != "archive"]
        hurt = frozenset(
            Hurt(entry.node, group, entry.place)
            for entry in open_
            for group in ([ALL] if entry.place == "log" else entry.groups)
        )
        helix = frozenset(group for entry in open_ if entry.mode == "helix" for group in entry.groups)
        return NOTHING._replace(hurt=hurt, healable=helix)

    def _put(self, entry: DamageEntry) -> None:
        append_damage(self.path, entry)
        self._entries[entry.id] = entry

    def _tell(self, entry: DamageEntry, state: CorruptionState, detail: str) -> None:
        self._emit("corruption", id=entry.id, node=entry.node, file=entry.file, state=state, detail=detail)

    def _close_faults(self) -> None:
        """Emit ``healed`` for each fault whose damage is all repaired or gone."""
        with self._lock:
            open_ = {entry.fault for entry in self.open()}
            for fault, (kind, targets) in self._targets.items():
                if fault in self._done and fault not in open_ and fault not in self._closed:
                    self._closed.add(fault)
                    self._emit("fault", name=fault, fault_kind=kind, targets=targets, state="healed",
                               detail="")  # fmt: skip

    def _t(self, at_boot_s: float) -> float:
        return round(at_boot_s - self._start, 3)


def after(entry: DamageEntry, event: Mapping[str, Any], at_s: float) -> DamageEntry:
    """Apply a node's detection or repair event to a ledger entry. Returns the same object if it is unaffected."""
    what = str(event.get("event"))
    if at_s < entry.injected_s or entry.gone_s is not None:
        return entry
    if entry.place == "archive":
        return after_archive(entry, what, event, at_s)
    # Replicas are compared on the leader, whose event names the node that differs.
    if event.get("node_damaged", event.get("node_healed", event.get("node"))) != entry.node:
        return entry
    name = entry.file.rpartition("/")[2]
    if entry.place == "btree" and event.get("group") in entry.groups:
        if what == "tree-damage" and entry.found_s is None:
            return found(entry, event, at_s, "by name" if covers(entry, name, event) else "with the image it is in")
        if what == "replica-damage" and entry.found_s is None:
            return found(entry, event, at_s, "as rows that differ from the other replicas'")
        mended = what in ("snapshot-installed", "tree-replayed", "healed")
        if mended and entry.found_s is not None and entry.repaired_s is None:
            return msgspec.structs.replace(entry, repaired_s=at_s)
    if entry.place == "btree" and what == "recovered" and entry.found_by == "recovery" and entry.repaired_s is None:
        # A B-tree discarded at startup is rebuilt from the node's own log or from a peer.
        return msgspec.structs.replace(entry, repaired_s=at_s)
    if entry.place == "log":
        same_file = event.get("file") == name or entry.mode == "truncate"
        if what == "log-damage" and event.get("what") in LOST_IN_LOG and same_file and entry.found_s is None:
            return found(entry, event, at_s, f"as {event['what']}")
        if what == "log-renewed" and entry.found_by == "scrub" and entry.repaired_s is None:
            return msgspec.structs.replace(entry, repaired_s=at_s)
    return entry


def after_archive(entry: DamageEntry, what: str, event: Mapping[str, Any], at_s: float) -> DamageEntry:
    """Return the entry of a corrupted archive object, marked as detected or repaired if any node's event says so."""
    if not entry.file.endswith(str(event.get("object") or "\0")):
        return entry
    if what == "archive-damage" and entry.found_s is None:
        return found(entry, event, at_s, "by name")
    if what == "archive-repaired" and entry.found_s is not None and entry.repaired_s is None:
        return msgspec.structs.replace(entry, repaired_s=at_s)
    return entry


def found(entry: DamageEntry, event: Mapping[str, Any], at_s: float, how: str) -> DamageEntry:
    return msgspec.structs.replace(
        entry, found_by=str(event.get("by") or "an event without a finder"), found_s=at_s, found_how=how
    )


def covers(entry: DamageEntry, name: str, event: Mapping[str, Any]) -> bool:
    """Whether the file offset in a node's event lies in the page that a corruption ledger entry damaged."""
    begin, length = entry.extent or (entry.offset, entry.length)
    offset = event.get("offset")
    return event.get("file") == name and isinstance(offset, int) and begin <= offset < begin + length


def reader(machine: Disk) -> ReadBack:
    return lambda entry: read_range(machine.files(entry.node), entry.file, entry.offset, entry.length)
