"""Lists the timed steps of a team's response to a drill's incident, and words them and its impact for reports."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from blackstart._shared.phrases import counted, listed, shortened, span
from reports.judges.checkers.application_writes import fates_in_words
from reports.judges.checkers.workloads.journey import LATE, NEVER_FINISHED
from reports.rundir.verdict import Incident

GRADE_WORDS: Final = {
    "": "nobody has graded it",
    "right": "the facilitator graded it as right",
    "wrong": "the facilitator graded it as wrong",
}


class ResponseStep(NamedTuple):
    """One timed step of the response to a drill's incident, with its wording in reports."""

    key: str
    """In ``expect.response``."""
    title: str
    done: str
    """A clause, which ``after 12 s`` may follow."""
    missing: str

    def took_s(self, incident: Incident) -> float | None:
        took_s: float | None = getattr(incident, f"{self.key}_s")
        return took_s

    def is_measured(self, incident: Incident) -> bool:
        return self.key != "alert" or incident.watches_alerts

    def clause(self, incident: Incident) -> str:
        took_s = self.took_s(incident)
        if took_s is not None and self.key == "cause":
            return f"{self.done} after {span(took_s)} ({GRADE_WORDS[incident.cause_grade]})"
        if took_s is not None:
            return f"{self.done} after {span(took_s)}"
        return self.missing if self.is_measured(incident) else "no alerts were watched"


ALERT: Final = ResponseStep("alert", "Time to alert", "the first alert came", "nobody was alerted")
ACKNOWLEDGED: Final = ResponseStep(
    "acknowledged", "Time to acknowledge", "the incident was acknowledged", "nobody acknowledged the incident"
)
CAUSE: Final = ResponseStep("cause", "Time to cause", "a cause was named", "nobody named a cause")
MITIGATED: Final = ResponseStep(
    "mitigated", "Time to mitigate", "the incident was mitigated", "the incident was not mitigated"
)
STEPS: Final = (ALERT, ACKNOWLEDGED, CAUSE, MITIGATED)


def awaited(harmed: Sequence[str], unknown: Sequence[str]) -> str:
    """The routes that keep an incident from being mitigated, as a clause; empty without any."""
    clauses = []
    if harmed:
        clauses.append(f"no recovery of {shortened(harmed)}")
    if unknown:
        clauses.append(f"too few requests to judge {shortened(unknown)}")
    return ", and ".join(clauses)


def respite(remains: str) -> str:
    """Why a healthy load is no mitigation, as a clause; empty if nothing remains of the fault."""
    return remains and f"the load is healthy, but {remains}"


def impact(incident: Incident) -> str:
    """What the load's users met, as a clause."""
    fates = [f"{incident.failed:,} failed"]
    if incident.slow:
        fates.append(counted(incident.slow, "was slow", "were slow"))
    text = f"of {counted(incident.sent, 'request')} during the incident, {listed(fates)}"
    if incident.unsent:
        text += f"; {counted(incident.unsent, 'more was', 'more were')} never sent, since all users were waiting"
    return text


def held_up(incident: Incident) -> str:
    """The writes whose work was not done in time, as a clause; empty if there are none."""
    return fates_in_words({LATE: incident.late_writes, NEVER_FINISHED: incident.unfinished_writes})


def losses(incident: Incident) -> str:
    return "; ".join(filter(None, [held_up(incident), _lost(incident), _waiting(incident)]))


def _waiting(incident: Incident) -> str:
    if not incident.waiting_writes:
        return ""
    waiting = counted(incident.waiting_writes, "write was", "writes were")
    return f"up to {waiting} still waiting when the time was up and Blackstart reverted the fault"


def _lost(incident: Incident) -> str:
    if incident.lost_writes is None:
        return "whether acknowledged writes were lost is not known"
    if not incident.lost_writes:
        return "no acknowledged write was lost"
    lost = counted(incident.lost_writes, "acknowledged write was", "acknowledged writes were") + " lost"
    return f"{lost} by the repair" if incident.lost_by_repair_s else lost
