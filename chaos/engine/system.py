"""The interfaces through which the game day engine uses a system: its clock, load, observer and fault injection.

A game day needs these besides :class:`blackstart.System`.

:mod:`chaos.systems` provides these for any plug-in or target file, and :mod:`cluster.gameday` for
Blackstart's own database. The engine does not know whether nodes are containers, processes or coroutines.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence, Set
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, runtime_checkable

from blackstart.system import System
from chaos.actions import Planned
from chaos.engine.drill.options import DrillOptions
from chaos.engine.host_sampler import Unmarked, host_sampled
from reports.judges.alerts.selector import is_of_canaries
from reports.judges.customers import is_of_customers
from reports.rundir import Event
from reports.rundir.events import Emit
from reports.rundir.probes import Probe

if TYPE_CHECKING:
    from blackstart.capabilities import Damage
    from blackstart.change import Effect
    from blackstart.fault import Spec
    from blackstart.nodes import Disturbance, NodeRef
    from chaos.engine.corruption import CorruptionLedger
    from chaos.engine.probes.asking import ProbeTarget
    from chaos.engine.stop import StopRequest
    from chaos.engine.view import View
    from chaos.playbook.moments import Moment
    from reports.rundir import CheckResult, Operation, RunDir, Verdict
    from reports.rundir.records import Cache, Promises

Ask = Callable[[str, float], str | None]
"""``ask(prompt, timeout_s)``: a person's answer, or None without one in time."""
Line = dict[str, Any]
Work = Iterator[float]
"""A task that yields the times, on the run's clock, at which it resumes."""


@dataclass(frozen=True, slots=True)
class RunOptions:
    """The settings of a run that are not in its playbook, such as the runtime and the output directory."""

    runtime: str | None = None
    out: Path = Path("runs")
    plant: str | None = None
    plant_path: Path | None = None
    keep: bool = False
    ask: Ask | None = None
    cluster: str | None = None
    """The id of a running cluster to play on."""
    flags: Mapping[str, str] | None = None
    """For a remote runtime."""
    accepted: Sequence[str] = ()
    """The labels of the claims that may stay untested."""
    drill: DrillOptions = field(default_factory=DrillOptions)
    earlier: Sequence[Operation] = ()
    """Operations of earlier runs on the same system, whose items are to be read again at the end."""


def is_refusal(answer: str) -> bool:
    """Whether a person's answer to :data:`Ask` ends the run."""
    return answer.strip().lower() in {"n", "no", "stop", "abort"}


# Time.


class RunLog(Protocol):
    """The interface for appending events to a run's timeline."""

    def append(self, event: str, **fields: Any) -> Event:
        """Append an event to the timeline with the current time, and return the written record."""
        ...

    def close(self) -> None: ...


class Clock(Protocol):
    """The clock of a run: seconds since it began."""

    def begin(self, run: RunDir) -> tuple[RunDir, RunLog]:
        """Start the run's clock. Returns the run directory and the event log, both timed by this clock."""
        ...

    def now(self) -> float: ...

    def sleep(self, seconds: float) -> None:
        """Sleep for ``seconds``. Raises :class:`~chaos.engine.stop.Stopped` as soon as the run is asked to end."""
        ...

    def pause(self, seconds: float) -> None:
        """Sleep during the closing phases; only a second Ctrl-C interrupts it."""
        ...


class Scheduler(Protocol):
    """The interface for running a game day's actions concurrently, in real or virtual time."""

    def carry_out(self, works: Sequence[Work]) -> None:
        """Run the tasks concurrently. Returns early if a stop is requested."""
        ...

    def keep_looking(self, look: Callable[[], None]) -> Callable[[], None]:
        """Call ``look`` about twice a second while actions run. Returns a function that cancels this."""
        ...


# The components of a run.


class Load(Protocol):
    """The interface of a run's load generator, whose recorded requests the checkers examine."""

    @property
    def started(self) -> bool: ...

    def start(self) -> None: ...

    def stop(self) -> list[str]:
        """Stop the load and wait for requests in flight. Returns any error messages."""
        ...

    def recent(self, seconds: float) -> list[Line]:
        """The load's per-second statistics that lie wholly within the last ``seconds``."""
        ...

    def died(self) -> str | None:
        """Why a client exited unexpectedly; None while all run."""
        ...

    def sweep(self, limit_s: float, check: Callable[[], None]) -> Line:
        """Do a final strongly consistent read of every key. Returns ``keys``, ``answered`` and ``problems``."""
        ...


class LoadAlarms(Protocol):
    """The interface of the alarms on the load's own requests."""

    def follow(self, lines: Mapping[str, Sequence[Line]]) -> None: ...

    def has_data_for(self, alarm: str) -> bool: ...


ProbeFollower = Callable[[Sequence[Probe], float], None]
"""Is given the newest probes and the boot clock's time, several times a second."""


class Canaries(Protocol):
    """The interface of a run's canaries, which probe the system from every zone and raise alarms."""

    followers: list[ProbeFollower]

    @property
    def customers(self) -> LoadAlarms: ...

    def start(self) -> None: ...

    def stop(self) -> list[str]: ...

    def firing(self) -> list[str]:
        """The names of the alarms that are currently firing."""
        ...

    def died(self) -> str | None: ...


class Alerts(Protocol):
    """The interface of a watch on the user's own alerts, which are named as in playbooks."""

    def start(self) -> None: ...

    def stop(self) -> None: ...

    def is_firing(self, name: str) -> bool | None:
        """None if that is not known."""
        ...

    def has_fired(self, name: str) -> bool: ...


class Practice(Protocol):
    """The interface of a game day's dealings with its system's monitor. The methods are called in this order."""

    def begin(self, is_disturbing: Callable[[], bool]) -> None:
        """Raises ``Deviation`` unless the system is well. From then on, a real alarm stops the run."""
        ...

    def permit(self) -> None:
        """Raises ``InputError`` if no fault may begin now."""
        ...

    def await_recovery(self) -> None: ...

    def prove(self, verdict: Verdict) -> None:
        """Tell the monitor which of its alarms the faults have fired."""
        ...


class EvidenceReader(Protocol):
    """Collects evidence for the checkers besides the load's history, for example from the table's stream."""

    def finish(self, check: Callable[[], None]) -> None:
        """Complete and store the evidence after writes have stopped. ``check`` raises to cancel."""
        ...


class Watch(Protocol):
    """The interface for observing a system: which nodes respond, which lead, and how its groups are replicated."""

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
        """Wait until a fresh cluster view satisfies ``what``; return False on timeout or when ``stop()`` is true."""
        ...


class Injection(Protocol):
    """A fault prepared for specific targets, to inject, verify and revert. Nothing changes before :meth:`inject`."""

    @property
    def damage(self) -> Sequence[Damage]:
        """The byte ranges on disk that the fault corrupts permanently; empty for a fault that can be reverted."""
        ...

    @property
    def no_path(self) -> Sequence[str]:
        """Zones whose canaries have no path to any router while the fault is active."""
        ...

    def inject(self) -> str:
        """Inject the fault and return a description. Raises :class:`~blackstart.errors.TargetChanged`, with nothing
        done, if a target has changed since the fault was prepared."""
        ...

    def verify(self) -> Effect:
        """Observe the targets and report whether the injected fault took effect."""
        ...

    def heal(self) -> Effect | None:
        """Revert the fault; idempotent. Returns its verification result if that is known only after reverting."""
        ...


class Faults(Protocol):
    """The interface through which a game day checks and prepares faults for a system's nodes."""

    def preflight(self, kind: str, spec: Spec) -> None:
        """Raise if this system has no mechanism for the fault."""
        ...

    def prepare(self, kind: str, fault_id: str, spec: Spec) -> Injection:
        """Plan a fault for its targets and return it ready to inject, without changing the system."""
        ...

    def close(self) -> None:
        """Stop renewing leases. Active faults can still be reverted."""
        ...


class Procedure(Protocol):
    """The interface of a playbook action that takes many steps and has no undo, such as a deployment."""

    def prepare(self, action: Planned) -> None:
        """Validate and set up an action before the load starts. Raises ``InputError`` if it cannot work."""
        ...

    def play(
        self, action: Planned, turn: AbstractContextManager[Any], under_fault: Callable[[], Collection[str]]
    ) -> Iterator[float]:
        """Run the action, yielding the seconds to wait between steps. No fault is injected while ``turn`` is held."""
        ...


@runtime_checkable
class Lingering(Protocol):
    """An injected fault that can tell a repair from a respite."""

    def remains(self) -> str:
        """What is left of it that will hurt again, as a clause; empty if nothing is."""
        ...


class JudgingProcedure(Procedure, Protocol):
    """A multi-step playbook action that adds claims of its own to the verdict, as a rehearsed restore does."""

    checks: list[CheckResult]
    has_given_up: bool
    """Whether it has left the system in a state from which it will not recover."""

    def join(self, records: RunRecords, stop: StopRequest) -> None:
        """Become a part of a game day."""
        ...


@dataclass(frozen=True, slots=True)
class About:
    """The description of the system under test that is stored in a run's plan."""

    kind: str
    cluster: str
    shared: Sequence[str]
    """Sentences for the report on the resources that all zones share."""
    unseen: frozenset[str] = field(default=frozenset())
    """Checks that this system has no evidence for."""
    unmarked: Unmarked = "nowhere"
    """Where on this machine it may have processes that are indistinguishable from unrelated ones."""
    promises: Promises | None = None
    own_faults: Mapping[str, str] = field(default_factory=dict)
    """The faults that only this system can have, in words by their action, for the list of what was not tested."""
    left_out: Sequence[str] = ()
    """Sentences on what the playbook asks for and this system cannot play, for the same list."""
    in_process: bool = False
    """Whether its nodes are part of this process, so that its faults can harm nothing else."""
    copies: Collection[str] = ()
    """The ids of the private copies of the command that plays it, which may become more."""
    nodes_move: bool = False
    """Whether a node may change its zone and rack during a run."""
    caches: Sequence[Cache] = ()


class RunRecords(NamedTuple):
    """The places where a system records evidence: the run directory, the event callback, the corruption ledger."""

    run: RunDir
    emit: Emit
    ledger: CorruptionLedger


class Placement(Protocol):
    """The whereabouts and the own limits of nodes that an orchestrator moves."""

    def nodes(self) -> Sequence[NodeRef]:
        """All nodes, with the zones and racks that they have now."""
        ...

    def over_budget(self, down: Collection[str]) -> str:
        """Why the orchestrator's rules forbid these nodes to be down together now; empty if they allow it."""
        ...


class Targets(NamedTuple):
    """What a playbook's actions operate on: a system's nodes, their observer, and its faults and procedures."""

    nodes: Sequence[NodeRef]
    watch: Watch
    faults: Faults
    procedures: Mapping[str, Procedure] = {}
    """By the kind of action."""
    active_harm: Callable[[], Sequence[Disturbance]] = tuple
    """The impact of each active fault, from any source. Not needed if only one method can inject faults."""
    watch_for: Callable[[Moment], Callable[[], bool]] | None = None
    """Begins to watch for a moment, and returns the function that tells whether it has come."""
    placement: Placement | None = None
    is_over: Callable[[Injection], bool] | None = None
    """Whether a fault has come to its end before its time, if any can."""


class Parts(NamedTuple):
    """The components of a game day, such as its targets, load and canaries; available after warm-up."""

    targets: Targets
    load: Load
    canaries: Canaries | None = None
    gone: Callable[[], str | None] = lambda: None
    """A message if the system was removed during the run, else None."""
    readings: Sequence[EvidenceReader] = ()
    probe_target: Callable[[str], ProbeTarget] | None = None
    """How a probe reaches the node that it names."""
    in_vain: Callable[[], str | None] = lambda: None
    """A message while no operation of the user's own load has succeeded, else None."""
    alerts: Alerts | None = None
    has_given_up: Callable[[], bool] = lambda: False
    """Whether an action has left the system in a state from which it will not recover."""
    is_of_a_journey: Callable[[str], bool] = lambda route: False
    out_of_service: Callable[[], Set[str]] = frozenset
    """What serves nobody at the moment, each as a clause, if the system can tell."""
    practice: Practice | None = None

    def is_firing(self, name: str) -> bool | None:
        """Whether an alarm of the canaries or an alert of the user's is firing; None if that is not known."""
        if self.canaries is not None and is_of_customers(name) and not self.canaries.customers.has_data_for(name):
            return None
        if self.canaries is not None and is_of_canaries(name):
            return name in self.canaries.firing()
        return None if self.alerts is None else self.alerts.is_firing(name)


class InstrumentedSystem(System):
    """A system together with its load, canaries and observers."""

    about: About
    clock: Clock
    scheduler: Scheduler
    records: RunRecords
    """Assigned before :meth:`set_up` is called."""

    @abstractmethod
    def warm_up(self) -> Parts:
        """Wait until the system is healthy and the load is ready to start."""

    def host_sampled(self) -> AbstractContextManager[None]:
        """Within the block, record who uses the processors of the controller's machine."""
        if self.about.kind == "simulated":
            return nullcontext()
        return host_sampled(self.records.run.host, self.clock.now, self.about.cluster, self.about.unmarked)

    def live_checks(self) -> list[CheckResult]:
        """The results of checks that ran during the game day and cannot be repeated from the run directory."""
        return []


@runtime_checkable
class OnHost(Protocol):
    """A system that creates resources on the host and could leak them."""

    def look_before(self) -> None: ...

    def look_after(self) -> None:
        """After tear-down, record any resources that the run has left behind on the host."""
        ...


def unhealthy(system: System) -> list[str]:
    """Each node that is down or fails its health check, with the reason."""
    found = []
    for node in system.nodes:
        try:
            why = "it is not running" if system.machine.process(node) is None else system.health(node)
        except Exception as error:
            why = f"its health check failed: {error}"
        if why:
            found.append(f"{node}: {why}")
    return found
