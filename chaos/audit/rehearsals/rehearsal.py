"""The base of the restore and upgrade rehearsals: their claims, their own writes, starting and stopping services."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from typing import Any, NamedTuple

from blackstart._shared.phrases import counted, shortened
from blackstart.errors import Deviation, Interrupted
from chaos.actions import Planned
from chaos.audit.copy.container import each_container
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.copy.startup import DoesNotStart, Startup
from chaos.audit.load.journeys import Trials
from chaos.audit.load.requesting import await_load
from chaos.audit.load.watching import LoadWatch
from chaos.audit.model.layout import Layout, Traffic
from chaos.audit.rehearsals.stages import StageEnd, Stages
from chaos.audit.restarts import Restarts
from chaos.engine.stop import StopRequest
from chaos.engine.system import RunRecords
from chaos.systems.troubles import Cause, Trouble
from loadgen.journey.final_reads import Sightings
from loadgen.journey.site import Failed
from loadgen.journey.verification import write_some
from loadgen.workloads.journey import Written
from reports.judges.checkers.application_writes import fates_in_words
from reports.judges.checkers.workloads.journey import LOST, NEVER_FINISHED
from reports.rundir import CheckResult
from reports.rundir.clock import boot_s
from reports.rundir.vocabulary.game_days import FaultState

WRITES = 2
"""Of each journey, at each stage."""
PATIENCE_S = 15.0
"""For requests that fail although their services have started, as each connection of a pool may have to once."""
LOG_LINES = 6
TRIALS_MAX = 4


class Setting(NamedTuple):
    """What a rehearsal works on. ``traffic`` has the journeys of the game day's load."""

    sandbox: Sandbox
    layout: Layout
    traffic: Traffic
    timeout_s: float
    recovery_s: float


class Refuted(Exception):
    """Raised if a claim of a restore or upgrade rehearsal does not hold.

    ``service`` is the one whose log may say why.
    """

    def __init__(self, why: str, service: str = "") -> None:
        super().__init__(why)
        self.service = service


def ends_in_words(missing: Sequence[Written], sightings: Sightings, *, were_done: bool) -> str:
    """What has become of some writes that no read shows, as a clause."""
    absent = [written for written in missing if sightings[written.value] is False]
    ends = Counter(NEVER_FINISHED if written.terms.within_s and not were_done else LOST for written in absent)
    clauses = [fates_in_words(ends)] if absent else []
    if unread := len(missing) - len(absent):
        clauses.append(f"{counted(unread, 'write')} cannot be read")
    return ", and ".join(clauses)


class Rehearsal(ABC):
    """Base class of the procedures that rehearse a restore or an upgrade, as one action of a game day."""

    def __init__(self, setting: Setting) -> None:
        self.checks: list[CheckResult] = []
        self.has_given_up = False
        """Whether it has left the copy in a state from which it will not recover."""
        self._sandbox, self._layout, self._traffic, self._timeout_s, self._recovery_s = setting
        self._records: RunRecords
        self._stop: StopRequest
        self._action: Planned
        self._stages: Stages

    def join(self, records: RunRecords, stop: StopRequest) -> None:
        """Become a part of a game day."""
        self._records, self._stop = records, stop

    def prepare(self, action: Planned) -> None:
        self._action = action

    def play(
        self, action: Planned, turn: AbstractContextManager[Any], under_fault: Callable[[], Collection[str]]
    ) -> Iterator[float]:
        # The copy's waits must end with the game day, which the copy outlives.
        of_the_copy, self._sandbox.stop = self._sandbox.stop, self._stop
        try:
            self._rehearse()
        except Interrupted:
            pass
        except Deviation as error:
            self._stop.request("aborted", error.message)
        finally:
            self._sandbox.stop = of_the_copy
        yield 0.0

    @abstractmethod
    def _rehearse(self) -> None:
        """Raises :class:`Deviation` if it cannot be played."""

    def _begin(self, detail: str) -> None:
        """End the undisturbed time, whose requests are the baseline of all stages."""
        load = LoadWatch(self._records.run, self._sandbox.project.redact)
        self._stages = Stages(self._sandbox, load, self._layout, self._recovery_s)
        self._event("injecting")
        self._event("injected", detail)

    # The record.

    def _note(self, text: str) -> None:
        self._records.emit("note", text=text)

    def _event(self, state: FaultState, detail: str = "") -> None:
        action = self._action
        self._records.emit(
            "fault", name=action.name, fault_kind=action.kind, targets=action.targets, state=state, detail=detail
        )

    def _held(self, claim: str, why: str, evidence: int = 1) -> None:
        self.checks.append(CheckResult(name=claim, result="ok", looked_at=evidence, why=why))

    def _undecided(self, claim: str, why: str) -> None:
        self.checks.append(CheckResult(name=claim, result="unknown", why=why))

    def _held_unless_in_doubt(self, claim: str, end: StageEnd, why: str, evidence: int = 1) -> None:
        check = CheckResult(name=claim, result="ok", looked_at=evidence, why=why, excused=list(end.excused))
        if end.doubt:
            check = CheckResult(name=claim, result="unknown", why=end.doubt, excused=list(end.excused))
        self.checks.append(check)

    def _refuted(self, claim: str, error: Refuted) -> None:
        self.checks.append(self._refutation(claim, error))

    def _refutation(self, claim: str, error: Refuted) -> CheckResult:
        why = self._sandbox.project.redact(str(error))
        finding = {"what": why}
        if error.service in self._sandbox.containers():
            trouble = self._troubles().get(error.service)
            finding["log"] = self._sandbox.output(error.service, LOG_LINES)
            finding["service"] = error.service
            finding["trouble"] = trouble.text if trouble else ""
        return CheckResult(name=claim, result="failed", looked_at=1, found=1, findings=[finding], why=why)

    # The services.

    def _start(self, services: Collection[str] | None = None, *, is_first: bool = False) -> None:
        """Start all services or some, as far as they do not run. Raises :class:`Refuted`."""
        if services is not None:
            services = [*services, *self._layout.sidecars_of(services)]
        try:
            Startup(self._sandbox, self._layout, services, is_first=is_first).run()
        except DoesNotStart as error:
            raise Refuted(f"{error.service} does not start: {error.trouble.text}", error.service) from None
        except Deviation as error:
            raise Refuted(f"{error.message}: {error.hint}") from None

    @property
    def _restarts(self) -> Restarts:
        return Restarts(self._sandbox, self._layout, self._recovery_s)

    def _require_recovery(self, layout: Layout, *, judges_load: bool = True) -> StageEnd:
        """Raises :class:`Refuted` if routes, or services or workers of a layout, stay harmed beyond the limits."""
        end = self._stages.await_recovery(layout, judges_load=judges_load)
        if end.failure:
            raise Refuted(end.failure, end.service or self._application())
        return end

    # Its own writes.

    def _set_up_journeys(self) -> Trials:
        """Raises :class:`Deviation`."""
        await_load(self._sandbox, replace(self._traffic, urls=()))
        # Where a login ends the user's other sessions, the running load may interrupt a trial.
        for _ in range(TRIALS_MAX - 1):
            with suppress(Deviation):
                return self._proven_journeys()
        return self._proven_journeys()

    def _proven_journeys(self) -> Trials:
        trials = Trials(self._sandbox, self._traffic, self._timeout_s)
        trials.proven(self._traffic, [])
        return trials

    def _write(self, trials: Trials, count: int = WRITES) -> list[Written]:
        """Write with each journey. Raises :class:`Refuted` if that keeps failing."""
        writes = []
        for trial in trials.journeys:
            self._sandbox.sleep(0)
            acknowledged = write_some(trial.visitor, trial.terms, count, PATIENCE_S)
            try:
                # The last attempts say what is wrong.
                acknowledged += [trial.visitor.write(trial.terms) for _ in range(count - len(acknowledged))]
            except Failed as error:
                raise self._explained(f"writes fail: {error}") from None
            writes += acknowledged
        return writes

    def _await_background_work(self, writes: Sequence[Written]) -> None:
        self._sandbox.sleep(max(written.due_s for written in writes) - boot_s())

    def _require_shown(self, trials: Trials, writes: Sequence[Written], *, were_done: bool = False) -> None:
        """Raises :class:`Refuted` unless a read shows each write, and no cache could have.

        They ``were_done`` if an earlier read has shown them.
        """
        self._restarts.empty_caches()
        sightings = trials.sightings_of(writes, PATIENCE_S, self._note)
        if missing := [written for written in writes if not sightings[written.value]]:
            fates = ends_in_words(missing, sightings, were_done=were_done)
            requests = shortened(sorted({written.terms.request for written in missing}))
            raise self._explained(f"{fates} ({requests}), of {len(writes)}")

    def _explained(self, symptom: str) -> Refuted:
        """A failure of requests, with its likely cause. A service can seem to have started, and then keep crashing."""
        for name, trouble in self._troubles().items():
            return Refuted(f"{name} is down ({trouble.text}), and {symptom}", name)
        return Refuted(symptom, self._application())

    def _troubles(self) -> dict[str, Trouble]:
        """By service that is known to be unhealthy, why. The stores come first."""
        troubles = {}
        for container in each_container(self._sandbox.containers()):
            trouble = self._sandbox.trouble_of(container)
            if trouble is not None and trouble.cause is not Cause.NOT_CHECKED:
                troubles[container.service] = trouble
        return dict(sorted(troubles.items(), key=lambda entry: self._layout.store_of(entry[0]) is None))

    def _application(self) -> str:
        """The service whose log probably explains a failed request: the last before the stores."""
        services = [name for name in self._layout.services if self._layout.store_of(name) is None]
        reached = [name for name in services if name in self._layout.reached()] or services
        callers = {caller for caller, name in self._layout.links if name in services}
        return next((name for name in reached if name not in callers), next(iter(reached), ""))
