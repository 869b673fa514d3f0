"""Lists a verdict's checks and numbers as metrics with stable names: the rows of `blackstart report compare`.

They are judged as :data:`reports.judges.comparing.figures.FIGURES` are. What those leave out, such as a zone's part of
the availability, is shown and not judged.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from blackstart._shared.phrases import latency, percent, seconds
from reports.judges.comparing.figures import DRILL_FIGURES, FIGURES, NOT_RECORDED, Figure, FigureValue, of_check
from reports.rundir import CanarySummary, Verdict

Number = Callable[[Verdict], float | None]

ALIKE = {figure.key: figure for figure in FIGURES}
RECOVERY = (
    ("noticed", "detected_s", "detected"),
    ("longest without writes", "writes_stopped_s", "writes"),
    ("redundancy back", "redundancy_s", "copies"),
    ("redundancy after heal", "redundancy_after_heal_s", ""),
    ("storage replicas back", "whole_s", "whole"),
)
"""Row name, ``Recovery`` field, and the figure whose margins apply."""
LOAD = (
    ("good operations per second", "per_second", "{:,.0f}".format, ""),
    ("offered per second", "offered_per_second", "{:,.0f}".format, ""),
    ("median latency", "p50_ms", latency, "p50_ms"),
    ("99th percentile latency", "p99_ms", latency, "p99_ms"),
    ("no clear answer", "unknown", "{:,.0f}".format, ""),
    ("arrivals not sent", "skipped", "{:,.0f}".format, ""),
)


def all_figures(a: Verdict, b: Verdict) -> Iterator[Figure]:
    """Yield the metrics and checks on which two runs are compared: all that either has, in report order."""
    for name in dict.fromkeys(check.name for verdict in (a, b) for check in verdict.checks):
        yield of_check(name)
    if a.incident is not None or b.incident is not None:
        yield from DRILL_FIGURES
    yield _figure("load: availability", lambda verdict: verdict.availability.overall, percent, "availability")
    for zone in sorted(a.availability.by_az.keys() | b.availability.by_az.keys()):
        yield _figure(f"load: availability, zone {zone}", _of_zone(zone), percent)
    for name, field, alike in RECOVERY:
        yield _figure(name, _worst(field), seconds, alike)
    if a.canaries is not None or b.canaries is not None:
        yield from _canaries(a, b)
    for name, field, text, alike in LOAD:
        yield _figure(name, _of_load(field), text, alike)


def _canaries(a: Verdict, b: Verdict) -> Iterator[Figure]:
    """Yield the canary metrics for comparing two runs: availability, latency, and how long each alarm fired."""
    yield _figure("canaries: availability", _seen(lambda canaries: canaries.availability.overall), percent)
    for zone in sorted(
        {zone for v in (a, b) if v.canaries is not None for zone in v.canaries.availability.by_endpoint}
    ):
        yield _figure(f"canaries: router of {zone}", _through(zone), percent)
    yield _figure("canaries: 99th percentile", _seen(lambda canaries: canaries.p99_ms), latency)
    for name in sorted({alarm.name for alarm in (*a.alarms, *b.alarms)}):
        yield _figure(f"alarm {name} on", _on(name), seconds)


def _figure(name: str, number: Number, text: Callable[[float], str], alike: str = "") -> Figure:
    """Build a comparison metric with the tolerances of the one named ``alike``; without that it is only displayed."""

    def read(verdict: Verdict) -> FigureValue:
        found = number(verdict)
        return FigureValue(None, NOT_RECORDED) if found is None else FigureValue(found if alike else None, text(found))

    return ALIKE[alike]._replace(key=name, title=name, read=read) if alike else Figure(name, name, read)


def _worst(field: str) -> Number:
    def number(verdict: Verdict) -> float | None:
        known = [getattr(recovery, field) for recovery in verdict.recovery]
        if field == "writes_stopped_s":
            known += [outage.lasted_s for outage in verdict.stray_outages]
        return max((value for value in known if value is not None), default=None)

    return number


def _of_load(field: str) -> Number:
    return lambda verdict: getattr(verdict.load, field)


def _of_zone(zone: str) -> Number:
    return lambda verdict: verdict.availability.by_az.get(zone)


def _through(zone: str) -> Number:
    return _seen(lambda canaries: canaries.availability.by_endpoint.get(zone))


def _seen(number: Callable[[CanarySummary], float | None]) -> Number:
    return lambda verdict: None if verdict.canaries is None else number(verdict.canaries)


def _on(name: str) -> Number:
    """Return a function that sums the seconds an alarm fired in a verdict, to the run's end if it never cleared."""
    return lambda verdict: sum(
        (verdict.seconds if alarm.cleared_s is None else alarm.cleared_s) - alarm.fired_s
        for alarm in verdict.alarms
        if alarm.name == name
    )
