"""The report's section on the user's own alerts: for each fault, its harm and the alerts on one timeline."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from blackstart._shared.phrases import listed, seconds
from reports.judges.alerts.grading import MUTED, period_of, word_for_telling
from reports.render.charts import Axis
from reports.render.lanes import Lane, Timeline, bar
from reports.render.layout import Section, html
from reports.rundir import FaultRecord, Verdict
from reports.rundir.verdict import AlertGrade, AlertRecord

ROWS_MAX: Final = 15
SENTENCE_STARTS: Final = ("of ", "there ", "no alert ", "nobody ")
"""A grade's text begins with one of these, or with the name of an alert, which keeps its case."""


class Picture(NamedTuple):
    """The view of one fault in the report's section on alerts: their grade, and a timeline."""

    grade: AlertGrade
    tone: str
    word: str
    text: str
    timeline: Timeline
    more: int
    """The alerts that have no row."""


def grade_words(pages: str) -> dict[str, tuple[str, str]]:
    """The tone and the words of each grade, the worst first."""
    told, noun = word_for_telling(pages), "page" if pages else "alert"
    return {
        "muted": ("failed", f"nobody was {told}"),
        "missed": ("failed", "harm without an alert"),
        "pending": ("unknown", "only pending"),
        "noise": ("unknown", f"{noun} without harm"),
        "unknown": ("unknown", "not known"),
        "alerted": ("ok", told),
        "quiet": ("ok", f"no harm, no {noun}"),
    }


def section(verdict: Verdict) -> Iterator[Section]:
    if verdict.alerts is None:
        return
    faults = {fault.name: fault for fault in verdict.faults}
    pages = verdict.alerts.pages
    pictures = [_picture(grade, faults[grade.fault], verdict.seconds, pages) for grade in verdict.alerts.faults]
    heading, tone = heading_and_tone(verdict.alerts.faults, pages)
    body = html("sections/alerts", alerts=verdict.alerts, pictures=pictures, before=_before(verdict.alerts.before))
    yield Section("alerts", "Your alerts", heading, body, "unknown" if verdict.alerts.unread else tone)


def heading_and_tone(grades: Iterable[AlertGrade], pages: str) -> tuple[str, str]:
    """How often each grade was given, and the tone of the worst."""
    counts = Counter[str](grade.grade for grade in grades)
    words = grade_words(pages)
    given = [grade for grade in words if counts[grade]]
    if not given:
        return "No fault has tested your alerts", ""
    parts = [f"{words[grade][1]} ({counts[grade]})" for grade in given]
    return f"Your alerts, by fault: {listed(parts)}", words[given[0]][0]


def _picture(grade: AlertGrade, fault: FaultRecord, run_s: float, pages: str) -> Picture:
    injected_s, healed_s = period_of(fault)
    harm = grade.harm
    alerts = sorted(grade.alerts, key=lambda alert: (alert.fired_s is None, alert.fired_s or alert.pending_s))
    ends_s = [healed_s, harm.ended_s or 0.0, *(alert.cleared_s or run_s for alert in alerts)]
    axis = Axis(injected_s, max(min(max(ends_s), run_s), injected_s + 1))
    lasted = f"for {seconds(min(healed_s, run_s) - injected_s)}"
    lanes = [Lane("fault", bars=[bar(axis, "fault", injected_s, healed_s)], text=lasted)]
    if harm.began_s is not None and harm.ended_s is not None:
        period = f"from {seconds(harm.began_s - injected_s)} to {seconds(harm.ended_s - injected_s)}"
        bars = [bar(axis, "failed", harm.began_s, harm.ended_s)]
        lanes.append(Lane("harm", bars=bars, note="requests that failed or were slow", text=period))
    lanes += [_lane(alert, axis) for alert in alerts[:ROWS_MAX]]
    text = grade.text
    if text.startswith(SENTENCE_STARTS):
        text = text[0].upper() + text[1:]
    tone, word = grade_words(pages)[grade.grade]
    return Picture(grade, tone, word, text, Timeline(lanes), len(alerts[ROWS_MAX:]))


def _lane(alert: AlertRecord, axis: Axis) -> Lane:
    def at(moment_s: float) -> str:
        return seconds(moment_s - axis.begin_s)

    labels = ", ".join(f"{label}={value}" for label, value in alert.labels.items())
    if alert.fired_s is None:
        text = f"pending from {at(alert.pending_s)}; would have fired at {at(alert.would_fire_s or 0.0)}"
        return Lane(alert.name, bars=[bar(axis, "pending", alert.pending_s, alert.cleared_s)], note=labels, text=text)
    parts = [f"fired at {at(alert.fired_s)}"]
    if alert.cleared_s is None:
        parts.append("still firing at the end of the run")
    else:
        parts.append(f"cleared at {at(alert.cleared_s)}")
    kind = "good"
    if alert.muted:
        kind = "skipped"
        parts.append(MUTED[alert.muted])
    bars = [bar(axis, kind, alert.fired_s, alert.cleared_s)]
    if alert.pending_s < alert.fired_s:
        bars.append(bar(axis, "pending", alert.pending_s, alert.fired_s))
    return Lane(alert.name, bars=bars, note=labels, text=", ".join(parts))


def _before(alerts: Sequence[AlertRecord]) -> list[str]:
    """The alerts that fired without a fault, each name once."""
    names = []
    for alert in alerts:
        if alert.muted:
            names.append(f"{alert.name} ({MUTED[alert.muted]})")
        else:
            names.append(alert.name)
    return list(dict.fromkeys(names))
