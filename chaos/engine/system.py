"""What a game day needs of the system that it breaks.

:class:`~chaos.engine.game.GameDay` knows the phases and :class:`~chaos.engine.method.Method` the actions; neither knows
whether nodes are containers, processes or coroutines. A system fills in the protocols below. Only :class:`System` is
required whole; a system that cannot be looked into has no :class:`Inspector`, and says in :class:`About` which checks
it has no evidence for.

Other people's systems are :class:`chaos.systems.external.system.ExternalSystem`.
Ours are :class:`chaos.systems.dynamo.deployed.ClusterSystem` (docker and local, on the machine's clock) and
:class:`chaos.systems.dynamo.simulated.system.SimulatedSystem` (virtual time). ``tests/helpers/platform/smallest_system.py`` is the
smallest one that plays a whole game day. A system on the real clock can use :mod:`chaos.engine.realtime`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, runtime_checkable

if TYPE_CHECKING:
    from blackstart.capabilities import Damage
    from blackstart.change import Effect
    from blackstart.fault import Spec
    from blackstart.nodes import Disturbance, NodeRef
    from chaos.engine.corruption import CorruptionLedger
    from chaos.engine.host_sampler import Unmarked
    from chaos.engine.probes.asking import ProbeTarget
    from chaos.systems.dynamo.actions.restores import ApiAccess
    from chaos.systems.dynamo.releases.fleet import DeployableFleet
    from chaos.systems.dynamo.watch import View
    from reports.rundir import CheckResult, DamageEntry, RunDir, Scrub

Emit = Callable[..., object]
"""``emit(event, **fields)`` writes an event to the run's timeline."""
Ask = Callable[[str, float], str | None]
"""``ask(prompt, timeout_s)``: a person's answer, or None without one in time."""
Line = dict[str, Any]
Work = Iterator[float]
"""Something that takes its time: it yields the moments, on the run's clock, at which it goes on."""


@dataclass(frozen=True, slots=True)
class RunOptions:
    """How a run is to be played, besides its playbook."""

    runtime: str | None = None
    out: Path = Path("runs")
    plant: str | None = None
    plant_path: Path | None = None
    keep: bool = False
    ask: Ask | None = None
    cluster: str | None = None
    """The id of a running cluster to play on."""


# Time.


class RunLog(Protocol):
    """A run's timeline."""

    def append(self, event: str, **fields: Any) -> dict[str, Any]:
        """Write one event that happens now; returns it as written."""
        ...

    def close(self) -> None: ...


class Clock(Protocol):
    """The clock of a run: seconds since it began."""

    def begin(self, run: RunDir) -> tuple[RunDir, RunLog]:
        """Let the run begin now. Returns its directory and its timeline, both on this clock."""
        ...

    def now(self) -> float: ...

    def sleep(self, seconds: float) -> None:
        """Let time pass. Raises :class:`~chaos.engine.stop.Stopped` as soon as the run is asked to end."""
        ...

    def pause(self, seconds: float) -> None:
        """Let time pass at the end of a run, which only a second Ctrl-C cuts short."""
        ...


class Scheduler(Protocol):
    """Does things at their time."""

    def carry_out(self, works: Sequence[Work]) -> None:
        """Carry out all of them, each at its own moments. Ends early where the run is asked to end."""
        ...

    def keep_looking(self, look: Callable[[], None]) -> Callable[[], None]:
        """Call ``look`` about twice a second while actions are carried out; returns what ends that."""
        ...


# Those who take part.


class Load(Protocol):
    """The clients whose history is the evidence."""

    @property
    def started(self) -> bool: ...

    def start(self) -> None: ...

    def stop(self) -> list[str]:
        """End arrivals and wait for what is in flight. Returns what went wrong, in sentences."""
        ...

    def recent(self, seconds: float) -> list[Line]:
        """The statistics of the seconds that lie wholly within the last ``seconds``."""
        ...

    def died(self) -> str | None:
        """Why a client ended that was not asked to; None while all run."""
        ...

    def sweep(self, limit_s: float, check: Callable[[], None]) -> Line:
        """Read every key once more, strongly: ``keys``, ``answered`` and ``problems``."""
        ...


class Canaries(Protocol):
    """The probes of every zone, and their alarms."""

    def start(self) -> None: ...

    def stop(self) -> list[str]: ...

    def firing(self) -> list[str]:
        """Names of the alarms that are on."""
        ...

    def died(self) -> str | None: ...


class EvidenceReader(Protocol):
    """Gathers evidence of its own beside the load, such as a consumer of the table's stream."""

    def finish(self, check: Callable[[], None]) -> None:
        """Nothing is written any more: complete the evidence, and store it. ``check`` raises where that must end."""
        ...


class Watch(Protocol):
    """Knows who answers, who leads, and which groups have all their voters."""

    @property
    def view(self) -> View: ...

    @property
    def roles(self) -> dict[str, str]:
        """The role of every node that can be asked for its status."""
        ...

    @property
    def redundancy(self) -> float:
        """The share of groups that have a leader and all their voters."""
        ...

    def wait_for(self, what: Callable[[View], bool], limit_s: float, stop: Callable[[], bool]) -> bool:
        """Return True once a fresh view satisfies ``what``; False at the limit or when ``stop`` says so."""
        ...


class Injection(Protocol):
    """One fault for certain targets. Nothing has happened before :meth:`inject`."""

    @property
    def damage(self) -> Sequence[Damage]:
        """Bytes that it changes for good; empty for a fault that is undone."""
        ...

    @property
    def no_path(self) -> Sequence[str]:
        """Zones whose canaries have no path to any router while it is in."""
        ...

    def inject(self) -> str:
        """Inject it, and return a description. Raises :class:`~blackstart.errors.TargetChanged`, with nothing done,
        if a target has changed since the fault was prepared."""
        ...

    def verify(self) -> Effect:
        """Read the effect back."""
        ...

    def heal(self) -> Effect | None:
        """Undo it. Idempotent. Returns an effect where only healing could show it."""
        ...


class Faults(Protocol):
    """What can be done to the nodes."""

    def preflight(self, kind: str, spec: Spec) -> None:
        """Raise where this system has no mechanism for the fault."""
        ...

    def prepare(self, kind: str, fault_id: str, spec: Spec) -> Injection:
        """Decide everything about a fault, and touch nothing."""
        ...

    def close(self) -> None:
        """No fault is to last any longer; those that are in can still be healed."""
        ...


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


# The whole.


@dataclass(frozen=True, slots=True)
class About:
    """What the run's plan says of a system."""

    kind: str
    cluster: str
    shared: Sequence[str]
    """What all zones have in common, which a reader must know; sentences."""
    unseen: frozenset[str] = field(default=frozenset())
    """Checks that this system has no evidence for."""
    unmarked: Unmarked = "nowhere"
    """Where on this machine it may have processes that cannot be told from other people's."""


class RunRecords(NamedTuple):
    """Where a system writes what it sees."""

    run: RunDir
    emit: Emit
    ledger: CorruptionLedger


class Targets(NamedTuple):
    """The nodes, who knows their state, and what can be done to them."""

    nodes: Sequence[NodeRef]
    watch: Watch
    faults: Faults
    fleet: DeployableFleet | None = None
    """None where the nodes cannot be given another release."""
    grow: Callable[[Sequence[str]], None] | None = None
    """Starts one more storage node in each of these racks."""
    active_harm: Callable[[], Sequence[Disturbance]] = tuple
    """What each active fault disturbs, whoever injected it. Not needed where only one method can inject faults."""


class Parts(NamedTuple):
    """Those who take part in a run, once the system serves."""

    targets: Targets
    load: Load
    canaries: Canaries | None = None
    inspector: Inspector | None = None
    gone: Callable[[], str | None] = lambda: None
    """Who removed the system during the run; None while it is there."""
    readings: Sequence[EvidenceReader] = ()
    probe_target: Callable[[str], ProbeTarget] | None = None
    """How a probe reaches the node that it names."""
    api: ApiAccess | None = None


class System(Protocol):
    """Nodes that are deployed, broken and taken down as one."""

    @property
    def about(self) -> About: ...

    @property
    def clock(self) -> Clock: ...

    @property
    def scheduler(self) -> Scheduler: ...

    def deploy(self, records: RunRecords) -> None: ...

    def warm_up(self) -> Parts:
        """Return once the load's table is there and every group has its voters."""
        ...

    def tear_down(self) -> None:
        """Close everything and leave nothing behind, however far the run had come."""
        ...


@runtime_checkable
class OnHost(Protocol):
    """A system that makes things on the host, and could leave some of them there."""

    def look_before(self) -> None: ...

    def look_after(self) -> None:
        """Write down how the host has changed."""
        ...


@runtime_checkable
class Transparent(Protocol):
    """A system with checks that run inside it, and cannot be repeated from the run directory."""

    def live_checks(self) -> list[CheckResult]: ...
