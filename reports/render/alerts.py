"""Data for ``alerts.html.j2``: for each fault, its harm and the user's alerts on one axis of time."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from reports.alerts.grading import MUTED, period_of
from reports.phrases import seconds
from reports.rundir import FaultRecord, Verdict
from reports.rundir.verdict import AlertGrade, AlertRecord

WORDS: Final = {
    "alerted": ("ok", "paged"),
    "muted": ("failed", "nobody was paged"),
    "pending": ("unknown", "only pending"),
    "missed": ("failed", "harm without an alert"),
    "noise": ("unknown", "page without harm"),
    "quiet": ("ok", "no harm, no page"),
    "unknown": ("unknown", "not known"),
}
"""The tone and the words of each grade."""
ROWS_MAX: Final = 15


class Bar(NamedTuple):
    """``left`` and ``width`` are per cent of the axis."""

    kind: str
    left: float
    width: float


class Row(NamedTuple):
    name: str
    note: str
    bars: list[Bar]
    text: str


class Picture(NamedTuple):
    grade: AlertGrade
    tone: str
    word: str
    rows: list[Row]
    more: int
    """The alerts that have no row."""


class _Axis(NamedTuple):
    begin_s: float
    end_s: float

    def bar(self, kind: str, begin_s: float, end_s: float | None) -> Bar:
        length_s = max(self.end_s - self.begin_s, 1.0)
        end_s = self.end_s if end_s is None else min(end_s, self.end_s)
        return Bar(
            kind, round(100 * (begin_s - self.begin_s) / length_s, 2), round(100 * (end_s - begin_s) / length_s, 2)
        )


def pictures(verdict: Verdict) -> list[Picture]:
    faults = {fault.name: fault for fault in verdict.faults}
    grades = verdict.alerts.faults if verdict.alerts else []
    return [_picture(grade, faults[grade.fault], verdict.seconds) for grade in grades]


def _picture(grade: AlertGrade, fault: FaultRecord, run_s: float) -> Picture:
    injected_s, healed_s = period_of(fault)
    harm = grade.harm
    alerts = sorted(grade.alerts, key=lambda alert: (alert.fired_s is None, alert.fired_s or alert.pending_s))
    ends = [healed_s, harm.ended_s or 0.0, *(alert.cleared_s or run_s for alert in alerts)]
    axis = _Axis(injected_s, min(max(ends), run_s))
    rows = [
        Row("fault", "", [axis.bar("fault", injected_s, healed_s)], f"for {seconds(min(healed_s, run_s) - injected_s)}")
    ]
    if harm.began_s is not None and harm.ended_s is not None:
        text = f"from {seconds(harm.began_s - injected_s)} to {seconds(harm.ended_s - injected_s)}"
        rows.append(
            Row("harm", "requests that failed or were slow", [axis.bar("harm", harm.began_s, harm.ended_s)], text)
        )
    rows += [_row(alert, axis) for alert in alerts[:ROWS_MAX]]
    return Picture(grade, *WORDS[grade.grade], rows, len(alerts[ROWS_MAX:]))


def _row(alert: AlertRecord, axis: _Axis) -> Row:
    def at(moment_s: float) -> str:
        return seconds(moment_s - axis.begin_s)

    if alert.fired_s is None:
        text = f"pending from {at(alert.pending_s)}; would have fired at {at(alert.would_fire_s or 0.0)}"
        return Row(alert.name, labels_of(alert), [axis.bar("pending", alert.pending_s, alert.cleared_s)], text)
    bars = [axis.bar("muted" if alert.muted else "firing", alert.fired_s, alert.cleared_s)]
    if alert.pending_s < alert.fired_s:
        bars.append(axis.bar("pending", alert.pending_s, alert.fired_s))
    parts = [
        f"fired at {at(alert.fired_s)}",
        "still firing at the end of the run" if alert.cleared_s is None else f"cleared at {at(alert.cleared_s)}",
    ]
    if alert.muted:
        parts.append(MUTED[alert.muted])
    return Row(alert.name, labels_of(alert), bars, ", ".join(parts))


def labels_of(alert: AlertRecord) -> str:
    return ", ".join(f"{label}={value}" for label, value in alert.labels.items())


def before(alerts: Sequence[AlertRecord]) -> list[str]:
    """The alerts that fired without a fault, each name once."""
    return list(
        dict.fromkeys(f"{alert.name} ({MUTED[alert.muted]})" if alert.muted else alert.name for alert in alerts)
    )
