"""The base of the restore and upgrade rehearsals: their claims, their own writes, starting and stopping services."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import replace
from typing import Any

from blackstart.errors import Deviation, Interrupted
from chaos.actions import Planned
from chaos.audit.copy.startup import RECOVERY_S, DoesNotStart, Startup
from chaos.audit.docker.sandbox import Sandbox, each_container
from chaos.audit.load.journeys import Trials
from chaos.audit.load.requesting import await_load
from chaos.audit.model.layout import Layout, Traffic
from chaos.audit.restarts import Restarts
from chaos.engine.stop import StopRequest
from loadgen.journey.site import Failed
from loadgen.journey.verification import RETRY_S, Verification
from loadgen.journey.visitor import ValueLog
from loadgen.workloads.journey import Written
from reports.phrases import counted, shortened
from reports.rundir import CheckResult
from reports.rundir.clock import boot_s
from reports.rundir.events import Emit

WRITES = 2
"""Of each journey, at each stage."""
PATIENCE_S = 15.0
"""For requests that fail although their services have started, as each connection of a pool may have to once."""
LOG_LINES = 6


class Refuted(Exception):
    """Raised if a claim of a restore or upgrade rehearsal does not hold.

    ``service`` is the one whose log may say why.
    """

    def __init__(self, why: str, service: str = "") -> None:
        super().__init__(why)
        self.service = service


class Rehearsal(ABC):
    """Base class of the procedures that rehearse a restore or an upgrade, as one action of a game day.

    ``traffic`` has the journeys of the game day's load.
    """

    def __init__(self, sandbox: Sandbox, layout: Layout, traffic: Traffic, timeout_s: float) -> None:
        self.checks: list[CheckResult] = []
        self.has_given_up = False
        """Whether it has left the copy in a state from which it will not recover."""
        self._sandbox = sandbox
        self._layout = layout
        self._traffic = traffic
        self._timeout_s = timeout_s
        self._emit: Emit
        self._stop: StopRequest
        self._action: Planned

    def join(self, emit: Emit, stop: StopRequest) -> None:
        """Become a part of a game day."""
        self._emit, self._stop = emit, stop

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

    # The record.

    def _note(self, text: str) -> None:
        self._emit("note", text=text)

    def _event(self, state: str, detail: str = "") -> None:
        action = self._action
        self._emit(
            "fault", name=action.name, fault_kind=action.kind, targets=action.targets, state=state, detail=detail
        )

    def _held(self, claim: str, why: str, evidence: int = 1) -> None:
        self.checks.append(CheckResult(name=claim, result="ok", looked_at=evidence, why=why))

    def _undecided(self, claim: str, why: str) -> None:
        self.checks.append(CheckResult(name=claim, result="unknown", why=why))

    def _refuted(self, claim: str, error: Refuted) -> None:
        why = self._sandbox.project.redact(str(error))
        finding = {"what": why}
        if error.service in self._sandbox.containers():
            finding["log"] = self._sandbox.output(error.service, LOG_LINES)
            finding["service"] = error.service
            finding["trouble"] = self._troubles().get(error.service, "")
        self.checks.append(CheckResult(name=claim, result="failed", looked_at=1, found=1, findings=[finding], why=why))

    # The services.

    def _start(self, services: Collection[str] | None = None) -> None:
        """Start all services or some, as far as they do not run. Raises :class:`Refuted`."""
        try:
            Startup(self._sandbox, self._layout, services).run()
        except DoesNotStart as error:
            raise Refuted(f"{error.service} does not start: {error.trouble}", error.service) from None
        except Deviation as error:
            raise Refuted(f"{error.message}: {error.hint}") from None

    @property
    def _restarts(self) -> Restarts:
        return Restarts(self._sandbox, self._layout, RECOVERY_S)

    # Its own writes.

    def _set_up_journeys(self) -> Trials:
        """Raises :class:`Deviation`."""
        trials = Trials(self._sandbox, self._traffic, self._timeout_s)
        await_load(self._sandbox, replace(self._traffic, urls=()))
        trials.proven(self._traffic, [])
        return trials

    def _write(self, trials: Trials, count: int = WRITES) -> list[Written]:
        """Write with each journey. Raises :class:`Refuted` if that keeps failing."""
        writes = []
        for trial in trials.journeys * count:
            give_up_s = boot_s() + PATIENCE_S
            while True:
                try:
                    writes.append(trial.visitor.write(trial.terms))
                    break
                except Failed as error:
                    if boot_s() > give_up_s:
                        raise self._explained(f"writes fail: {error}") from None
                self._sandbox.sleep(RETRY_S)
        return writes

    def _await_background_work(self, writes: Sequence[Written]) -> None:
        self._sandbox.sleep(max(written.due_s for written in writes) - boot_s())

    def _require_shown(self, trials: Trials, writes: Sequence[Written]) -> None:
        """Raises :class:`Refuted` unless a read shows each write, and no cache could have."""
        self._restarts.empty_caches()
        by_source = {trial.terms.source: trial for trial in trials.journeys}
        verification = Verification(
            lambda source, value_log: by_source[source].new_visitor(value_log), 0.0, PATIENCE_S, self._note
        )
        sightings = verification.sightings_of(writes, ValueLog(None))
        if missing := [written for written in writes if not sightings[written.value]]:
            fate = "are missing" if False in sightings.values() else "cannot be read"
            requests = shortened(sorted({written.terms.request for written in missing}))
            raise self._explained(f"{len(missing)} of {counted(len(writes), 'write')} {fate} ({requests})")

    def _explained(self, symptom: str) -> Refuted:
        """A failure of requests, with its likely cause. A service can seem to have started, and then keep crashing."""
        troubles = self._troubles()
        if not troubles:
            return Refuted(symptom, self._application())
        name = next(iter(troubles))
        return Refuted(f"{name} is down ({troubles[name]}), and {symptom}", name)

    def _troubles(self) -> dict[str, str]:
        """By service that is not well, why. The stores come first."""
        troubles = {}
        for name, container in each_container(self._sandbox.containers()):
            if trouble := self._sandbox.trouble_of(name, container):
                troubles[name] = trouble
        return dict(sorted(troubles.items(), key=lambda entry: self._layout.store_of(entry[0]) is None))

    def _application(self) -> str:
        """The service whose log probably explains a failed request: the last before the stores."""
        services = [name for name in self._layout.services if self._layout.store_of(name) is None]
        callers = {caller for caller, name in self._layout.links if name in services}
        return next((name for name in services if name not in callers), next(iter(services), ""))
