"""Loads a stored game day for its report, with the derived data that several parts of the report need."""

from __future__ import annotations

import math
from collections.abc import Sequence
from functools import cached_property
from pathlib import Path

from msgspec.structs import replace

from blackstart.system import Summary
from reports.judges import metrics
from reports.judges.alerts.timeline import watched_in
from reports.judges.checkers.registry import checks, run_checks
from reports.judges.drill.account import Account
from reports.judges.judge import Evidence, ending, gather
from reports.judges.run_claims import decided
from reports.judges.violations import times_of
from reports.judges.words import wording
from reports.judges.words.first_violation import Violation, first_violation
from reports.render import logs
from reports.render.charts import Axis
from reports.rundir import CheckResult, Event, FaultRecord, RunDir, RunDirError, Verdict
from reports.rundir.events import is_a
from reports.rundir.logs import LogLine, read_starts
from reports.rundir.verdict import AlertRecord
from reports.rundir.vocabulary.game_days import FaultEvent

MARGIN_S = 2
AXIS_MIN_S = 10


class ReportedRun:
    """A stored game day, with the derived data that several parts of its report need.

    ``verdict`` is the stored one, completed with what earlier releases did not record.
    """

    def __init__(self, evidence: Evidence, verdict: Verdict) -> None:
        self.evidence = evidence
        self.plan = evidence.plan
        self.traits = evidence.system.traits
        _, stop_reason = ending(evidence.events, verdict.ended, verdict.stop_reason)
        self.verdict = replace(
            evidence.system.with_named_results(verdict, self.plan),
            checks=[self._with_times(check) for check in verdict.checks],
            claims=verdict.claims or decided(verdict, self.plan).claims,
            stop_reason=stop_reason,
        )

    def _with_times(self, check: CheckResult) -> CheckResult:
        """An older verdict has only the first findings, so the check is run again for the times of the others."""
        if check.found_at or not check.findings:
            return check
        carried = times_of(check.name, check.findings)
        if carried and check.found > len(check.findings) and check.name in checks():
            again, *_ = run_checks(self.evidence.run, self.evidence.history, [check.name])
            if again.found == check.found:
                return replace(check, findings=again.findings, found_at=again.found_at)
        return replace(check, found_at=carried)

    @cached_property
    def violation(self) -> Violation | None:
        return first_violation(self.evidence, self.verdict)

    @cached_property
    def summary(self) -> Summary:
        """The system's own headline and first chart."""
        return self.evidence.system.summary(self.verdict)

    @cached_property
    def account(self) -> Account | None:
        """Of a drill."""
        if self.verdict.incident is None:
            return None
        return Account(self.plan, self.verdict, self.verdict.incident, self.evidence.events, self.evidence.entries)

    @cached_property
    def seconds(self) -> list[metrics.Second]:
        """The load, second by second."""
        return metrics.timeline(self.evidence.load, self.evidence.skipped, self.evidence.start_ns)

    @cached_property
    def injected(self) -> list[FaultRecord]:
        """The faults, as they are drawn."""
        return [self._until_mitigated(fault) for fault in self.verdict.faults if fault.injected_s is not None]

    def _until_mitigated(self, fault: FaultRecord) -> FaultRecord:
        """A drill reverts its fault only when the load has been well for a while, long after the players' repair."""
        account = self.account
        if account is None or account.recovered_s is None or fault != account.fault:
            return fault
        return replace(fault, healed_s=min(account.recovered_s, fault.healed_s or math.inf))

    @cached_property
    def drawn_events(self) -> Sequence[Event]:
        """The run's events, in which a drill's fault ends as it does in :attr:`injected`."""
        events, account = self.evidence.events, self.account
        if account is None or account.recovered_s is None:
            return events
        name = account.fault.name
        earlier = [event for event in events if event["t"] <= account.recovered_s]
        later = [event for event in events if event["t"] > account.recovered_s]
        others = [event for event in later if not (is_a(event, FaultEvent) and event.get("name") == name)]
        healed = FaultEvent(event="fault", name=name, state="healed", t=account.recovered_s)
        return [*earlier, healed, *others]

    @cached_property
    def alerts(self) -> list[AlertRecord]:
        """Those of the user's Prometheus."""
        watched = watched_in(self.evidence.events)
        if watched is None:
            return []
        return watched.alerts

    @cached_property
    def unusual_lines(self) -> list[LogLine]:
        starts = read_starts(self.evidence.run.nodes)
        return logs.unusual(self.evidence.system.log_lines(), self.evidence.events, self.verdict.faults, starts)

    @property
    def has_routes(self) -> bool:
        return wording.has_routes(self.verdict)

    @property
    def noun(self) -> str:
        """What the load sends."""
        return "request" if self.has_routes else "operation"

    def zone_label(self, az: str) -> str:
        """An external node without a zone is recorded with its own name as one."""
        if not self.traits.has_whole_zones and az not in wording.declared_zones(self.plan.nodes):
            return az
        return f"zone {az}"

    @cached_property
    def axis(self) -> Axis:
        """The whole seconds in which there was load or a fault."""
        first_s = next((at for at, second in enumerate(self.seconds) if second.sent or second.skipped), 0)
        begins_s: list[float] = [first_s]
        ends_s: list[float] = [len(self.seconds) + MARGIN_S, first_s + AXIS_MIN_S]
        if not self.seconds and not self.evidence.probes:
            ends_s.append(self.evidence.seconds)  # it came to nothing, and its phases are all there is to see
        for fault in self.injected:
            begins_s.append(fault.injected_s or 0.0)
            ends_s.append((fault.healed_s or 0.0) + MARGIN_S)
        return Axis(max(0, math.floor(min(begins_s)) - MARGIN_S), math.ceil(max(ends_s)))


def stored_run(directory: Path) -> ReportedRun | None:
    """The judged run in a directory. None if it has been removed, since the audit's or the search's result stands."""
    try:
        run = RunDir.open(directory)
        verdict = run.read_verdict()
    except RunDirError:
        return None
    if verdict is None:
        return None
    return ReportedRun(gather(run), verdict)
