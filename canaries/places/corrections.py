"""Brings an endpoint's incidents into line with what places have delivered late. Pure. Times are Unix seconds."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from canaries.config import SUCCESSES
from canaries.history.incidents import Incident
from canaries.places.journal import Failure

LATE: Final = "the places have reported it late"


class Outage(NamedTuple):
    began: float
    ended: float

    def overlaps(self, begin: float, end: float) -> bool:
        return self.began < end and begin < self.ended


class Corrections(NamedTuple):
    """The incidents to store and to delete, and when the one that is still open has really begun."""

    stored: list[Incident]
    deleted: list[Incident]
    began: float | None


def outages_of(failures: Sequence[Failure], step_s: float, in_a_row: int) -> list[Outage]:
    """The agreed failures that would have fired an alarm. ``step_s`` is the time between two probes of an outage."""
    outages: list[tuple[Outage, bool]] = []
    run: Outage | None = None
    for failure in failures:
        if not failure.is_agreed:
            continue
        # The end of five minutes cuts a failure in two.
        is_same_run = run is not None and failure.begin - run.ended < step_s / 10
        run = Outage(run.began if run and is_same_run else failure.begin, failure.end)
        is_long = run.ended - run.began >= (in_a_row - 0.5) * step_s
        if outages and failure.begin - outages[-1][0].ended < (SUCCESSES - 0.5) * step_s:
            before, was_long = outages.pop()
            outages.append((Outage(before.began, failure.end), was_long or is_long))
        else:
            outages.append((run, is_long))
    return [outage for outage, is_long in outages if is_long]


def corrections(
    model: Incident,
    incidents: Sequence[Incident],
    failures: Sequence[Failure],
    outages: Sequence[Outage],
    late: Outage,
    known_until: float,
) -> Corrections:
    """Correct an endpoint's ``incidents`` within the time that was ``late``. New ones are like the ``model``."""
    result = Corrections([], [], None)
    untold = [outage for outage in outages if outage.overlaps(*late)]
    for incident in sorted(incidents, key=lambda one: one.began):
        begin, end = incident.began, incident.ended or float("inf")
        own = [outage for outage in untold if outage.overlaps(begin, end)]
        if incident.ended is None or incident.is_partial or end > known_until:
            untold = [outage for outage in untold if outage not in own]
            if own and incident.ended is None and own[0].began < begin:
                result = result._replace(began=own[0].began)
        elif own:
            untold.remove(own[0])
            began = min(begin, own[0].began) if begin < late.began else own[0].began
            result.stored.append(incident._replace(first_failure=began, recovery=own[0].ended))
        elif late.overlaps(begin, end) and _is_overruled(begin, end, failures):
            result.deleted.append(incident)
    for began, ended in untold:
        if ended < known_until:  # otherwise it lasts, and its alarm is about to fire
            late_one = model._replace(why=LATE, fired=began, cleared=ended, first_failure=began, recovery=ended)
            result.stored.append(late_one)
    return result


def _is_overruled(begin: float, end: float, failures: Sequence[Failure]) -> bool:
    """Whether the places that failed then have turned out to be too few."""
    during = [failure for failure in failures if failure.begin < end and begin < failure.end]
    return bool(during) and not any(failure.is_agreed for failure in during)
