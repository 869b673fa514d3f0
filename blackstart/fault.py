"""The interface of a fault: what it requires of a machine, the change that it makes, and how to verify it.

The rest is derived: its playbook action and schema, its place in the blast radius, its journal entry and lease, and
the words for it in reports.
"""

from __future__ import annotations

import random
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, Generic, Literal, TypeVar

from blackstart.capabilities import Damage
from blackstart.change import Change, Effect, Lease
from blackstart.machine import Machine, Resource
from blackstart.nodes import Disturbance, GroupView, NodeRef, Pair
from blackstart.options import Strict

Harm = Literal["none", "cut", "down", "log-damaged", "lost"]


class NoOptions(Strict):
    """The options of a fault that takes none."""


OptionsT = TypeVar("OptionsT", bound=Strict)
MachineT = TypeVar("MachineT", bound=Machine)


@dataclass(frozen=True, slots=True)
class Spec:
    """The details of one injection of a fault: a playbook's action with its options, resolved to the target nodes."""

    name: str
    targets: tuple[str, ...]
    options: dict[str, Any]
    pairs: frozenset[Pair] = frozenset()
    """The result of :meth:`Fault.pairs`."""
    seed: str = ""
    """For random choices at the moment of injection."""
    groups: tuple[GroupView, ...] = ()
    """The replication groups at that moment."""
    avoid: frozenset[str] = frozenset()
    """Groups that already have a damaged replica."""
    harm: Disturbance | None = None
    """What the blast-radius guard counts while the fault is active."""
    cue: Callable[[], None] | None = None
    """Waits briefly for the best instant. The nemesis calls it after all preparations, just before the change."""
    may_be_repaired: bool = False
    """Whether people may end it early, as in a drill. That is then the result, and no mismatch."""
    was_repaired: Callable[[], bool] = lambda: False
    """Whether they have."""


class FaultDescription(ABC, Generic[OptionsT]):
    """Base class with a fault's metadata for playbooks, plans and reports. Users see a subclass's docstring."""

    name: ClassVar[str]
    """The action in playbooks. A plug-in's has the form ``vendor.fault``."""
    takes: ClassVar[type[Strict]] = NoOptions
    """The model of the action's ``with``."""
    verb: ClassVar[str]
    """For reports: zone b *was frozen*."""
    undone: ClassVar[str]
    """For plans: what the undo does."""
    example: ClassVar[Mapping[str, Any]] = {}
    """The options with which the self-test injects it."""
    needs_disk: ClassVar[bool] = False
    """Whether each target's data must be on a file system of its own."""
    ends_process: ClassVar[bool] = False
    """Whether targets may die of it. They then stay down until it ends. In Blackstart's own database, the undo of a
    :class:`Fault` has to start them; elsewhere, and for a ``Kind``, that is automatic."""
    builds_up: ClassVar[bool] = False
    """Whether only the requests that it hits can confirm it. The read-back at its end then replaces the first one."""
    occupies: ClassVar[str] = ""
    """Faults with the same value here cannot be active on one node at the same time."""

    def __init__(self, options: Mapping[str, Any]) -> None:
        self.options: OptionsT = self.takes.model_validate(options)  # type: ignore[assignment]

    def harm(self) -> Harm:
        """How the blast-radius guard counts a target: as down, cut from its peers, without its data, or unharmed."""
        return "down"

    def refusal(self, *, simulated: bool) -> str | None:
        """Why the fault's options cannot work on simulated nodes (or real ones, if not ``simulated``), or None."""
        return None

    @classmethod
    def about(cls) -> str:
        return " ".join((cls.__doc__ or "").split())


class Fault(FaultDescription[OptionsT], Generic[OptionsT, MachineT]):
    """Base class of faults on any number of nodes. One instance per injection: :meth:`prepare`, :meth:`verify`."""

    requires: ClassVar[tuple[type[Any], ...]] = ()
    """The capabilities that the machine must have."""
    restriction: ClassVar[str] = ""
    """Why other machines must not have it, as the rest of a sentence that begins with its name."""
    disturbs: ClassVar[tuple[Resource, ...]] = ("network",)
    """It is refused if other containers share one of these resources with a target."""
    needs_process: ClassVar[bool] = True
    """Whether it has no effect on a node that is down."""
    replaces: ClassVar[bool] = False
    """Whether targets that it ends are replaced at once, instead of staying down."""
    breaks_disk: ClassVar[bool] = False
    """Whether file systems must be mounted again afterwards."""
    permanent: ClassVar[bool] = False
    """Whether what it does to data is never reverted."""
    outlasts_injection: ClassVar[bool] = False
    """Whether a permanent fault also has a part that lasts, and is reverted."""
    overrides: ClassVar[bool] = False
    """Whether it may be injected on top of a fault that occupies the same thing, on nodes that Blackstart owns."""
    stays_if_repaired: ClassVar[bool] = False
    """Whether its undo is left out once a drill's players have mitigated it, since it could break their repair."""
    includes_clients: ClassVar[bool] = False
    """Whether selecting a zone also selects the zone's load drivers."""
    roles: ClassVar[tuple[str, ...]] = ()
    """The roles in Blackstart's own database that it applies to; all if empty."""

    damage: Sequence[Damage] = ()
    """Set by :meth:`prepare`: the bytes that it corrupts."""
    isolated_canaries: Sequence[str] = ()
    """Set by :meth:`prepare`: the zones whose canaries it cuts off."""
    redeployed: Sequence[str] = ()
    """Set by :meth:`prepare`: the targets that get a new container when it is injected, and when it is reverted."""

    @abstractmethod
    def prepare(self, machine: MachineT, spec: Spec, lease: Lease) -> Change:
        """Return the change that injects the fault, with its undo steps, without applying it."""

    @abstractmethod
    def verify(self, machine: MachineT, spec: Spec, lease: Lease) -> Effect:
        """Observe the targets after injection, and report whether the fault took effect."""

    def check(self, machine: MachineT, spec: Spec) -> None:
        """Check before the game day that the targets support this fault; raise ``FaultRefused`` if not."""

    def pairs(self, targets: Sequence[NodeRef], nodes: Sequence[NodeRef], rng: random.Random) -> frozenset[Pair]:
        """The node pairs whose traffic the fault disturbs. If its harm is ``cut``, the blast radius counts them."""
        return frozenset()

    def is_over(self, machine: MachineT) -> bool:
        """Whether it has run its course, so that its ``for`` need not be awaited. Asked only on Kubernetes."""
        return False

    def remains(self, machine: MachineT, spec: Spec) -> str:
        """What is left of it that will hurt again, as a clause. A drill asks while its load seems to have recovered."""
        return ""

    def verify_end(self, machine: MachineT, spec: Spec, lease: Lease, restarted: Sequence[str]) -> Effect | None:
        """Just before reverting, verify the fault again if any nodes were ``restarted`` externally; else None."""
        if not restarted:
            return None
        state, detail, _ = self.verify(machine, spec, lease)
        return Effect(state, f"{', '.join(restarted)} restarted in the middle of the fault; after that: {detail}")

    def count_hits(self, machine: MachineT, spec: Spec, lease: Lease) -> Effect | None:
        """Just before reverting a network fault, say what it has hit of the application's own traffic; else None."""
        return None

    @classmethod
    def resources(cls) -> tuple[Resource, ...]:
        """The node resources that this fault may disturb, including the process if the fault can end it."""
        return (*cls.disturbs, "process") if cls.ends_process else cls.disturbs

    @classmethod
    def has_duration(cls) -> bool:
        """Whether its action has a ``for``."""
        return cls.outlasts_injection or not cls.permanent

    @classmethod
    def suits_external(cls) -> bool:
        """Whether it can be injected into nodes that Blackstart did not deploy."""
        return all(getattr(capability, "external", True) for capability in cls.requires)

    @classmethod
    def missing(cls, machine: type[Machine]) -> list[str]:
        """The required capabilities that a type of machine lacks."""
        return [capability.__name__ for capability in cls.requires if not issubclass(machine, capability)]
