"""Faults on nodes that have an owner besides us: an engine or a person may restart them at any time."""

from __future__ import annotations

from typing import TYPE_CHECKING

from chaos.errors import InputError
from chaos.faults.base import Effect, FaultUnavailable, Spec
from chaos.faults.containers.needs import containers, need_own_disks
from chaos.faults.containers.power import RestartPolicy
from chaos.faults.registry import kinds
from chaos.nemesis.forms import fault_of
from chaos.nemesis.nemesis import LeasedFault, LeasedFaults
from chaos.targets.bystanders import refuse_bystanders

if TYPE_CHECKING:
    from chaos.targets.health import TargetHealth
    from cluster.runtime.foreign.base import ForeignCluster

STAY_OFF = ("power-off", "restart")
"""Their targets do not run until they are healed."""
OF_ANY_MACHINE = (*STAY_OFF, "partition", "bit-rot", "disk-full")


def preflight(cluster: ForeignCluster, kind: str, spec: Spec) -> None:
    """Raise :class:`InputError` unless the fault can be had on these targets, and on them alone."""
    try:
        if kind not in OF_ANY_MACHINE and kind not in kinds():
            raise FaultUnavailable(f"{kind} is a request to Blackstart's own database")
        _guard_others(cluster, kind, spec)
        if _has_policy(cluster, kind):
            RestartPolicy().preflight(cluster, spec)
        fault_of(kind, cluster).preflight(cluster, spec)
    except FaultUnavailable as error:
        raise InputError(f"'{spec.name}' is refused: {error.message}", hint=error.hint) from None


def _guard_others(cluster: ForeignCluster, kind: str, spec: Spec) -> None:
    if kind == "disk-full" or _needs_disk(cluster, kind):
        need_own_disks(cluster, kind, spec.targets)
    if cluster.record.engine:
        refuse_bystanders(containers(cluster), kind, spec.targets)


def _needs_disk(cluster: ForeignCluster, kind: str) -> bool:
    return getattr(fault_of(kind, cluster), "needs_disk", False)


def _ends_process(cluster: ForeignCluster, kind: str) -> bool:
    return kind in STAY_OFF or getattr(fault_of(kind, cluster), "ends_process", False)


def _has_policy(cluster: ForeignCluster, kind: str) -> bool:
    return bool(cluster.record.engine) and _ends_process(cluster, kind)


class ForeignFaults:
    """Implements :class:`chaos.engine.system.Faults` around :class:`LeasedFaults`."""

    def __init__(self, cluster: ForeignCluster, health: TargetHealth, lease_s: float) -> None:
        self.cluster = cluster
        self.health = health
        self.leased = LeasedFaults(cluster, lease_s)

    def preflight(self, kind: str, spec: Spec) -> None:
        preflight(self.cluster, kind, spec)

    def prepare(self, kind: str, fault_id: str, spec: Spec) -> ForeignFault:
        policy = None
        try:
            _guard_others(self.cluster, kind, spec)
            if _has_policy(self.cluster, kind):  # first, so that it is undone last
                policy = self.leased.prepare(RestartPolicy.kind, f"{fault_id}p", spec)
                if kind == "power-off" or _needs_disk(self.cluster, kind):
                    for name in spec.targets:
                        containers(self.cluster).mark_disk_broken(name)
            fault = self.leased.prepare(kind, fault_id, spec)
        except FaultUnavailable as error:
            raise InputError(error.message, hint=error.hint) from None
        return ForeignFault(self, fault, policy if policy and policy.entry.undo["policies"] else None)

    def close(self) -> None:
        self.leased.close()


class ForeignFault:
    """One fault, with its targets' restart policies suspended, and proved again if one of them restarts."""

    def __init__(self, faults: ForeignFaults, fault: LeasedFault, policy: LeasedFault | None) -> None:
        self.damage, self.no_path = fault.damage, fault.no_path
        self._cluster, self._health = faults.cluster, faults.health
        self._fault, self._policy = fault, policy
        self._kind, self._targets = fault.entry.kind, fault.entry.targets
        self._ends = _ends_process(self._cluster, self._kind)
        self._processes = {name: self._cluster.process(name) for name in self._targets}

    def inject(self) -> str:
        suspended = f"; {self._policy.inject()}" if self._policy else ""
        if self._ends:
            self._health.ending(self._targets)
        done = self._fault.inject()
        self._health.damaged.update(one.node for one in self.damage)
        return done + suspended

    def verify(self) -> Effect:
        if self._policy and (effect := self._policy.verify()).state != "confirmed":
            return effect
        return self._fault.verify()

    def heal(self) -> Effect | None:
        try:
            restarted = self._after_restarts()
        except Exception as error:  # nothing may keep a fault from being healed
            restarted = Effect("not-confirmed", f"it could not be read back at its end: {error}")
        try:
            effect = self._fault.heal()
        finally:
            if self._policy:
                self._policy.heal()
        self._health.reverted()
        if self._ends:
            self._health.booted(self._targets)
        return effect if effect and effect.state != "confirmed" else restarted or effect

    def _after_restarts(self) -> Effect | None:
        """A new process has new namespaces and a new cgroup, and may have left the fault behind."""
        if self.damage or self._kind in kinds():  # those notice it themselves
            return None
        again = [name for name, was in self._processes.items() if self._cluster.process(name) not in (None, was)]
        if not again:
            return None
        told = f"{', '.join(again)} restarted in the middle of the fault"
        if self._kind in STAY_OFF:
            return Effect("mismatch", told)
        effect = self._fault.verify()
        return effect._replace(detail=f"{told}; after that: {effect.detail}")
