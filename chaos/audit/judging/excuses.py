"""The one place that decides whether something that an audit has seen counts against the project. Pure.

Each rule looks at typed evidence, and applies an excuse of :mod:`blackstart.excuses`.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from enum import Enum, auto
from typing import NamedTuple

from blackstart.excuses import Excuse, Excused
from chaos.audit.judging.ending import OF_SERVICES, Ending, Sign, Symptom
from chaos.audit.judging.errors import is_refusal
from chaos.audit.judging.observation import Host, Observation
from chaos.audit.judging.routes import Waiting
from chaos.audit.judging.suspects import FACTS, OF_DATA, TIMED, Suspect
from chaos.audit.model.layout import Store
from chaos.audit.planning.effects import LIMITS
from chaos.systems.caches import CACHE_LABEL
from chaos.systems.troubles import Cause
from reports.judges.harm.baseline import RequestCounts
from reports.judges.harm.course import State
from reports.judges.harm.work import is_work

QUIET_MACHINE = "run it again on a quiet machine"


class Effect(Enum):
    """What something that was seen does to the verdict."""

    COUNTS = auto()
    LEAVES_OPEN = auto()
    """It is a gap, unless another run settles it."""
    PASSES = auto()


class Ruling(NamedTuple):
    """The effect of something that was seen, with the excuse that has lessened it, and what the user can change."""

    effect: Effect
    excuse: Excuse | None = None
    advice: str = ""

    def record(self, what: str) -> tuple[Excused, ...]:
        return () if self.excuse is None else (self.excuse.of(what),)


COUNTS = Ruling(Effect.COUNTS)
BUSY_HOST = Ruling(Effect.LEAVES_OPEN, Excuse.BUSY_HOST, f"the host was busy, so {QUIET_MACHINE}")


class Diagnosis(NamedTuple):
    """What the symptoms of one wait for recovery amount to. Those that a worse one explains are left out."""

    counting: Sequence[Symptom] = ()
    open: tuple[Symptom, Ruling] | None = None
    """It may stand beside them, since a finding that is accepted must not hide it."""
    passing: Sequence[tuple[Symptom, Ruling]] = ()

    @property
    def has_recovered(self) -> bool:
        return not self.counting and self.open is None


def diagnose(symptoms: Sequence[Symptom], host: Host, reached: Collection[str]) -> Diagnosis:
    """``reached`` are the services that the judged requests depend on."""
    counting: list[Symptom] = []
    passing: list[tuple[Symptom, Ruling]] = []
    causes: list[Symptom] = []
    left_open = None
    for symptom in symptoms:
        if any(_explains(cause, symptom, reached) for cause in causes):
            continue
        ruling = ruling_on_symptom(symptom, host, reached)
        if ruling.effect is Effect.COUNTS:
            counting.append(symptom)
        elif ruling.effect is Effect.PASSES:
            passing.append((symptom, ruling))
        else:
            left_open = left_open or (symptom, ruling)
        # Requests fail while their service is starting, whoever is to blame for that.
        if ruling.effect is Effect.COUNTS or symptom.sign is Sign.LATE:
            causes.append(symptom)
    return Diagnosis(counting, left_open, passing)


def _explains(worse: Symptom, other: Symptom, reached: Collection[str]) -> bool:
    """Whether both may have one cause. Otherwise, to accept the worse one would let another flaw pass."""
    if other.sign is worse.sign:
        return False
    if worse.sign in OF_SERVICES:
        return other.sign in OF_SERVICES or any(name in reached for name in worse.affected)
    # Requests that wait make others slow, but prompt errors do not.
    return not (worse.sign is Sign.FAILING and other.sign is Sign.OVERLOADED)


def ruling_on_symptom(symptom: Symptom, host: Host, reached: Collection[str]) -> Ruling:
    match symptom.sign:
        case Sign.LATE if host.busy_while_recovering:
            return BUSY_HOST
        case Sign.SLOW_CHECK if host.busy_while_recovering or host.crowded:
            # Whether such a service works, its requests show.
            is_judged_by_requests = set(symptom.affected) <= set(reached)
            return Ruling(Effect.PASSES, Excuse.SLOW_CHECK) if is_judged_by_requests else BUSY_HOST
        case Sign.TIMING_OUT | Sign.OVERLOADED | Sign.MILD if host.busy_at_the_end:
            return BUSY_HOST
        case Sign.FAILING if host.busy_at_the_end and all(map(is_work, symptom.affected)):
            return BUSY_HOST  # such a route fails by being overdue
        case Sign.MILD:
            advice = "that is harm, though within the limits for a finding; if it ends later, raise --recovery"
            return Ruling(Effect.LEAVES_OPEN, Excuse.RARE_ERRORS, advice)
        case Sign.UNKNOWN:
            return Ruling(Effect.LEAVES_OPEN, advice="let the load request it more often, or raise --recovery")
    return COUNTS


def ruling_on_writes(suspect: Suspect, host: Host) -> Ruling:
    """A worker that waits for a processor is late, or seems to have ceased work, but drops nothing."""
    return BUSY_HOST if suspect.kind in ("late", "down") and host.busy_while_recovering else COUNTS


def diagnose_surge(ending: Ending, host: Host, reached: Collection[str]) -> Diagnosis:
    """Other work that takes the processors lowers what a copy sustains, so it may never work a surge off. That does
    not explain a route that stays dead while most others are healthy."""
    diagnosis = diagnose(ending.symptoms(), host, reached)
    of_routes = [symptom for symptom in diagnosis.counting if symptom.trouble is None]
    is_widespread = 2 * len(ending.assessment.routes_in(State.HEALTHY)) <= len(ending.assessment.routes)
    if of_routes and is_widespread and host.busy_at_the_end and host.crowded:
        of_services = [symptom for symptom in diagnosis.counting if symptom.trouble is not None]
        return Diagnosis(of_services, (of_routes[0], BUSY_HOST), diagnosis.passing)
    return diagnosis


def ruling_on_lost_writes(name: str, store: Store | None) -> Ruling:
    """On writes of the audit's own that are gone from a service. They matter only if it is to keep data."""
    if store is not None and not store.keeps_data:
        return Ruling(Effect.PASSES, Excuse.CACHE)
    if store is not None and store.may_be_a_cache:
        advice = f"{name} may be a cache or a store; label it {CACHE_LABEL}=true or false"
        return Ruling(Effect.LEAVES_OPEN, advice=advice)
    return COUNTS


def ruling_on_waiting(waiting: Waiting, *, can_hang: bool) -> Ruling:
    """On a route's requests that have waited for a silent service."""
    if not can_hang:
        return Ruling(Effect.PASSES, Excuse.ENTRY_SERVICE)
    if waiting is Waiting.QUEUED:
        return Ruling(Effect.LEAVES_OPEN, Excuse.QUEUEING)
    return COUNTS


def ruling_on_errors_without_a_cache(failures: RequestCounts) -> Ruling:
    if failures.failed > LIMITS.failing_share * failures.requests:
        return COUNTS
    return Ruling(Effect.PASSES, Excuse.RARE_ERRORS)


def ruling_on_refusals(seen: Observation, errors: Sequence[str]) -> Ruling:
    """On the ``errors`` that decide a run. On a new copy, which has had no other load, the fault has caused them."""
    has_failed_check = seen.journey is not None and seen.journey.result == "failed"
    has_lost_data = has_failed_check or seen.stored.corrupt or seen.stored.vanished
    is_unused = seen.is_first and not seen.is_on_a_clone
    if is_unused or seen.services.down or has_lost_data:
        return COUNTS
    are_refusals = bool(errors) and all(map(is_refusal, errors))
    # A journey that cannot even prove itself has sent no load.
    if are_refusals or (seen.trouble and is_refusal(seen.journey_error)):
        return Ruling(Effect.LEAVES_OPEN, Excuse.RATE_LIMIT)
    return COUNTS


# Several runs of one experiment.


def may_be_a_neighbours(suspects: Sequence[Suspect], seen: Observation) -> bool:
    """Whether other copies may have caused what a run beside them has shown."""
    kinds = {suspect.kind for suspect in suspects}
    if not kinds or seen.services.is_final or not kinds.isdisjoint(OF_DATA):
        return False
    if not kinds.isdisjoint(TIMED):
        return True
    # Errors that are answered at once, and go on when there is room again, do not come from a lack of processors.
    if all(suspect.symptom is not None and _is_prompt(suspect.symptom) for suspect in suspects):
        return seen.host.crowded_at_the_end
    return seen.host.crowded


def _is_prompt(symptom: Symptom) -> bool:
    has_ended = symptom.trouble is not None and symptom.trouble.cause is Cause.NOT_RUNNING
    return has_ended or symptom.sign is Sign.FAILING


def ruling_on_absence_when_alone(suspect: Suspect) -> Ruling:
    """On a suspect that was seen beside other copies, and not without them."""
    if suspect.kind in FACTS and suspect.conclusive:
        return Ruling(Effect.LEAVES_OPEN, Excuse.SIDE_BY_SIDE)
    return Ruling(Effect.PASSES, Excuse.SIDE_BY_SIDE)


def clearance(suspect: Suspect, waited_s: float, *, times_out: bool, recovery_s: float | None) -> Excused | None:
    """Why a suspect of a run that was too short is none, if a later run ``times_out`` or has recovered."""
    if suspect.kind == "hang" and times_out:
        return Excuse.LATE_TIMEOUT.of(f"{suspect.what} Under a longer fault, a timeout ends them")
    # A run that recovers much sooner does not explain why the other one had not.
    if suspect.lasting and recovery_s is not None and recovery_s > waited_s / 2:
        return Excuse.SLOW_RECOVERY.of(f"{suspect.what} In another run, recovery took {recovery_s:g} s")
    return None


def ruling_on_unconfirmed(suspect: Suspect) -> Ruling:
    """On a suspect that later runs have neither confirmed nor cleared."""
    return Ruling(Effect.LEAVES_OPEN, Excuse.SEEN_ONCE if suspect.conclusive else None)


def ruling_on_hits(plays: Sequence[Observation]) -> Ruling:
    """Whether the plays of an experiment count as a test of its fault. One in which it hit anything is enough."""
    if plays and all(seen.was_idle for seen in plays):
        return Ruling(Effect.PASSES, Excuse.IDLE_TARGETS)
    return COUNTS
