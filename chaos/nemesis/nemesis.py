"""The nemesis: injects any fault into any machine that has the capabilities for it.

The undo is durable in the journal before a fault is injected. Its lease is renewed while the controller lives; once
the lease ends, the reaper reverts the fault. Nodes inside this process need neither, because they end with it.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import count
from typing import Protocol

import msgspec

from blackstart._shared.boot_id import host_boot_id
from blackstart.capabilities import Disk
from blackstart.change import Change, Effect, Lease, least_confirmed
from blackstart.errors import FaultRefused, PlatformError, TargetChanged
from blackstart.fault import Spec
from blackstart.machine import Machine
from blackstart.nodes import NOTHING, Disturbance
from chaos.faults.registry import AnyFault, faults
from chaos.faults.simulator import Simulator, refusal_by
from chaos.machines.agent.host import HostError
from chaos.machines.orchestrated import Orchestrated
from chaos.nemesis import reaper
from chaos.nemesis.healing import heal_entry, holders
from chaos.nemesis.journal import Journal, JournalEntry
from chaos.nemesis.lockout import LockedOut, refuse_if_locked, why_locked
from chaos.nemesis.orchestrator_ends import OrchestratorEnds
from chaos.planning.guard import BeyondBudget
from reports.rundir.clock import boot_s

DAY_S = 86_400.0
REVERT_WAIT_S = 5.0
"""A fault that begins when a conflicting one ends waits this long for it to be reverted."""
NO_OVERRIDE = "No flag or setting overrides that."


class FaultListener(Protocol):
    """Is notified of the effects of faults on nodes, to distinguish them from unexpected failures."""

    def ending(self, names: Iterable[str]) -> None: ...

    def corrupted(self, names: Iterable[str]) -> None: ...

    def reverted(self) -> None: ...

    def booted(self, names: Iterable[str]) -> None: ...


class Nemesis:
    """A controller's fault injector for one machine: checks, prepares and tracks faults, and renews their leases."""

    def __init__(self, machine: Machine, lease_s: float = DAY_S, listener: FaultListener | None = None) -> None:
        self.machine = machine
        self.lease_s = lease_s
        self.listener = listener
        self.journal = None if machine.state_dir is None else Journal(machine.state_dir)
        self.active: dict[str, PreparedFault] = {}
        self._closing = threading.Event()
        self._numbers = count(1)

    def preflight(self, kind: str, spec: Spec) -> None:
        """Raise :class:`FaultRefused` unless the fault can be injected into these targets without affecting others."""
        try:
            self._guarded(kind, spec).check(self.machine, spec)
        except FaultRefused as error:
            raise FaultRefused(f"'{spec.name}' is refused: {error.message}", hint=error.hint) from None

    def prepare(self, kind: str, fault_id: str, spec: Spec) -> PreparedFault:
        """Check a fault and plan its injection and undo, after waiting for conflicting faults. Changes nothing."""
        self._await_room(self._type(kind), spec)
        return PreparedFault(self, self._guarded(kind, spec), spec, Lease(fault_id, self.lease_s))

    def _type(self, kind: str) -> type[AnyFault]:
        if kind not in faults():
            raise FaultRefused(f"there is no fault '{kind}'")
        return faults()[kind]

    def supported(self, kind: str, spec: Spec) -> AnyFault:
        """Instantiate a fault; raise :class:`FaultRefused` if this type of machine does not support it."""
        machine, fault = self.machine, self._type(kind)(spec.options)
        if isinstance(machine, Simulator):
            if why := refusal_by(type(machine), fault):
                raise FaultRefused(f"not in one process: {why}", hint="Play it on docker or local.")
        elif why := fault.refusal(simulated=False):
            raise FaultRefused(why)
        if missing := fault.missing(type(machine)):
            if fault.restriction:
                raise FaultRefused(f"{kind} {fault.restriction}", hint=NO_OVERRIDE)
            raise FaultRefused(
                f"{kind} needs the capability {' and '.join(missing)}, which the machine '{machine.name}' lacks",
                hint=machine.missing_hint or "'blackstart fault list' shows which faults work on which machines.",
            )
        return fault

    def _guarded(self, kind: str, spec: Spec) -> AnyFault:
        """Instantiate a fault and check that it would hit only its targets. Repeated at injection, as mounts change."""
        machine, fault = self.machine, self.supported(kind, spec)
        if fault.needs_disk and isinstance(machine, Disk):
            machine.require_own_disks(kind, spec.targets)
        machine.check(kind, spec.targets, fault.resources())
        return fault

    def _await_room(self, fault: type[AnyFault], spec: Spec) -> None:
        """Wait for conflicting faults to end, or this one would record their effect as the state to restore."""
        if self.journal is None or not fault.occupies or (fault.overrides and not self.machine.external):
            return
        deadline = time.monotonic() + REVERT_WAIT_S
        while taken := [it for it in holders(self.journal, fault.occupies).items() if it[0] in spec.targets]:
            if time.monotonic() > deadline:
                node, other = taken[0]
                raise BeyondBudget(f"{node} cannot have {fault.name} while '{other}' is active")
            time.sleep(0.1)

    def active_harm(self) -> list[Disturbance]:
        """List what each active fault of any process disrupts. Omits disk corruption, which has its own ledger."""
        if self.journal is None:
            return [it.spec.harm or NOTHING for it in self.active.values() if not it.damage]
        return [self._harm_of(entry) for entry in self.journal.entries() if not entry.undo.get("damage")]

    def _harm_of(self, entry: JournalEntry) -> Disturbance:
        if (recorded := entry.undo.get("harm")) is not None:
            return msgspec.convert(recorded, Disturbance)
        # Nothing says what it disrupts: assume the worst.
        zones = frozenset(node.az for name, node in self.machine.nodes.items() if name in entry.targets and node.az)
        return NOTHING._replace(down=frozenset(entry.targets), zones=zones)

    @contextmanager
    def ad_hoc(self, used: Iterable[str]) -> Iterator[str]:
        """Start the reaper and yield an id for a fault that outlasts this process. Other ad hoc injections wait."""
        if self.journal is None:
            yield f"f{next(self._numbers)}"
            return
        reaper.start(self.machine.id, self.journal.directory.parent)
        with self.journal.lock("by-hand"):
            yield self.journal.free_id(used)
        self.machine.detach()

    def hold(self, note: Callable[[str], object]) -> None:
        """Renew leases until :meth:`close`, as long as this process lives. ``note`` receives failures."""
        threading.Thread(target=self._renew_leases, args=(note,), name="leases", daemon=True).start()

    def close(self) -> None:
        """Stop renewing leases. Idempotent."""
        self._closing.set()

    def _renew_leases(self, note: Callable[[str], object]) -> None:
        """Each fault is renewed in a thread of its own, since it may have to wait for a host."""
        busy: set[PreparedFault] = set()

        def renew(fault: PreparedFault) -> None:
            try:
                fault.renew()
            except Exception as error:
                note(f"the lease of '{fault.spec.name}' could not be renewed: {error}")
            finally:
                busy.remove(fault)

        while not self._closing.wait(self.lease_s / 3):
            for fault in set(self.active.values()) - busy:
                busy.add(fault)
                threading.Thread(target=renew, args=(fault,), name="lease", daemon=True).start()


class PreparedFault:
    """A fault bound to its targets, ready to inject, verify and revert: a :class:`chaos.engine.system.Injection`."""

    def __init__(self, nemesis: Nemesis, fault: AnyFault, spec: Spec, lease: Lease) -> None:
        self.spec = spec
        self._nemesis, self._machine, self._journal = nemesis, nemesis.machine, nemesis.journal
        self._fault, self._lease = fault, lease
        self._processes = {node: self._machine.process(node) for node in spec.targets if node in self._machine.nodes}
        instances = {node: instance for node in self._processes if (instance := self._machine.instance(node))}
        self._ends: Sequence[str] = spec.targets if fault.ends_process else ()
        self._change = fault.prepare(self._machine, spec, lease)
        self._instances = {node: instance for node, instance in instances.items() if node not in fault.redeployed}
        if spec.cue is not None:
            self._change = Change(spec.cue).then(self._change)
        if self._ends and not fault.replaces:
            self._change = self._machine.keep_down(self._ends, remount=fault.breaks_disk).then(self._change)
        self._applied = False
        self._verified: Effect | None = None
        self._orchestrator_ends = OrchestratorEnds(self._machine, self._processes)
        self._created_wall_s = time.time()
        self.damage, self.no_path = fault.damage, fault.isolated_canaries

    def entry(self) -> JournalEntry:
        """Build the fault's journal entry, with a lease that begins now."""
        undo: dict[str, object] = {"steps": self._change.undo, "occupies": self._fault.occupies, "harm": self.spec.harm}
        if self._instances:
            undo["instances"] = self._instances
        return JournalEntry(
            id=self._lease.id,
            cluster=self._machine.id,
            runtime=self._machine.name,
            kind=self._fault.name,
            name=self.spec.name,
            targets=self.spec.targets,
            undo=msgspec.to_builtins(undo | ({"damage": self.damage} if self.damage else {})),
            lease_s=self._lease.seconds,
            expires_boot_s=boot_s() + self._lease.seconds,
            boot_id=host_boot_id(),
            created_wall_s=self._created_wall_s,
        )

    def inject(self) -> str:
        """Write the fault's undo to the journal, then inject the fault. Returns a description of the change."""
        if (journal := self._journal) is None:
            return self._apply()
        refuse_if_locked()
        journal.write(self.entry())
        try:
            done = self._apply()
        except TargetChanged:
            self.heal()
            raise
        finally:
            if locked := why_locked():  # 'blackstart stop' may have run the undo before the change was complete
                with journal.lock(self._lease.id):
                    journal.write(self.entry())
                self.heal()
        if locked:
            raise LockedOut(locked)
        return done

    def _apply(self) -> str:
        if listener := self._nemesis.listener:
            listener.ending([*self._ends, *self._fault.redeployed])
        if isinstance(self._machine, Orchestrated):
            self._machine.expect_end(self._ends)
        with self._machine.holding(self._lease, self._change.undo):
            self._nemesis.active[self._lease.id] = self
            done = self._change.apply()
        self._applied = True
        if listener:
            listener.corrupted(one.node for one in self.damage)
        return done if isinstance(done, str) and done else f"{self._fault.name} on {', '.join(self.spec.targets)}"

    def verify(self) -> Effect:
        """Check that the injected fault has taken effect on its targets."""
        if self._fault.needs_process and all(process is None for process in self._processes.values()):
            return Effect("not-confirmed", "none of its targets was running when it was injected")
        effect = self._verified = self._fault.verify(self._machine, self.spec, self._lease)
        self._orchestrator_ends.counts = effect.state == "confirmed"
        return effect

    def is_over(self) -> bool:
        """Whether the fault has run its course, or an orchestrator has ended it on all its targets."""
        with suppress(PlatformError, FaultRefused, HostError):  # the read-back at its end reports that
            if self._fault.is_over(self._machine):
                return True
            if self._orchestrator_ends.has_just_ended_all():
                effect = self._read_back()
                return effect is not None and effect.state != "confirmed"
        return False

    def remains(self) -> str:
        """What is left of the fault that will hurt again, as a clause; empty if nothing is."""
        try:
            return self._fault.remains(self._machine, self.spec)
        except (PlatformError, FaultRefused, HostError) as error:
            return f"the fault could not be read back: {error}"

    def renew(self) -> None:
        """Restart the lease, unless the fault has been reverted."""
        assert self._journal is not None
        with self._journal.lock(self._lease.id):
            if self._journal.path(self._lease.id).exists() and self._lease.id in self._nemesis.active:
                self._journal.write(self.entry())
                try:
                    self._machine.renew(self._lease, self._change.undo)
                finally:  # one lost host must not end the fault on the others
                    if self._applied:
                        self._change.renew()

    def heal(self) -> Effect | None:
        """Revert the fault, unless another process has. If that fails, it stays in the journal."""
        lasted = self._verify_end()
        booting = [*self._ends, *self._fault.redeployed]
        if self._fault.stays_if_repaired and self.spec.was_repaired():
            self._change, booting = Change(), []
        self._applied = False
        self._nemesis.active.pop(self._lease.id, None)
        if self._journal is None:
            effect = self._machine.revert(self._lease, self._change.undo)
        else:
            _, effect, error = heal_entry(self._machine, self._journal, self.entry())
            if error is not None:
                raise PlatformError(error)
        if listener := self._nemesis.listener:
            listener.reverted()
            listener.booted(booting)
        if self._ends and self._machine.external:
            self._cut_again()
        return least_confirmed([effect, lasted])

    def replaced(self) -> list[str]:
        """The targets for which something else stands now."""
        return [node for node, instance in self._instances.items() if self._machine.instance(node) != instance]

    def _cut_again(self) -> None:
        """Extend the active cuts to the nodes that have just returned, which had no address while they were down."""
        for other in list(self._nemesis.active.values()):
            if any(node in pair for pair in other.spec.pairs for node in self._ends):
                with suppress(Exception):  # the next regular renewal reports it
                    other.renew()

    def _verify_end(self) -> Effect | None:
        if not self._applied:
            return None
        if self._journal is not None and not self._journal.path(self._lease.id).exists():
            early = Effect("not-confirmed", "another process reverted it early: the reaper, or 'blackstart fault heal'")
            return early if self._fault.has_duration() and not why_locked() else None
        lasted = None if self.spec.may_be_repaired else self._lasting_effect()
        proof = lasted or self._verified
        if proof is None or proof.state != "confirmed" or (counted := self._count_hits()) is None:
            return lasted
        return counted._replace(detail=f"{proof.detail}; {counted.detail}")

    def _count_hits(self) -> Effect | None:
        try:
            return self._fault.count_hits(self._machine, self.spec, self._lease)
        except Exception as error:  # the counters go with a target that restarts, and nothing may prevent the undo
            why = str(error).partition("\n")[0]
            return Effect("confirmed", f"what it hit of the application's own traffic could not be counted: {why}")

    def _lasting_effect(self) -> Effect | None:
        try:
            effect = self._read_back()
            if effect is not None and effect.state != "confirmed" and (why := self._orchestrator_ends.explanation()):
                return Effect("confirmed", why)
        except Exception as error:  # nothing may prevent the undo
            return Effect("not-confirmed", f"it could not be read back at its end: {error}")
        return effect

    def _read_back(self) -> Effect | None:
        if replaced := self.replaced():
            return Effect("not-confirmed", f"{', '.join(replaced)} was replaced in the middle of the fault")
        before = self._processes if self._machine.external else {}
        restarted = [node for node, process in before.items() if self._machine.process(node) not in (None, process)]
        return self._fault.verify_end(self._machine, self.spec, self._lease, restarted)
