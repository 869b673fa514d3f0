"""Gathers the evidence of a finished drill, from which its report and its post-mortem draft tell what happened."""

from __future__ import annotations

import math
import shlex
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from blackstart._shared.phrases import sentence
from reports.judges.drill import marks
from reports.judges.drill.player_steps import PlayerStep, steps_in
from reports.judges.drill.repair import repairs_among, suspects_among
from reports.judges.drill.timeline import MeasuredRows, Row, clock_of, row_of_entry
from reports.judges.harm.work import is_work
from reports.judges.words import wording
from reports.rundir import Event, FaultRecord, Plan, Verdict
from reports.rundir.entries import Entry
from reports.rundir.events import events_of
from reports.rundir.verdict import Incident
from reports.rundir.vocabulary.game_days import FaultEvent

MITIGATED = "Mitigated"
NOT_COUNTED = "(outside the drill, so it does not count)"


class Truth(NamedTuple):
    """The real cause of a drill's incident: the injected fault in a sentence, and the command that it ran, if any."""

    sentence: str
    command: str


@dataclass(frozen=True)
class Account:
    """The evidence of a finished drill, from which its report and its post-mortem draft tell what happened."""

    plan: Plan
    verdict: Verdict
    incident: Incident
    events: Sequence[Event]
    entries: Sequence[Entry]

    @property
    def settings(self) -> Mapping[str, Any]:
        """The playbook's ``drill``."""
        settings: Mapping[str, Any] = self.plan.extra["drill"]
        return settings

    @property
    def _injection(self) -> FaultEvent:
        return next(event for event in events_of(FaultEvent, self.events) if event.get("state") == "injecting")

    @property
    def injected_wall(self) -> float:
        return self.incident.zero_wall + float(self._injection["t"])

    @property
    def fault(self) -> FaultRecord:
        return next(fault for fault in self.verdict.faults if fault.name == self._injection["name"])

    @property
    def was_injected(self) -> bool:
        """Whether the fault was confirmed, or else has shown by its harm."""
        return self.fault.effect == "confirmed" or self.incident.harm_s is not None

    def clock_at(self, at_s: float) -> str:
        """The time of day at a second of the run."""
        return clock_of(self.incident.zero_wall + at_s)

    def activity_of(self, route: str) -> str:
        """What customers do with a route, in the playbook's words if it has any."""
        return str(self.settings.get("activities", {}).get(route, route))

    def timeline(self) -> list[Row]:
        measured = MeasuredRows(was_injected=self.was_injected).of(self.events)
        rows = [*measured, *self._harm(), *map(self._row_of, self.entries)]
        # The last request that failed may have been sent just before the repair, which is to come first.
        return sorted(rows, key=lambda row: (math.floor(row.wall), row.label == MITIGATED, row.wall))

    def _row_of(self, entry: Entry) -> Row:
        row = row_of_entry(entry)
        if entry.mark not in marks.TIMED:
            return row
        if entry.is_early:  # its row says so already
            return row
        if entry in marks.counting(self.entries, self.events):
            return row
        return row._replace(text=f"{row.text} {NOT_COUNTED}".lstrip())

    def _harm(self) -> Iterator[Row]:
        incident = self.incident
        if incident.harm_s is None:
            return
        began = max(incident.zero_wall + incident.harm_s, self._injection["wall"])  # its time is rounded
        what = "The first request that failed or was slow was sent."
        began_s = {impact.route: impact.began_s for impact in incident.routes if impact.began_s is not None}
        if began_s and is_work(min(began_s, key=began_s.__getitem__)):
            what = "The first work was overdue."
        yield Row(began, "harm", "Harm", what)
        if incident.mitigated_s is not None:
            yield Row(began + incident.mitigated_s, "end", MITIGATED, "From now on, the load was healthy again.")

    def moments(self) -> dict[str, float]:
        """The times of the fault, the repair and the recovery, as far as they have happened."""
        moments = {"Fault": self.injected_wall}
        if repairs := self.repairs():
            moments["Repair"] = repairs[0].began_wall
        if (recovered_wall := self._recovered_wall) is not None:
            moments["Recovered"] = recovered_wall
        return moments

    @property
    def recovered_s(self) -> float | None:
        incident = self.incident
        if incident.harm_s is None or incident.mitigated_s is None:
            return None
        return incident.harm_s + incident.mitigated_s

    @property
    def _recovered_wall(self) -> float | None:
        if self.recovered_s is None:
            return None
        return self.incident.zero_wall + self.recovered_s

    def repairs(self) -> list[PlayerStep]:
        """The players' steps after which things got better."""
        if self._recovered_wall is None:
            return []
        return repairs_among(steps_in(self.events), self.injected_wall, self._recovered_wall)

    def losing_steps(self) -> list[PlayerStep]:
        """If the repair has lost writes, the steps that can have done it."""
        if self.incident.lost_by_repair_s is None:
            return []
        last_there_wall, next_kept_wall = (self.incident.zero_wall + at_s for at_s in self.incident.lost_by_repair_s)
        return suspects_among(steps_in(self.events), last_there_wall, next_kept_wall)

    def truth(self) -> Truth:
        fault = self.fault
        options = next(planned.options for planned in self.plan.faults if planned.name == fault.name)
        command = shlex.join(options["run"]) if fault.kind == "command" else ""
        what = wording.fault_in_words(fault, self.plan)
        if not self.was_injected:
            what = f"it could not be injected: {fault.detail}"
        elif command:
            what = f"the drill did this with {options['run'][0]} on {wording.place_in(self.plan, fault.targets)}"
        return Truth(sentence(f"“{fault.name}”: {what}"), command)

    def marked(self, mark: str) -> list[Row]:
        return [self._row_of(entry) for entry in self.entries if entry.mark == mark]

    def open_items(self) -> list[str]:
        return marks.open_items(self.settings.get("open_items", ()), self.entries)

    def alerts(self) -> list[str]:
        """What the user's alerts and the canaries' alarms did, in sentences."""
        sentences = wording.alarms(self.verdict)
        for grade in self.verdict.alerts.faults if self.verdict.alerts else ():
            sentences += [sentence(f"from the injection to the end: {grade.text}"), *map(sentence, grade.reasons)]
        if self.verdict.alerts is not None:
            sentences += [f"The alerts were not watched {text}." for text in self.verdict.alerts.unread]
        elif self.verdict.canaries is None:
            sentences.append("No alerts were watched: the target file names no Prometheus.")
        return sentences or ["No alarm of the canaries fired."]
