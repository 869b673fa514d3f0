"""The interface of a fault: how to undo it, how to bring it in, and how to see it, each for one victim.

All else is done for it: the playbook's action and schema, plan and budget, journal, lease and reaper, the words in
reports. The undo is data, a list of privileged operations. So it can be journalled before anything happens, and be
carried out by a reaper that knows nothing of the fault, on this machine or on a host that has lost its controller.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar, Generic, Literal, NamedTuple, TypeVar

from blackstart.options import Strict
from chaos.errors import InputError, PlatformError

if TYPE_CHECKING:
    from cluster.runtime.host import Host
    from cluster.sim.simulation import Simulation

EffectState = Literal["confirmed", "not-confirmed", "mismatch"]
Harm = Literal["none", "cut", "down"]
Step = tuple[str, dict[str, Any]]
"""An operation of :mod:`cluster.runtime.hostops` or :mod:`cluster.runtime.victimops`, with its arguments."""


class FaultUnavailable(PlatformError):
    """The machine has no mechanism for this fault; the text names the alternative."""


class FaultRefused(InputError, FaultUnavailable):
    """This victim cannot have this fault. Nothing was touched."""


class Effect(NamedTuple):
    """What reading a fault back showed."""

    state: EffectState
    detail: str

    @classmethod
    def of(cls, as_asked: bool, detail: str) -> Effect:
        return cls("confirmed" if as_asked else "mismatch", detail)

    @classmethod
    def worst(cls, effects: Mapping[str, Effect]) -> Effect:
        """One effect for those of several victims."""
        for state in ("mismatch", "not-confirmed", "confirmed"):
            if told := [f"{name}: {effect.detail}" for name, effect in effects.items() if effect.state == state]:
                return cls(state, "; ".join(told[:3]) + (f"; and {len(told) - 3} more" if told[3:] else ""))
        return cls("not-confirmed", "it had no target")


ENDED = Effect("not-confirmed", "it ended before the fault could be read back, and the cause is not known")


def step(operation: str, /, **args: Any) -> Step:
    return operation, args


@dataclass(frozen=True, slots=True, kw_only=True)
class Victim:
    """A running node, container or service on a host, as one fault sees it."""

    host: Host
    """Carries out privileged operations on its machine."""
    name: str
    tag: str
    """The name for whatever this fault makes for this victim: letters, digits and underscores."""
    process: Sequence[int]
    """Id and start time of its first process."""
    network: Sequence[int] | None
    """The process whose network namespace it has; None on a host, where it has the machine's."""
    cgroup: str | None = None
    """The control group that holds it alone, if there is one."""
    data: str = ""
    peers: Sequence[str] | None = None
    """The addresses that :meth:`Kind.peers` selects; None for everybody."""
    others: Sequence[tuple[str, int]] = ()
    """Running peers that may be probed: address, and a port that it listens on, or 0."""
    spared: tuple[str, int] | None = None
    """The controller's address and the port of sshd, between which no packet may be harmed."""
    service: Mapping[str, Any] | None = None
    """On a host: its unit, or its pidfile and start command."""
    clock_file: str = ""
    """Where a node of our own database reads the offset of its clock."""
    env: Mapping[str, str] | None = None
    """A container's settings for libfaketime."""
    lease_s: float = 0.0


class Simulated(NamedTuple):
    """A fault that is in on one simulated node: what it was seen to do, and how to end it."""

    effect: Effect
    heal: Callable[[], None]


class Mechanism(NamedTuple):
    """Something that a kernel may lack, and the command that shows it. It is tried in an empty network namespace."""

    what: str
    argv: tuple[str, ...]
    stdin: str | None = None


class NoOptions(Strict):
    """There are none."""


Options = TypeVar("Options", bound=Strict)


class Kind(ABC, Generic[Options]):
    """One kind of fault; its docstring is what users read. An instance serves one victim: :meth:`undo`, then
    :meth:`inject`, then :meth:`verify`. A plan calls :meth:`undo` alone."""

    name: ClassVar[str]
    takes: ClassVar[type[Strict]] = NoOptions
    """The model of the action's ``with``."""
    verb: ClassVar[str]
    """For reports: zone b *was frozen*."""
    undone: ClassVar[str]
    """For plans: what the undo does."""
    example: ClassVar[Mapping[str, Any]] = {}
    """The options with which the self-test tries it."""
    needs: ClassVar[tuple[Mechanism, ...]] = ()
    needs_disk: ClassVar[bool] = False
    """The victim's data must have a file system of its own."""
    ends_process: ClassVar[bool] = False
    """The victim may die of it, and is started again at the end if it did."""
    occupies: ClassVar[str] = ""
    """Kinds with the same word here cannot be in on one victim at once. No kind can twice."""

    def __init__(self, options: Mapping[str, Any]) -> None:
        self.options: Options = self.takes.model_validate(options)  # type: ignore[assignment]

    @abstractmethod
    def undo(self, victim: Victim) -> list[Step]:
        """The steps that lift it, however far it got and however often they run. Changes nothing. Raises
        :class:`FaultRefused` where this victim cannot have it."""

    @abstractmethod
    def inject(self, victim: Victim) -> None: ...

    @abstractmethod
    def verify(self, victim: Victim) -> Effect:
        """Meet the effect as the victim does."""

    def baseline(self, victim: Victim) -> None:
        """Note what :meth:`verify` will compare with. Called for all victims before the first is hit."""

    def renewal(self, victim: Victim) -> list[Step]:
        """The steps that keep it in, where it would lapse by itself after its lease. Each gets ``lease_s``."""
        return []

    def harm(self) -> Harm:
        """What the budget counts: the victim as down, as cut from its peers, or as well."""
        return "down"

    def peers(self) -> Sequence[str] | None:
        """Selectors of the other side; None for everybody."""
        return None

    def simulate(self, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
        """The same on a simulated node. A kind without this is refused there."""
        raise NotImplementedError

    def refusal(self, *, simulated: bool) -> str | None:
        """Why no simulated node, or no real one, can have it with these options."""
        if simulated and type(self).simulate is Kind.simulate:
            return f"{self.name} needs a real kernel"
        return None

    @classmethod
    def about(cls) -> str:
        return " ".join((cls.__doc__ or "").split())
