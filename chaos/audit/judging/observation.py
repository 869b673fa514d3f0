"""The evidence that an audit takes from one run of an experiment. Times are seconds since its game day began."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from chaos.audit.model.layout import Link
from chaos.systems.troubles import Trouble
from reports.judges.audit import Writes
from reports.judges.harm.baseline import Request
from reports.judges.harm.recovery import Standing, standing_of
from reports.judges.pressure import LINGERS_S, HostPressure
from reports.rundir import CheckResult
from reports.rundir.host import HostSample
from reports.rundir.verdict import AlertReview

TAIL_S = 3.0
"""The last seconds of a run."""
CROWDED_SHARE, CROWDED_SAMPLES = 0.9, 3
"""A machine is crowded if so much of its processor time is in use for so many seconds in a row."""
CROWDED_WAIT = 0.5
"""And the run must have waited for a core as long as half of the machine's time."""


class Host(NamedTuple):
    """How busy the machine was."""

    busy_at_the_end: bool = False
    """Whether other processes competed for the processors throughout the last requests."""
    busy_while_recovering: bool = False
    """Whether they did so at any time after the fault."""
    crowded: bool = False
    """Whether the processors were all in use for a while, by whatever."""
    was_busy: bool = False
    """Whether the run waited for other processes at any time."""
    crowded_at_the_end: bool = False

    @classmethod
    def of(cls, samples: Sequence[HostSample], healing_s: float, ended_s: float) -> Host:
        pressure = HostPressure(samples)
        busy_at_the_end = pressure.covers((ended_s - TAIL_S, ended_s))
        busy_while_recovering = bool(pressure.describe(healing_s, ended_s))
        crowded_at_the_end = was_crowded([sample for sample in samples if sample.end_s > ended_s - LINGERS_S])
        return cls(
            busy_at_the_end, busy_while_recovering, was_crowded(samples), bool(pressure.periods()), crowded_at_the_end
        )


def was_crowded(samples: Sequence[HostSample]) -> bool:
    in_a_row = 0
    for sample in samples:
        is_full = sample.own + sample.other + sample.steal + sample.unattributed >= CROWDED_SHARE
        # With its weight, a run need not wait for processors that others use.
        has_waited = sample.waited is None or sample.waited >= CROWDED_WAIT
        in_a_row = in_a_row + 1 if is_full and has_waited else 0
        if in_a_row == CROWDED_SAMPLES:
            return True
    return False


@dataclass
class Services:
    """How the services and workers came back."""

    checked: int = 0
    """The number of containers that were looked at."""
    changes: dict[str, list[tuple[float, bool]]] = field(default_factory=dict)
    """By service, when it became healthy or unhealthy."""
    working_since_s: dict[Link, float] = field(default_factory=dict)
    """When each worker was seen to take jobs again."""
    down: dict[str, Trouble] = field(default_factory=dict)
    """Those that were unhealthy, or took no jobs, when their time was up."""
    returned_s: dict[str, float] = field(default_factory=dict)
    """Those of them that were only starting, and when they came back after all."""
    is_final: bool = False
    """Whether a longer wait would have changed nothing, because nothing starts a service that has exited."""
    watched_s: float = 0.0
    """Until when the workers were awaited."""
    uncounted: dict[str, str] = field(default_factory=dict)
    """By queue, why it is not known whether all parts of its workers are back."""
    unobservable: str = ""
    """Why the workers could not be seen at all."""

    @property
    def doubt_about_workers(self) -> str:
        """Why it is not known whether all workers are back; empty if it is."""
        return self.unobservable or next(iter(self.uncounted.values()), "")

    def standings(self) -> dict[str, Standing]:
        """Those of the services that came back in time, and of each worker with its queue."""
        standings = {name: standing_of(changes) for name, changes in self.changes.items() if name not in self.down}
        for (worker, queue), since_s in self.working_since_s.items():
            standings[f"{worker} on {queue}"] = standing_of([(since_s, True)])
        return standings


@dataclass
class Stored:
    """What has become of the data in files and stores."""

    corrupt: dict[str, str] = field(default_factory=dict)
    """What is wrong with SQLite files afterwards, by path."""
    intact: list[str] = field(default_factory=list)
    vanished: dict[str, str] = field(default_factory=dict)
    """What new containers lack, by service."""
    lost_at_stop: dict[str, str] = field(default_factory=dict)
    """What even the same containers lack after a restart, by service."""
    kept: list[str] = field(default_factory=list)
    """The stores and journeys whose writes they still have."""
    doubts: dict[str, str] = field(default_factory=dict)
    """What could not be judged, by the label of its gap."""


class Exposure(NamedTuple):
    """The writes that one journey began during the fault."""

    attempted: int
    stored: int
    """Whatever their answer."""
    struck: int = 0
    """Those that have failed, or have waited for as long as a lost response takes."""
    done: int | None = None
    """If it awaits work in the background: about how many of the stored ones were done before the fault ended."""


@dataclass
class Observation:
    """The evidence of one run: its requests, services, stored data and logs, and how busy the machine was."""

    run: str = ""
    trouble: str = ""
    """Why it proves nothing."""
    has_not_begun: bool = False
    """Whether the copy or its load did not work even before the fault."""
    has_left_a_fault: bool = False
    """Whether Blackstart has failed to revert a fault, as when something holds a disk. The copy then has it still."""
    was_idle: bool = False
    """Whether its fault on the network hit none of the application's traffic."""
    hits: int = 0
    """How many packets or requests it is known to have hit."""
    is_first: bool = False
    """Whether it was the first run on a new copy."""
    is_on_a_clone: bool = False
    """Such a copy has the data of discovery, and with them perhaps what that has used up of a quota."""
    injected_s: float = 0.0
    """When the injection began, since a fault may do harm before it is wholly in place."""
    struck_s: float = 0.0
    """When the fault was wholly in place. One that only prepares it, such as a slow disk, does not count."""
    healing_s: float = 0.0
    ended_s: float = 0.0
    requests: dict[str, list[Request]] = field(default_factory=dict)
    """By route, in the order of sending."""
    answers_without_load: bool = False
    """Whether the load's URLs worked once it had ended. They are asked only on a busy host."""
    redirected: dict[str, str] = field(default_factory=dict)
    """Where new containers send the routes that the old ones answered with a page."""
    services: Services = field(default_factory=Services)
    stored: Stored = field(default_factory=Stored)
    host: Host = field(default_factory=Host)
    cores: float = 0.0
    """How many processors the copy and its load have kept busy in a typical second; of several copies, all."""
    logs: dict[str, str] = field(default_factory=dict)
    """What each service has printed meanwhile."""
    rates: Mapping[Link, float] = field(default_factory=dict)
    """Packets with requests per second, during the fault."""
    writes: Writes | None = None
    journey: CheckResult | None = None
    """If the load has journeys, or declares its writes."""
    journey_error: str = ""
    """The error of the request that has ended a journey's proof, or else the last one of its final reads."""
    exposures: Mapping[str, Exposure] = field(default_factory=dict)
    """By journey."""
    ceased_work: Collection[str] = ()
    """The requests that were confirmed again after the fault, and whose work was never done again."""
    stated: Sequence[CheckResult] = ()
    """The failed assertions and the checks of a locustfile."""
    rehearsed: Sequence[CheckResult] = ()
    """The claims of a restore or an upgrade."""
    alerts: AlertReview | None = None

    @property
    def waited_s(self) -> float:
        return max(self.ended_s, self.services.watched_s) - self.healing_s
