"""Collects canary results as Prometheus metrics: monotonic counters, and gauges for the last evaluated window.

One thread fills the meter while another reads it. A window without data has no availability: ``NaN``, which no
comparison in Prometheus takes for good or bad.
"""

from __future__ import annotations

import math
import threading
import time
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Collection, Container, Iterable, Iterator, Mapping, Sequence
from itertools import accumulate
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from blackstart._shared.prometheus import MetricFamily, MetricSample, exposition
from canaries.alarms.availability import Cell, Count, Window, ZonePair
from canaries.checks.rounds import BAD, FAIL, GOOD, UNKNOWN
from canaries.history.phases import phases_of
from canaries.metrics.budgets import budget_families
from canaries.metrics.promql import limit_label
from canaries.model.counts import RESULTS, Labels, SourceReading
from canaries.model.operations import OPERATIONS
from reports.rundir.clock import boot_s
from reports.rundir.probes import Probe

if TYPE_CHECKING:
    from canaries.rules.budget import ErrorBudget

OUTCOMES: Final = (GOOD, FAIL, UNKNOWN, BAD)
BUCKETS_S: Final = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)
PLACES_MAX: Final = 250
"""Pairs of a canary and an endpoint that have series of their own, if they are not known beforehand."""
OTHERS: Final = "others"
"""Shared label of all pairs beyond the limit."""


class AlarmSeen(NamedTuple):
    """An alarm, as exported in the canaries' Prometheus metrics. It is not ``on`` while it is held back."""

    name: str
    az: str | None
    on: bool
    labels: Mapping[str, str] = {}
    """Those that its receivers get, with ``severity``. They are read only while it is on."""


class Histogram:
    """A latency histogram of correct answers, with the buckets :data:`BUCKETS_S`."""

    __slots__ = ("counts", "total_s")

    def __init__(self) -> None:
        self.counts = [0] * (len(BUCKETS_S) + 1)
        self.total_s = 0.0

    def add(self, seconds: float) -> None:
        self.counts[bisect_left(BUCKETS_S, seconds)] += 1
        self.total_s += seconds

    def samples(self, **labels: str) -> Iterator[MetricSample]:
        sums = [*accumulate(self.counts)]
        for limit, count in zip((*BUCKETS_S, math.inf), sums, strict=True):
            yield MetricSample({**labels, "le": "+Inf" if limit == math.inf else f"{limit:g}"}, count, "_bucket")
        yield MetricSample(labels, self.total_s, "_sum")
        yield MetricSample(labels, sums[-1], "_count")


class Meter:
    """Collects the canaries' Prometheus metrics. Given series start at zero, so a first failure is an increase."""

    def __init__(
        self, canaries: Iterable[str] = (), endpoints: Iterable[str] = (), operations: Iterable[str] = OPERATIONS
    ) -> None:
        self._operations = tuple(operations)
        self._certificates: dict[str, float] = {}
        self.budgets: Sequence[ErrorBudget] = ()
        self.read_only: Sequence[str] = ()
        self.jobs: Collection[str] = ()
        """The endpoints whose probes are no requests."""
        self._quiet: set[str] = set()
        self._quiet_before: set[str] = set()
        """Those that have been quiet since the last window came, and between the last two."""
        self._lock = threading.Lock()
        self._probes: dict[Cell, dict[str, int]] = defaultdict(lambda: dict.fromkeys(OUTCOMES, 0))
        self._times: dict[tuple[str, str], Histogram] = defaultdict(Histogram)
        self._phases: dict[tuple[str, str, str], Histogram] = defaultdict(Histogram)
        self._readings: tuple[SourceReading, ...] = ()
        self._places: set[ZonePair] = set()
        self._newest: dict[str, float] = {}
        self._window: Window | None = None
        self._alarms: tuple[AlarmSeen, ...] = ()
        self._canaries = tuple(canaries)
        self.watch(endpoints, {})

    def watch(self, endpoints: Iterable[str], steps: Mapping[str, Iterable[str]]) -> None:
        """Begin the series of these endpoints, and end those of all others.

        ``steps`` has the operations of each endpoint that is not probed with the meter's ``operations``.
        """
        wanted = dict.fromkeys(endpoints)
        with self._lock:
            self.steps = steps
            self._places = {place for place in self._places if place[1] in wanted}
            self._certificates = {az: expires for az, expires in self._certificates.items() if az in wanted}
            _keep_only(self._probes, 1, wanted)
            _keep_only(self._times, 0, wanted)
            _keep_only(self._phases, 0, wanted)
            for canary in self._canaries:
                for az in wanted:
                    self._place(canary, az)

    def take(self, probe: Probe) -> None:
        with self._lock:
            canary, az = self._place(probe.az, probe.endpoint_az)
            self._probes[canary, az, probe.op][probe.outcome] += 1
            if probe.outcome == GOOD and az not in self.jobs:
                self._times[az, probe.op].add(max(0.0, probe.ms / 1000))
            for connection, phase, ms in phases_of(probe):
                self._phases[az, connection, phase].add(ms / 1000)
            if isinstance(probe.certificate_expires, float | int):
                self._certificates[az] = probe.certificate_expires
            self._newest[canary] = max(probe.boot, self._newest.get(canary, probe.boot))

    def show(
        self,
        window: Window | None,
        alarms: Iterable[AlarmSeen],
        readings: Iterable[SourceReading] = (),
        quiet: Iterable[str] = (),
    ) -> None:
        """Set what scrapes report. ``quiet`` are the endpoints that are silenced or in maintenance now."""
        with self._lock:
            if window is not self._window:
                self._quiet_before, self._quiet = self._quiet, set()
            self._quiet.update(quiet)
            self._window, self._alarms, self._readings = window, tuple(alarms), tuple(readings)

    def text(self) -> bytes:
        """Render all metrics in Prometheus' text exposition format."""
        with self._lock:
            return exposition(self._families())

    def _place(self, canary: str, az: str) -> ZonePair:
        if (canary, az) not in self._places:
            if len(self._places) >= PLACES_MAX + len(self.steps):
                canary = az = OTHERS
            self._places.add((canary, az))
            for op in self.steps.get(az, self._operations):
                self._probes.setdefault((canary, az, op), dict.fromkeys(OUTCOMES, 0))
                self._times.setdefault((az, op), Histogram())
        return canary, az

    def _families(self) -> Iterator[MetricFamily]:
        yield MetricFamily(
            "blackstart_probes_total",
            "counter",
            "Canary requests by canary, zone or endpoint, operation and outcome.",
            [
                MetricSample({**_cell(cell), "outcome": outcome}, count)
                for cell, outcomes in self._probes.items()
                for outcome, count in outcomes.items()
            ],
        )
        yield MetricFamily(
            "blackstart_probe_duration_seconds", "histogram", "How long right answers took.", self._durations()
        )
        if self._phases:
            about = "How long each phase of a right answer took, on fresh and on kept connections."
            yield MetricFamily("blackstart_probe_phase_seconds", "histogram", about, self._phase_durations())
        if self._certificates:
            samples = [MetricSample({"az": az}, expires) for az, expires in self._certificates.items()]
            about = "When the certificate that the endpoint showed last expires."
            yield MetricFamily("blackstart_certificate_expiry_timestamp_seconds", "gauge", about, samples)
        if self._readings:
            yield from self._sources()
        yield from budget_families(self.budgets)
        if self.read_only:
            about = "1 where the canaries are not allowed to write: availability and error budgets cover reads only."
            samples = [MetricSample({"az": az}, 1) for az in self.read_only]
            yield MetricFamily("blackstart_reads_only", "gauge", about, samples)
        zero = time.time() - boot_s()
        yield MetricFamily(
            "blackstart_newest_probe_timestamp_seconds",
            "gauge",
            "Start time of the newest completed request; time() minus this is its age.",
            [MetricSample({"canary": canary}, round(zero + boot, 3)) for canary, boot in self._newest.items()],
        )
        if self._window is not None:
            yield from self._judged(self._window)
        yield MetricFamily(
            "blackstart_alarm_firing",
            "gauge",
            "1 while the alarm is on, else 0.",
            [MetricSample({"alarm": alarm.name, "az": alarm.az or ""}, alarm.on) for alarm in self._alarms],
        )
        if told := [_told(alarm) for alarm in self._alarms if alarm.on]:
            yield MetricFamily("blackstart_alarm_info", "gauge", "The labels of each alarm that is on.", told)
        if exempt := sorted({*self.jobs, *self._quiet, *self._quiet_before}):
            about = "1 for a job, and where the last window may have probes of a silence or of maintenance."
            yield MetricFamily("blackstart_exempt", "gauge", about, [MetricSample({"az": az}, 1) for az in exempt])

    def _durations(self) -> Iterator[MetricSample]:
        for (az, op), times in self._times.items():
            yield from times.samples(az=az, operation=op)

    def _phase_durations(self) -> Iterator[MetricSample]:
        for (az, connection, phase), times in self._phases.items():
            yield from times.samples(az=az, connection=connection, phase=phase)

    def _sources(self) -> Iterator[MetricFamily]:
        yield MetricFamily(
            "blackstart_source_up",
            "gauge",
            "1 if the source could be read for the last window, else 0.",
            [MetricSample({"source": reading.source}, not reading.problem) for reading in self._readings],
        )
        yield MetricFamily(
            "blackstart_source_window_requests",
            "gauge",
            "In the last completed window: requests as each source counted them.",
            [
                MetricSample({**_labels_of(reading.source, labels), "outcome": result}, getattr(requests, result))
                for reading in self._readings
                for labels, requests in reading.counts.items()
                for result in RESULTS
            ],
        )

    def _judged(self, window: Window) -> Iterator[MetricFamily]:
        cells: dict[Cell, Count] = {cell: window.cells.get(cell) or Count() for cell in self._probes}
        last = "In the last completed window:"
        azs = sorted({az for _, az in self._places})
        shares = [MetricSample({"az": az}, _ratio(window.of_zone(az))) for az in azs]
        for name, about, samples in (
            ("window_duration_seconds", "How long a window lasts.", [MetricSample({}, window.end_s - window.begin_s)]),
            (
                "window_probes",
                f"{last} requests of the canaries.",
                [MetricSample(_cell(c), n.sent) for c, n in cells.items()],
            ),
            (
                "window_good_probes",
                f"{last} requests that were answered correctly, or excused.",
                [MetricSample(_cell(cell), count.good) for cell, count in cells.items()],
            ),
            (
                "availability_ratio",
                f"{last} availability by zone or endpoint, as the median across canaries. NaN: no data.",
                shares,
            ),
            (
                "region_availability_ratio",
                f"{last} availability of all together. NaN: no data.",
                [MetricSample({}, _ratio(window.overall()))],
            ),
        ):
            yield MetricFamily(f"blackstart_{name}", "gauge", about, samples)
        if window.by_limit:
            about = f"{last} good requests that took at most 'within' seconds, for each limit of the rules file."
            yield MetricFamily("blackstart_window_prompt_probes", "gauge", about, self._prompt(window))

    def _prompt(self, window: Window) -> Iterator[MetricSample]:
        for limit_ms, timed in window.by_limit.items():
            for cell in self._probes:
                count = timed.cells.get(cell) or Count()
                yield MetricSample({**_cell(cell), "within": limit_label(limit_ms)}, count.good)


def _told(alarm: AlarmSeen) -> MetricSample:
    return MetricSample({**alarm.labels, "alarm": alarm.name, "az": alarm.az or ""}, 1)


def _labels_of(source: str, labels: Labels) -> dict[str, str]:
    """The labels of a source's series. Only those of requests with a route have that label."""
    named = {"source": source, **labels._asdict()}
    if not labels.route:
        del named["route"]
    return named


def _keep_only(series: dict[Any, Any], position: int, endpoints: Container[str]) -> None:
    """Delete the series whose key has another endpoint at this position."""
    for key in [key for key in series if key[position] not in endpoints]:
        del series[key]


def _cell(cell: Cell) -> dict[str, str]:
    return dict(zip(("canary", "az", "operation"), cell, strict=True))


def _ratio(share: float | None) -> float:
    return math.nan if share is None else share
