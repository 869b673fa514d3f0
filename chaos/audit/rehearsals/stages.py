"""Waits for a private copy to recover after a stage of a restore or an upgrade, and says how the wait has ended."""

from __future__ import annotations

from typing import NamedTuple

from blackstart._shared import timekeeping
from blackstart._shared.phrases import counted, span
from blackstart.excuses import Excused
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.data.aftermath import Aftermath
from chaos.audit.judging import excuses
from chaos.audit.judging.ending import Ending, Symptom
from chaos.audit.judging.observation import Services
from chaos.audit.load.watching import LoadWatch
from chaos.audit.model.layout import Layout
from chaos.audit.planning.effects import LIMITS
from chaos.audit.restarts import troubles_of
from reports.judges.harm.baseline import Baselines, between, total_of

LOOK_S = 1.0
STAGE_MIN_S = 5.0
"""A release that fails some of its requests may answer the first few."""


class StageEnd(NamedTuple):
    """How the wait for recovery after a stage has ended. It has recovered if ``failure`` and ``doubt`` are empty."""

    failure: str = ""
    """What is still wrong, as a clause."""
    service: str = ""
    """The one that is down, if that is the failure."""
    doubt: str = ""
    """Why it is not known whether everything has recovered."""
    excused: tuple[Excused, ...] = ()


class Stages:
    """Judges the stages of one rehearsal by its game day's load, which until now has shown what is usual in ``layout``.

    After each, the copy has ``recovery_s`` to recover.
    """

    def __init__(self, sandbox: Sandbox, load: LoadWatch, layout: Layout, recovery_s: float) -> None:
        self._sandbox = sandbox
        self._load = load
        self._recovery_s = recovery_s
        self._first_layout = layout
        self._usual = {route: sent for route, sent in load.ended().items() if sent}
        self._first_baselines = Baselines.of(self._usual)

    def now_s(self) -> float:
        return self._load.now_s()

    def await_recovery(self, layout: Layout, *, judges_load: bool = True) -> StageEnd:
        """Wait until the routes, and the services and workers of a layout, are healthy. Nothing is restarted."""
        since_s = self._load.now_s()
        baselines = self._baselines_of(layout) if judges_load else None
        is_hopeless = timekeeping.event()
        aftermath = Aftermath(self._sandbox, layout, self._recovery_s, is_hopeless.set)
        aftermath.begin(since_s)
        try:
            self._sandbox.sleep(STAGE_MIN_S)
            for _ in self._sandbox.attempts(self._recovery_s - STAGE_MIN_S, LOOK_S):
                ending = self._ending(layout, since_s, baselines)
                if is_hopeless.is_set() or not ending.symptoms():
                    break
            aftermath.add_to(ending.services)
        finally:
            aftermath.abandon()
        return self._end_of(ending, layout)

    def _baselines_of(self, layout: Layout) -> Baselines:
        """Discovery knows the routes that had not answered yet, and those that only another release has."""
        usual = {**layout.baseline, **self._usual}
        if layout is not self._first_layout:
            usual |= {route: sent for route, sent in layout.baseline.items() if route in self._first_baselines.broken}
        return Baselines.of(usual)

    def _ending(self, layout: Layout, since_s: float, baselines: Baselines | None) -> Ending:
        services = Services(down=troubles_of(self._sandbox, layout, layout.services))
        requests, until_s = self._load.decided(baselines or self._first_baselines)
        return Ending(baselines, requests, since_s, until_s, LIMITS, services)

    def _end_of(self, ending: Ending, layout: Layout) -> StageEnd:
        reached = () if ending.baselines is None else layout.reached()
        diagnosis = excuses.diagnose(ending.symptoms(), self._load.host(ending.since_s), reached)
        excused = [record for symptom, ruling in diagnosis.passing for record in ruling.record(symptom.clause)]
        if diagnosis.counting:
            symptom = diagnosis.counting[0]
            return StageEnd(self._in_words(symptom, ending), symptom.affected[0] if symptom.trouble else "")
        if diagnosis.open is not None:
            symptom, ruling = diagnosis.open
            what = self._in_words(symptom, ending)
            return StageEnd(doubt=f"{what}; {ruling.advice}", excused=(*excused, *ruling.record(what)))
        return StageEnd(doubt=ending.services.doubt_about_workers, excused=tuple(excused))

    def _in_words(self, symptom: Symptom, ending: Ending) -> str:
        waited_s = self._load.now_s() - ending.since_s
        text = f"{symptom.clause} after {span(waited_s)}{symptom.detail}"
        if not symptom.error:
            return text
        tally = ending.latest_tally(symptom.affected)
        return f"{text}, {tally.failed} of the last {tally.requests}"

    def downtime_since(self, began_s: float) -> str:
        """How many of the load's requests have failed since a time, and for how long; empty if none has."""
        requests = between(self._load.ended(), began_s, self._load.now_s())
        tallies = self._first_baselines.tallies(requests)
        failed_s = [request.sent_s for route in tallies for request in requests[route] if request.error]
        if not failed_s:
            return ""
        sent = counted(total_of(tallies.values()).requests, "request")
        return f"a downtime of {span(max(failed_s) - min(failed_s))}, in which {len(failed_s):,} of {sent} failed"
