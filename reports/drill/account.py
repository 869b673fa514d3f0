"""Gathers the evidence of a finished drill, from which its report and its post-mortem draft tell what happened."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from reports import wording
from reports.drill.timeline import MeasuredRows, Row, row_of_entry
from reports.phrases import sentence
from reports.rundir import Event, Plan, Verdict
from reports.rundir.entries import Entry
from reports.rundir.verdict import Incident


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

    def timeline(self) -> list[Row]:
        rows = [*MeasuredRows().of(self.events), *self._harm(), *map(row_of_entry, self.entries)]
        return sorted(rows, key=lambda row: row.wall)

    def _harm(self) -> Iterator[Row]:
        incident = self.incident
        if incident.harm_s is None:
            return
        began = incident.zero_wall + incident.harm_s
        yield Row(began, "harm", "Harm", "The first request that failed or was slow was sent.")
        if incident.mitigated_s is not None:
            yield Row(began + incident.mitigated_s, "end", "Mitigated", "From now on, the load was well again.")

    def truth(self) -> Truth:
        fault = next(fault for fault in self.verdict.faults if fault.injected_s is not None)
        options = next(planned.options for planned in self.plan.faults if planned.name == fault.name)
        command = shlex.join(options["run"]) if fault.kind == "command" else ""
        return Truth(sentence(f"“{fault.name}”: {wording.fault_in_words(fault, self.plan)}"), command)

    def marked(self, mark: str) -> list[Row]:
        return [row_of_entry(entry) for entry in self.entries if entry.mark == mark]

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
