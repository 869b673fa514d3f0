"""Applies a single-node fault (a :class:`~chaos.faults.kind.Kind`) to all targets of a playbook action."""

from __future__ import annotations

import random
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from typing import Any, ClassVar, NamedTuple

from blackstart.change import ENDED, Change, Effect, Lease, Step, step
from blackstart.errors import FaultRefused, InputError, PlatformError
from blackstart.fault import Fault, FaultDescription, Harm, Spec
from blackstart.machine import Machine
from blackstart.nodes import NodeRef, Pair, select
from chaos.faults.kind import Kind
from chaos.faults.network.hits import UNCOUNTED, Hits, judge_hits
from chaos.faults.network.links import LinkFault
from chaos.faults.simulator import Simulator
from chaos.machines.agent.host import HostError
from chaos.machines.linux import Linux, Victim, carry_out, for_each


class _Target(NamedTuple):
    kind: Kind[Any]
    victim: Victim
    undo: list[Step]


class PerNode(Fault[Any, Linux | Simulator]):
    """Base class of the adapters, made by :func:`per_node`, that apply a single-node fault to each target."""

    kind: ClassVar[type[Kind[Any]]]
    requires = (Linux,)

    def __init__(self, options: Mapping[str, Any]) -> None:
        super().__init__(options)
        self._any = self.kind(options)
        self._targets: dict[str, _Target] = {}
        self._simulated: dict[str, Effect] = {}

    @classmethod
    def missing(cls, machine: type[Machine]) -> list[str]:
        if issubclass(machine, Simulator) and machine.simulates(cls.kind):
            return []
        return super().missing(machine)

    def harm(self) -> Harm:
        return self._any.harm()

    def refusal(self, *, simulated: bool) -> str | None:
        return self._any.refusal(simulated=simulated)

    def pairs(self, targets: Sequence[NodeRef], nodes: Sequence[NodeRef], rng: random.Random) -> frozenset[Pair]:
        selectors = self._any.peers()
        peers = {node.name for node in (nodes if selectors is None else select(selectors, nodes))}
        if selectors is not None and (not peers or any(peers == {target.name} for target in targets)):
            roles = ", ".join(sorted({node.role for node in nodes}))
            raise InputError(f"no other node is {' or '.join(selectors)}", hint=f"The roles are {roles}.")
        return frozenset((target.name, peer) for target in targets for peer in peers if peer != target.name)

    def check(self, machine: Linux | Simulator, spec: Spec) -> None:
        if not isinstance(machine, Linux):
            return
        for host, nodes in machine.by_host(spec.targets or machine.nodes).items():
            with self._refusing(nodes[0]):
                if why := self.kind.missing_on(host):
                    raise FaultRefused(why)
        for node in spec.targets:
            self._resolve(machine, spec, Lease("preflight", 0.0), node)

    def prepare(self, machine: Linux | Simulator, spec: Spec, lease: Lease) -> Change:
        if not isinstance(machine, Linux):
            return machine.reversible(lambda: self._simulate(machine, spec))
        self._targets = {node: self._resolve(machine, spec, lease, node) for node in spec.targets}
        for node, target in self._targets.items():
            if target.victim.peers is not None and not target.victim.peers:
                raise FaultRefused(f"{node} cannot have {self.name}: none of its peers has an address")
        self._each(lambda target: target.kind.baseline(target.victim))

        def inject() -> str:
            began = time.monotonic()
            self._each(lambda target: target.kind.inject(target.victim))
            return f"{self.name} on {', '.join(spec.targets)} within {(time.monotonic() - began) * 1000:.0f} ms"

        def renew(node: str) -> None:
            target = self._targets[node]
            if self._has_escaped(target.victim):
                if spec.may_be_repaired:
                    return
                raise PlatformError(f"{target.victim.name} ended or restarted, and no longer has the fault")
            # After the undo, these steps could restore a fault that the host would not revert again.
            if (steps := target.kind.renewal(target.victim)) and machine.extend(lease, target.victim.name):
                carry_out(target.victim.host, steps, lease_s=lease.seconds)

        undo = [step("on_nodes", steps={node: target.undo for node, target in self._targets.items()})]
        if self.ends_process and not machine.external:
            undo.append(step("revive", nodes=spec.targets))
        return Change(inject, undo, lambda: machine.renew_each(lease, "fault", spec.targets, renew))

    def verify(self, machine: Machine, spec: Spec, lease: Lease) -> Effect:
        def verify(target: _Target) -> Effect:
            try:
                effect = target.kind.verify(target.victim)
                return ENDED if self._has_escaped(target.victim) else effect
            except HostError as error:
                return Effect("not-confirmed", str(error))

        return Effect.worst(self._simulated or self._each(verify))

    def verify_end(self, machine: Machine, spec: Spec, lease: Lease, restarted: Sequence[str]) -> Effect | None:
        if escaped := ", ".join(self._escaped()):
            return Effect(
                "not-confirmed", f"{escaped} ended or restarted in the middle of the fault, which may have ended it"
            )
        return self.verify(machine, spec, lease) if self.builds_up else None

    def count_hits(self, machine: Machine, spec: Spec, lease: Lease) -> Effect | None:
        if not isinstance(self._any, LinkFault):
            return None
        if self._simulated:
            return UNCOUNTED
        return judge_hits(self._each(_hits_on), self._any.did, self._any.things)

    def _each(self, work: Callable[[_Target], Any]) -> dict[str, Any]:
        return for_each(self._targets, lambda node: work(self._targets[node]))

    def _escaped(self) -> list[str]:
        return [node for node, target in self._targets.items() if self._has_escaped(target.victim)]

    def _has_escaped(self, victim: Victim) -> bool:
        """Whether the fault ended because its target's process exited.

        Faults on a network outlast that, if it is that of a host, or is held by another process, as in a pod.
        """
        holder = victim.network if issubclass(self.kind, LinkFault) else victim.process
        return not self.ends_process and holder is not None and not victim.host.call("alive", process=holder)

    def _resolve(self, machine: Linux, spec: Spec, lease: Lease, node: str) -> _Target:
        kind = self.kind(spec.options)
        # The first peers are probed, so prefer those that do not have the fault themselves.
        peers = sorted(_peers(spec, node), key=lambda peer: peer in spec.targets)
        with self._refusing(node):
            if machine.process(node) is None:
                raise FaultRefused("it is off")
            victim = machine.victim(lease, node, peers, everybody=kind.peers() is None)
            victim = replace(victim, may_be_repaired=spec.may_be_repaired)
            if self.needs_disk:
                victim.host.call("own_disk", process=victim.process, path=victim.data)
            return _Target(kind, victim, kind.undo(victim))

    def _simulate(self, machine: Simulator, spec: Spec) -> Callable[[], None]:
        """Inject the fault into all simulated targets, or into none if one refuses. Returns the undo function."""
        with ExitStack() as undo:
            for node in spec.targets:
                with self._refusing(node):
                    self._simulated[node], heal = machine.simulate(self.kind(spec.options), node, _peers(spec, node))
                undo.callback(heal)
            return undo.pop_all().close

    @contextmanager
    def _refusing(self, node: str) -> Iterator[None]:
        try:
            yield
        except FaultRefused as error:
            raise FaultRefused(f"{node} cannot have {self.name}: {error.message}", hint=error.hint) from None
        except HostError as error:
            raise FaultRefused(f"{node} cannot have {self.name}: {error.reason}") from None


def _hits_on(target: _Target) -> Hits:
    assert isinstance(target.kind, LinkFault)
    return target.kind.count_hits(target.victim)._replace(bypass=target.victim.bypass)


def _peers(spec: Spec, node: str) -> list[str]:
    return sorted(peer for source, peer in spec.pairs if source == node)


def per_node(kind: type[Kind[Any]]) -> type[PerNode]:
    """Create a fault class that injects the single-node fault ``kind`` into each of its targets."""
    in_network = issubclass(kind, LinkFault) or "." in kind.name  # a plug-in may do anything
    attributes = {name: getattr(kind, name) for name in (*FaultDescription.__annotations__, "__doc__", "__module__")}
    attributes |= {
        "kind": kind,
        "occupies": kind.occupies or kind.name,
        "disturbs": ("network",) * in_network + ("clock",) * (kind.occupies == "clock"),
        "breaks_disk": kind.needs_disk,
        "roles": ("storage", "autoadmin") if kind.needs_disk else (),
    }
    return type(kind.__name__, (PerNode,), attributes)
