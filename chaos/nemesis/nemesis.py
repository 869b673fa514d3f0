"""Faults on a real cluster: journalled before injection, and lifted when their lease is not renewed."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from typing import TYPE_CHECKING

import msgspec

from chaos.errors import PlatformError
from chaos.faults.base import Changed, Effect, Spec
from chaos.faults.damage import damage_of
from chaos.nemesis.forms import fault_of
from chaos.nemesis.healing import heal_entry
from chaos.nemesis.journal import Journal, JournalEntry, host_boot_id
from chaos.nemesis.lockout import LockedOut, refuse_if_locked, why_locked
from chaos.planning.guard import NOTHING, Disturbance
from reports.rundir.clock import boot_s

if TYPE_CHECKING:
    from cluster.runtime.base import Cluster


class LeasedFaults:
    """The faults that one controller has brought into a cluster. Every one has a lease of ``lease_s``."""

    def __init__(self, cluster: Cluster, lease_s: float) -> None:
        self.cluster = cluster
        self.lease_s = lease_s
        self.journal = Journal(cluster.state_dir)
        self.held: dict[str, JournalEntry] = {}
        """Entries whose leases are renewed, by id."""
        self._closing = threading.Event()

    def preflight(self, kind: str, spec: Spec) -> None:
        """Ask the kernel and the runtime whether the mechanism is there."""
        fault_of(kind, self.cluster).preflight(self.cluster, spec)

    def prepare(self, kind: str, fault_id: str, spec: Spec) -> LeasedFault:
        """Compute what undoing the fault will need; touches nothing."""
        return LeasedFault(self, kind, fault_id, spec)

    def active_harm(self) -> list[Disturbance]:
        """What each fault in the journal disturbs. Damage is left to the corruption ledger, which knows of repairs."""
        return [self._harm_of(entry) for entry in self.journal.entries() if "damage" not in entry.undo]

    def _harm_of(self, entry: JournalEntry) -> Disturbance:
        if (recorded := entry.undo.get("harm")) is not None:
            return msgspec.convert(recorded, Disturbance)
        # An older release wrote the entry: assume the worst.
        zones = frozenset(node.az for name, node in self.cluster.nodes.items() if name in entry.targets and node.az)
        return NOTHING._replace(down=frozenset(entry.targets), zones=zones)

    def hold(self, note: Callable[[str], object]) -> None:
        """Renew leases until :meth:`close`, as long as this process lives. ``note`` receives failures."""
        threading.Thread(target=self._renew_leases, args=(note,), name="leases", daemon=True).start()

    def close(self) -> None:
        """Renew no lease any more. Idempotent."""
        self._closing.set()

    def _renew_leases(self, note: Callable[[str], object]) -> None:
        while not self._closing.wait(self.lease_s / 3):
            for entry in list(self.held.values()):
                try:
                    with self.journal.lock(entry.id):
                        if self.journal.path(entry.id).exists() and entry.id in self.held:
                            renewed = self.journal.renew(entry, boot_s())
                            fault_of(entry.kind, self.cluster).renew(self.cluster, renewed)
                except Exception as error:
                    note(f"the lease of '{entry.name}' could not be renewed: {error}")


class LeasedFault:
    """One fault: in the journal from just before it is in until it is undone."""

    def __init__(self, faults: LeasedFaults, kind: str, fault_id: str, spec: Spec) -> None:
        self._fault = fault_of(kind, faults.cluster)
        undo = self._fault.undo_record(faults.cluster, fault_id, spec)
        self.damage = [damage_of(value) for value in undo.get("damage", [])]
        self.no_path = tuple(undo.get("canaries", ()))
        self._faults = faults
        self._spec = spec
        self.entry = JournalEntry(
            id=fault_id,
            cluster=faults.cluster.id,
            runtime=faults.cluster.kind,
            kind=kind,
            name=spec.name,
            targets=spec.targets,
            # Not a field of the entry: the reaper of an older release could not read that.
            undo=undo | {"harm": msgspec.to_builtins(spec.harm)},
            lease_s=faults.lease_s,
            expires_boot_s=boot_s() + faults.lease_s,
            boot_id=host_boot_id(),
            created_wall_s=time.time(),
        )

    def inject(self) -> str:
        """Make the undo record durable, then bring the fault in."""
        faults, entry = self._faults, self.entry
        refuse_if_locked()
        faults.journal.write(entry)
        faults.held[entry.id] = entry
        try:
            done = self._fault.inject(faults.cluster, entry, self._spec)
        except Changed:
            del faults.held[entry.id]
            faults.journal.remove(entry.id)
            raise
        finally:
            if locked := why_locked():  # the stop may have undone it before it was done
                with faults.journal.lock(entry.id):
                    faults.journal.write(entry)
                self.heal()
        if locked:
            raise LockedOut(locked)
        return done

    def verify(self) -> Effect:
        """Read the effect back."""
        return self._fault.verify(self._faults.cluster, self.entry, self._spec)

    def heal(self) -> Effect | None:
        """Undo the fault, unless the reaper has. What cannot be undone stays in the journal."""
        self._faults.held.pop(self.entry.id, None)
        healed = heal_entry(self._faults.cluster, self._faults.journal, self.entry)
        if healed.error is not None:
            raise PlatformError(healed.error)
        return healed.effect
