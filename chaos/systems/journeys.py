"""Runs a game day's load from journey files, and reads their writes back."""

from __future__ import annotations

import json
import math
import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from functools import partial
from operator import attrgetter
from pathlib import Path

import msgspec

from blackstart._shared import timekeeping
from blackstart._shared.documents.problems import suggest
from blackstart._shared.home import write_private
from blackstart._shared.phrases import distinct
from blackstart.errors import Deviation, InputError, PlatformError
from blackstart.machine import Machine, MachineNode
from blackstart.nodes import NodeRef
from canaries.checks.through_http import why_no_canary
from chaos.engine.canary import RealCanaries
from chaos.engine.system import Line, RunRecords
from chaos.machines.errors import RuntimeFailed
from chaos.planning.prepare import Prepared
from chaos.playbook.model import CanarySpec
from chaos.playbook.questions import ADDRESS
from chaos.systems.earlier_runs import Setup, source_in_later_runs
from chaos.systems.file import OwnLoad
from chaos.systems.load import LOOK_S, NOTHING_READ, CustomLoad, Launch
from chaos.systems.troubles import LoadFails
from loadgen.journey import driver, file
from loadgen.journey.driver import Proved, Secrets
from loadgen.journey.file import JourneyFile
from loadgen.journey.proof import PROOF_TIMEOUT_S, run_commands
from loadgen.journey.session import ONE_SESSION
from loadgen.journey.templates import Scope
from loadgen.journey.verification import NotRestarted
from loadgen.journey.visitor import writes_in
from loadgen.urls import routes_of
from loadgen.workloads.journey import Written
from reports.judges.words.rehearsals import RESTORE_BACKUP
from reports.rundir import RunDir
from reports.rundir.history import SWEEP, read_history
from reports.rundir.tail import Tail

DRIVER = ("python", "-m", driver.__name__)
DEFAULT_LOAD = {"rate": 20.0, "users": 10}
"""For a playbook that says nothing. The usual defaults suit a data store, and would overload most applications."""


def read_journeys(own: OwnLoad, beside: Path) -> dict[str, JourneyFile]:
    """The journeys of a load by their names in reports. Raises errors with exit code 2."""
    files: dict[str, JourneyFile] = {}
    for name in own.journey:
        files[distinct(Path(name).name, files)] = file.load(beside / name, os.environ)
    return files


def check_services(files: Mapping[str, JourneyFile], nodes: Sequence[NodeRef]) -> None:
    """Raise :class:`InputError` if a setup's command has no node to run on."""
    for source, journey_file in files.items():
        for step in journey_file.journey.setup:
            service = Scope({}, journey_file.variables).text(step.service or "")
            if service and _node_of(service, nodes) is None:
                known = sorted({node.role for node in nodes})
                raise InputError(f"{source}: setup: the target file has no node '{service}'{suggest(service, known)}")


def _node_of(service: str, nodes: Sequence[NodeRef | MachineNode]) -> str | None:
    """The node of that name, or else the first of that role."""
    by_name = [node.name for node in nodes if node.name == service.lower()]
    by_role = [node.name for node in nodes if node.role == service.lower()]
    return next(iter(by_name + by_role), None)


def execute_on(machine: Machine, service: str, argv: Sequence[str], timeout_s: float) -> tuple[int, str]:
    try:
        return machine.execute(str(_node_of(service, list(machine.nodes.values()))), argv, timeout_s)
    except RuntimeFailed as error:
        return 1, str(error)


class JourneyLoad(CustomLoad):
    """A game day's load of journeys, which write unique values to an application and read them back.

    It proves the journeys before the load begins, and has every write read again at the end.
    """

    is_set_up = False
    """Whether the first proof can do without the commands of the setup."""
    may_repeat_work = True
    """Whether the faults may make a job run again."""

    def __init__(
        self,
        own: OwnLoad,
        cluster: Machine,
        prepared: Prepared,
        records: RunRecords,
        check: Callable[[], None],
        restart_callers: Callable[[], None] | None,
        launch: Launch,
    ) -> None:
        """``check`` raises if the run is to stop. Without ``restart_callers``, the writes are read only once."""
        super().__init__(own, cluster, prepared, records, promises=None, password=None, launch=launch)
        self._files = read_journeys(own, self._beside)
        self._known = Secrets()
        journeys = {}
        for source, (journey, variables) in self._files.items():
            journeys[source] = journey.model_dump(mode="json", by_alias=True, exclude_unset=True)
            self._known.variables.update(variables)
        self._orders = msgspec.structs.replace(
            self._orders,
            journeys=journeys,
            signed_in=own.signed_in,
            unread_share=own.unread,
            restarts_callers=restart_callers is not None,
        )
        self._restart_callers = restart_callers
        self._check = check
        has_restore = any(action.kind == RESTORE_BACKUP for action in prepared.plan.actions)
        self._may_lose_accounts = prepared.playbook.is_drill or has_restore
        self._on_copy = prepared.on_copy
        self._run = records.run

    def _secrets(self) -> dict[str, str]:
        return {driver.SECRETS_VARIABLE: msgspec.json.encode(self._known).decode()}

    def is_of_a_journey(self, route: str) -> bool:
        pages = [*routes_of(self._orders.urls), *routes_of(self._orders.signed_in)]
        return route not in pages

    def _command(self, own: OwnLoad) -> list[str]:
        return [*DRIVER, "load"]

    def canaries(self, spec: CanarySpec, run: RunDir) -> RealCanaries:
        """They need what the journeys' setup has captured, so the proof comes first. Raises :class:`Deviation`."""
        self._prove_once()
        left_out = []
        for source, (journey, _) in self._files.items():
            if why := why_no_canary(journey, has_one_session=self._known.usual[source].has_one_session):
                left_out.append(f"no canary plays {source}, because {why}")
        if len(left_out) == len(self._files) and not self._orders.urls:
            raise Deviation(f"{'; '.join(left_out)}: give the target file's load 'urls' for the canaries to request")
        for text in left_out:
            self._emit("note", text=text)
        return super().canaries(spec, run)

    def start(self) -> None:
        self._prove_once()
        super().start()

    def _prove_once(self) -> None:
        if not self._known.usual:
            self._prove(self._check)

    def _prove(self, check: Callable[[], None], again: Sequence[str] = ()) -> None:
        """Set up and try all journeys, or some ``again``. Raises :class:`Deviation`."""
        sources = again or list(self._files)
        host = self._orders.host.replace(ADDRESS, self._names[0])
        if self._on_copy:
            host += " on the private copy"
        self._emit("note", text=f"trying {', '.join(sources)}: it writes to {host}")
        failures: list[str] = []
        if again or not self.is_set_up:
            for source in sources:
                failures += run_commands(self._files[source], partial(execute_on, self._cluster))
        # In a zone, because the host may have a name that only the system's own network knows.
        zone = self._orders.zones[0]
        of_the_load = self._orders
        if self._on_copy:  # its setup may be a slow installer
            self._orders = msgspec.structs.replace(of_the_load, timeout_s=max(of_the_load.timeout_s, PROOF_TIMEOUT_S))
        self._launch([*DRIVER, "proof", *again], [zone])
        self._orders = of_the_load
        while self._drivers[zone].poll() is None:
            check()
            timekeeping.sleep(LOOK_S)
        result = self._directory / driver.PROVED
        if self._drivers.pop(zone).poll() != 0:
            raise PlatformError(f"the journey could not be tried: {self._said(zone)}")
        proved = msgspec.json.decode(result.read_bytes(), type=Proved)
        result.unlink()  # the setup may have captured a token
        failures += proved.setup_failures
        if proved.problem:
            why = "; before that, in its setup: ".join([proved.problem.rstrip("."), *failures[:1]])
            raise LoadFails(why, proved.request_error)
        self._known.captured, self._known.usual = proved.captured, proved.usual
        for source in sources:
            if proved.usual[source].has_one_session:
                self._emit("note", text=f"{source}: {ONE_SESSION}")
        for failure in failures:
            self._emit("note", text=f"setup: {failure}; the journey works nevertheless")

    def sweep(self, limit_s: float, check: Callable[[], None]) -> Line:
        writes = writes_in(read_history(self._history)[0])
        if not writes or self.in_vain():
            return {**NOTHING_READ, "problems": []}
        if self._may_lose_accounts and self._set_up_again(writes, check):
            writes = writes_in(read_history(self._history)[0])
        self._orders = msgspec.structs.replace(self._orders, may_repeat_work=self.may_repeat_work)
        if self.earlier_runs is not None:
            self._share_setups(self.earlier_runs.setups, {written.terms.source for written in writes})
            if self._on_copy:  # it is thrown away, so nothing needs cleaning up
                writes = [it._replace(terms=msgspec.structs.replace(it.terms, deleted=False)) for it in writes]
        (self._directory / driver.WRITES).write_bytes(msgspec.json.encode(writes))
        with closing(Tail(self._directory / driver.PROGRESS)) as progress:

            def look() -> None:
                check()
                for line in progress.lines():
                    self._emit("note", text=json.loads(line))
                self._restart_on_request()

            # The driver gives up by itself when nothing succeeds, and may have to await a long 'within'.
            swept = self._run_sweep([*DRIVER, SWEEP, str(limit_s)], math.inf, look)
            look()
        return swept

    def _share_setups(self, setups: dict[str, Setup], sources: set[str]) -> None:
        """Have the writes of earlier runs read with what their setups have captured, and add this run's setups."""
        journeys = dict(self._orders.journeys)
        for source in sources & setups.keys():
            journey, captured = setups[source]
            journeys[source] = journeys[journey]
            self._known.captured[source] = dict(captured)
            self._known.usual[source] = self._known.usual[journey]
        self._orders = msgspec.structs.replace(self._orders, journeys=journeys)
        for journey in self._files:
            if captured := self._known.captured[journey]:
                setups[source_in_later_runs(journey, self._run)] = Setup(journey, captured)

    def _set_up_again(self, writes: Sequence[Written], check: Callable[[], None]) -> bool:
        """A repair or restore may lose the journeys' accounts with the data, and a read without one proves nothing.

        Journeys that can still write are left alone: a new account would not see their writes.
        """
        latest = {written.terms.source: written for written in sorted(writes, key=attrgetter("sent_s"))}
        broken = [
            source
            for source, (journey, _) in self._files.items()
            if journey.setup and source in latest and latest[source].acknowledged_s is None
        ]
        if not broken:
            return False
        try:
            self._prove(check, broken)
        except Deviation as error:
            self._emit("note", text=f"a second setup has not helped: {error.message}")
        return True

    def _restart_on_request(self) -> None:
        request = self._directory / driver.RESTART_WANTED
        if self._restart_callers is None or not request.exists():
            return
        request.unlink()
        what = "the copy's callers and caches" if self._on_copy else "what the target file names"
        self._emit("note", text=f"restarting {what}, to read the writes again")
        why_not = ""
        try:
            self._restart_callers()
        except NotRestarted as error:
            why_not = str(error)
        self._update_orders()  # the containers may have new addresses
        write_private(self._directory / driver.RESTARTED, why_not.encode(), durable=False)
