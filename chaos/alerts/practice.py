"""A game day's dealings with its system's monitor: real customers come first, and practice is a lease."""

from __future__ import annotations

import math
import sqlite3
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from blackstart._shared import timekeeping
from blackstart._shared.phrases import named, shortened, span
from blackstart._shared.timekeeping import wall_s
from blackstart.errors import Deviation, InputError, PlatformError
from canaries.history.game_days import store
from canaries.model.counts import Requests, together
from canaries.model.practice import RECOVERY_S, FiringAlarm, Lease, Proof
from chaos.alerts.standing import StandingReader
from chaos.engine.stop import StopRequest
from chaos.engine.system import InstrumentedSystem
from chaos.planning.prepare import Prepared, practised_by
from chaos.playbook import Playbook
from reports.judges.alerts.reasons import why_unable
from reports.judges.alerts.selector import selector_of
from reports.judges.drill import secrecy
from reports.rundir import Verdict
from reports.rundir.vocabulary.alarms import ServedRow

UNREADABLE_S: Final = 30.0
SETTLE_S: Final = 120.0
"""So long a game day waits for the alarms of the one before it to clear."""
LEASE_S: Final = 15.0
RENEW_S: Final = 1.0
LOOK_S: Final = 0.25
TURN_S: Final = 3.0
"""Within this time, the monitor has acted on the end of a lease."""
PARTS_MAX: Final = 30


class Practice:
    """That of a game day whose ``prepared.monitor`` is set."""

    def __init__(self, prepared: Prepared, system: InstrumentedSystem, stop: StopRequest) -> None:
        assert prepared.monitor is not None
        playbook, self._monitor = prepared.playbook, prepared.monitor
        self._stop = stop
        self._clock, self._scheduler, (self._run, self._emit, _) = system.clock, system.scheduler, system.records
        self._lease = Lease(
            key=self._run.path.name,
            name=secrecy.NAME if playbook.is_hidden else prepared.name,
            alarms=("*",) if playbook.is_drill else tuple(practised_by(playbook)),
            system=self._monitor.system,
            is_withheld=not playbook.is_drill,
        )
        self.reader = StandingReader(self._monitor, self._lease.key)
        self._strikes_monitor = any(self._monitor.node in action.targets for action in prepared.plan.actions)
        rules, flaws = self.reader.rules()
        reasons = {promise.name: why_unable(promise.name, rules, flaws) for promise in playbook.expect.alarms}
        self._unable = [f"the expected alarm {name} cannot fire: {why}" for name, why in reasons.items() if why]
        self._recovery_s = recovery_of(playbook)
        self._recovered_by = 0.0
        self._renewed = -math.inf
        self._renewing = timekeeping.lock()
        self._is_disturbing: Callable[[], bool] = bool
        self._look_away: Callable[[], None] = lambda: None
        self._is_guarding = False
        self._known: set[str] = set()
        """The alarms that have fired since before the game day, without a break."""
        self._practised: dict[str, FiringAlarm] = {}
        """The latest word on each alarm that has been its practice."""

    def begin(self, is_disturbing: Callable[[], bool]) -> None:
        """Attend the monitor. Raises :class:`Deviation` unless the system is well."""
        self._is_disturbing = is_disturbing
        self._renew()
        self._look_away = self._scheduler.keep_looking(self._look)
        self._wait_for(self.reader.read, UNREADABLE_S)
        self._wait_for(lambda: not self._earlier_practice(), SETTLE_S)
        if why := self._objection():
            raise Deviation(f"no fault was injected: {why}")
        self._known = {alarm.name for alarm in self.reader.alarms}
        self._is_guarding = True

    def permit(self) -> None:
        """Is called before each fault. Raises :class:`InputError` if it must not begin."""
        if self._unable:  # the run fails for that, so its faults would do harm for nothing
            raise InputError("; ".join(self._unable))
        if why := self._objection():
            raise InputError(f"no further fault may begin: {why}")
        self._recovered_by = wall_s() + self._recovery_s
        self._renew()

    def await_recovery(self) -> None:
        """Wait until its alarms have cleared, or the time for that is over, and record what customers have met."""
        self._is_disturbing = bool  # a fault that could not be reverted is no practice
        while self._is_practising() and wall_s() < self._recovered_by + TURN_S and not self._is_in_a_hurry():
            self._clock.pause(LOOK_S)
        self._is_guarding = False
        if rows := list(self._customers()):
            self._emit("served", rows=rows)

    def close(self) -> None:
        """Alarms may fire late, so the lease lasts for the rest of the time for recovery."""
        self._look_away()
        with suppress(PlatformError):  # then it lapses sooner
            self._store(replace(self._lease, attends_until=wall_s(), practises_until=self._recovered_by))

    def prove(self, verdict: Verdict) -> None:
        """Tell the monitor which of its alarms the faults have fired. Raises :class:`PlatformError`."""
        self._store(*{proof.key: proof for proof in self._proofs(verdict)}.values())

    def _is_in_a_hurry(self) -> bool:
        return self._stop.hurry.is_set() or self._stop.ended == "interrupted"

    def _wait_for(self, holds: Callable[[], bool], limit_s: float) -> None:
        end_s = self._clock.now() + limit_s
        while not holds() and self._clock.now() < end_s:
            self._clock.sleep(LOOK_S)

    def _look(self) -> None:
        if self._is_disturbing() and self._recovered_by:
            self._recovered_by = wall_s() + self._recovery_s
        if wall_s() >= self._renewed + RENEW_S:
            with suppress(PlatformError):  # the lease then lapses, and with it the monitor's answers
                self._renew()
        self.reader.read()
        self._practised |= {alarm.name: alarm for alarm in self.reader.alarms if alarm.lease == self._lease.key}
        if self._is_guarding and (why := self._reason_to_stop()):
            self._stop.request("aborted", why)

    def _renew(self) -> None:
        with self._renewing:
            self._renewed = wall_s()
            until = self._renewed + LEASE_S
            self._store(replace(self._lease, attends_until=until, practises_until=min(until, self._recovered_by)))

    def _store(self, *records: Lease | Proof) -> None:
        try:
            store(self._monitor.records, *records)
        except (sqlite3.Error, OSError) as error:
            why = f"the monitor's directory {self._monitor.records} cannot be written: {error}"
            raise PlatformError(why, hint="Play game days as the monitor's user.") from error

    def _firing(self) -> list[FiringAlarm]:
        """An alarm without data holds nothing up."""
        return [alarm for alarm in self.reader.alarms if not alarm.is_unverified]

    def _is_practising(self) -> bool:
        return any(alarm.lease == self._lease.key for alarm in self._firing())

    def _earlier_practice(self) -> list[str]:
        return [alarm.name for alarm in self._firing() if alarm.lease not in ("", self._lease.key)]

    def _objection(self) -> str:
        """Why no fault may begin now; empty if one may."""
        if not self.reader.read() and not (self._strikes_monitor and self._recovered_by):
            return f"the monitor in {self._monitor.run} does not answer"
        for incident in self.reader.incidents:
            if not incident.is_practice:
                return f"the monitor has the open incident {incident.id}, of {shortened(incident.subjects)}"
        paging = [alarm for alarm in self._firing() if alarm.is_critical and alarm.incident]
        if others := [alarm.name for alarm in paging if alarm.lease != self._lease.key]:
            return f"the monitor's {named('alarm', others)} has not cleared since an earlier fault"
        return ""

    def _reason_to_stop(self) -> str:
        if wall_s() - self.reader.latest.at > UNREADABLE_S and not self._strikes_monitor:
            return f"the monitor could not be read for {span(UNREADABLE_S)}"
        self._known.intersection_update(alarm.name for alarm in self.reader.alarms)
        for alarm in self._firing():
            is_grave = alarm.is_critical or alarm.is_of_customers
            if is_grave and alarm.name not in self._known and not self._is_foreseen(alarm):
                remedy = "if the fault may cause that, add it to safety.allowed-alarms"
                return f"the monitor's alarm {alarm.name} fired ({alarm.why}); {remedy}"
        return ""

    def _is_foreseen(self, alarm: FiringAlarm) -> bool:
        """Lost data never is."""
        is_named = any(selector_of(text).matches(alarm.name, alarm.labels) for text in self._lease.alarms)
        return is_named and bool(self._recovered_by) and alarm.labels["topic"] != "data"

    def _customers(self) -> Iterator[ServedRow]:
        served = self.reader.latest.served.get(self._lease.key, [])
        for source in sorted({name for name, _, _ in served}):
            parts = [(part, requests) for name, part, requests in served if name == source]
            yield _row(source, "", together(requests for _, requests in parts))
            parts.sort(key=lambda one: (-one[1].server_error, -one[1].total))
            yield from (_row(source, part, requests) for part, requests in parts[:PARTS_MAX] if part)

    def _proofs(self, verdict: Verdict) -> Iterator[Proof]:
        digests = {entry.name: entry.digest for entry in self._monitor.catalog.alarms}
        struck = {fault.name: fault.injected_s or 0.0 for fault in verdict.faults if fault.has_struck}
        # By firing. Where faults overlap, nobody can say which one it was.
        causes: defaultdict[tuple[str, float], list[str]] = defaultdict(list)
        for grade in verdict.alerts.faults if verdict.alerts else ():
            for alert in grade.alerts:
                if grade.fault in struck and alert.fired_s is not None and alert.muted != "silenced":
                    causes[alert.name, alert.fired_s].append(grade.fault)
        for (name, fired_s), faults in causes.items():
            if (alarm := self._practised.get(name)) and alarm.rule in digests:
                yield Proof(
                    key=alarm.rule,
                    digest=digests[alarm.rule],
                    playbook=self._lease.name,
                    fault=shortened(faults),
                    at=wall_s() - self._clock.now() + fired_s,
                    after_s=fired_s - min(struck[fault] for fault in faults),
                    receivers=alarm.receivers,
                    run=str(self._run.path.resolve()),
                )


def recovery_of(playbook: Playbook) -> float:
    """The time for recovery after a fault: the longest that the playbook allows for anything."""
    expect = playbook.expect
    given = [playbook.steady_state_hypothesis.within, expect.recovery.redundancy, expect.recovery.whole]
    given += [promise.clears_within for promise in expect.alarms]
    return max(filter(None, given), default=RECOVERY_S)


def _row(source: str, part: str, requests: Requests) -> ServedRow:
    total, failed = round(requests.total), round(requests.server_error)
    return ServedRow(source=source, part=part, requests=total, failed=failed, p99_ms=requests.percentile_ms(0.99))
