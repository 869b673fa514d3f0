"""Grades the user's Prometheus alerts for each fault, by comparing when they fired with the harm to the load."""

from __future__ import annotations

import math
from collections.abc import Sequence
from operator import attrgetter
from typing import Final

from blackstart._shared.phrases import counted, listed, seconds, shortened
from reports.judges.alerts.harm import HarmMeter
from reports.judges.alerts.reasons import why_silent
from reports.judges.alerts.timeline import Watched
from reports.judges.harm.baseline import REQUESTS_MIN
from reports.rundir import FaultRecord, Operation
from reports.rundir.verdict import AlertGrade, AlertRecord, AlertReview, AlertWord, Harm

REASONS_MAX: Final = 10
MUTED: Final = {
    "silenced": "is silenced",
    "inhibited": "is inhibited",
    "undelivered": "did not reach Alertmanager",
    "not-paging": "does not page",
}
UNNOTICED: Final = ("missed", "muted")
"""The grades of harm that has reached nobody."""


def word_for_telling(pages: str) -> str:
    """Whether an alert wakes anybody is known only if the user has said which ones page."""
    return "paged" if pages else "alerted"


def review(watched: Watched, faults: Sequence[FaultRecord], load: Sequence[Operation], start_ns: int) -> AlertReview:
    periods = {fault.name: period_of(fault) for fault in faults if fault.injected_s is not None}
    first_s = min((injected_s for injected_s, _ in periods.values()), default=math.inf)
    meter = HarmMeter(load, start_ns, first_s)
    grades = []
    for name, (injected_s, healed_s) in periods.items():
        # What begins after a fault's heal is still its doing, until the next fault.
        end_s = min((other_s for other_s, _ in periods.values() if other_s >= healed_s), default=math.inf)
        grades.append(_Fault(name, injected_s, healed_s, end_s, watched, meter).grade())
    return AlertReview(
        rules=len(watched.rules),
        has_alertmanager=watched.has_alertmanager,
        faults=grades,
        before=[alert for alert in watched.alerts if alert.fired_s is not None and alert.fired_s < first_s],
        unread=[gap.text for gap in watched.gaps],
        pages=watched.pages,
    )


def period_of(fault: FaultRecord) -> tuple[float, float]:
    """When a fault that was injected was active."""
    return fault.injected_s or 0.0, math.inf if fault.healed_s is None else fault.healed_s


def names_of(alerts: Sequence[AlertRecord]) -> str:
    return shortened(list(dict.fromkeys(alert.name for alert in alerts)))


class _Fault:
    def __init__(
        self, name: str, injected_s: float, healed_s: float, end_s: float, watched: Watched, meter: HarmMeter
    ) -> None:
        self._name = name
        self._injected_s = injected_s
        self._healed_s = healed_s
        self._watched = watched
        self._gap = watched.gap_within(injected_s, end_s)
        self._harm = meter.harm(injected_s, healed_s, end_s)
        self._is_measured = meter.tally(injected_s, healed_s).requests >= REQUESTS_MIN
        self._alerts = [alert for alert in watched.alerts if injected_s <= alert.pending_s < end_s]
        self._fired = sorted((alert for alert in self._alerts if alert.fired_s is not None), key=attrgetter("paged_s"))
        self._paged = [alert for alert in self._fired if not alert.muted]
        self._earlier = [alert for alert in watched.alerts if _is_left_over(alert, injected_s, meter.first_fault_s)]

    def grade(self) -> AlertGrade:
        began_s = self._harm.began_s
        word, text = self._without_harm() if began_s is None else self._with_harm(began_s)
        return AlertGrade(
            fault=self._name,
            grade=word,
            text=text,
            harm=self._harm,
            delay_s=self._paged[0].paged_s - began_s if self._paged and began_s is not None else None,
            alerts=self._alerts,
            reasons=self._reasons() if word in ("missed", "muted", "pending") else [],
        )

    def _with_harm(self, began_s: float) -> tuple[AlertWord, str]:
        harm = _in_words(self._harm)
        if self._paged:
            first = self._paged[0]
            return "alerted", f"{harm}, and {first.name} fired {_after(first.paged_s - began_s)} the harm began"
        if self._gap is not None:
            return "unknown", f"{harm}, but {self._gap.text}"
        if self._earlier:
            return "unknown", f"{harm}, but {names_of(self._earlier)} had been active since before this fault"
        end_s = min(self._healed_s, self._harm.ended_s or 0.0)
        waiting = [alert for alert in self._alerts if alert.fired_s is None and not alert.muted]
        pending = [alert for alert in waiting if not alert.has_lapsed(end_s)]
        # A warning beside a page that is still pending does not show that the page would never come.
        if self._fired and not (pending and all(alert.muted == "not-paging" for alert in self._fired)):
            why = dict.fromkeys(f"{alert.name} {MUTED[alert.muted]}" for alert in self._fired)
            return "muted", f"{harm}, and nobody was {word_for_telling(self._watched.pages)}: {shortened(list(why))}"
        if pending:
            first = min(pending, key=lambda alert: alert.would_fire_s or 0.0)
            later = _after((first.would_fire_s or 0.0) - began_s)
            return "pending", f"{harm}; {first.name} was only pending, and would have fired {later} the harm began"
        return "missed", f"{harm}, and no alert noticed"

    def _without_harm(self) -> tuple[AlertWord, str]:
        nobody = f"nobody was {word_for_telling(self._watched.pages)}"
        fired = f"{names_of(self._paged)} fired" if self._paged else nobody
        if of_customers := [alert for alert in self._paged if alert.monitor and "source" in alert.labels]:
            return "alerted", f"{names_of(of_customers)} fired for customers, whose harm the load did not share"
        if not self._is_measured:
            return "unknown", f"{fired}; the load sent too few requests during the fault to measure its harm"
        if self._paged:
            return "noise", f"{fired} without harm: {_in_words(self._harm)}"
        if self._gap is not None:
            return "unknown", f"there was no harm, but {self._gap.text}"
        return "quiet", f"there was no harm, and {nobody}"

    def _reasons(self) -> list[str]:
        """Why the rules were silent, those first that could not have fired."""
        active = {alert.name for alert in self._watched.alerts if _is_active(alert, self._injected_s)}
        active.update(alert.name for alert in self._alerts if not alert.has_lapsed(self._healed_s))
        reasons = []
        for rule in self._watched.rules:
            if rule.name not in active and (rule.query or rule.name in self._watched.errors):
                reasons.append((rule.name, why_silent(rule, self._watched, self._injected_s, self._healed_s)))
        reasons.sort(key=lambda named: not named[1].is_defect)
        return [f"{name}: {reason.text}" for name, reason in reasons[:REASONS_MAX]]


def _is_active(alert: AlertRecord, at_s: float) -> bool:
    return alert.pending_s < at_s and (alert.cleared_s is None or alert.cleared_s > at_s)


def _is_left_over(alert: AlertRecord, injected_s: float, first_fault_s: float) -> bool:
    """Whether an alert that is already active may or may not be this fault's doing.

    That is so if an earlier fault has caused it, or if it was pending without any fault and has fired only since.
    """
    if not _is_active(alert, injected_s):
        return False
    return alert.pending_s >= first_fault_s or (alert.fired_s or 0.0) >= first_fault_s


def _after(delay_s: float) -> str:
    return f"{seconds(delay_s)} after" if delay_s >= 0 else f"{seconds(-delay_s)} before"


def _in_words(harm: Harm) -> str:
    fates = [f"{harm.failed:,} failed"] if harm.failed else []
    fates += [counted(harm.slow, "was slow", "were slow")] if harm.slow else []
    return f"of {counted(harm.sent, 'request')}, {listed(fates) or 'none failed or was slow'}"
