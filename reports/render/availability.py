"""Builds the run report's sections on the availability and latency that the load and the canaries measured."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple

from blackstart._shared.phrases import counted, percent
from reports.judges import metrics
from reports.judges.checkers.evidence import WORDS
from reports.judges.customers import is_of_customers
from reports.judges.words import wording
from reports.render.layout import Section, html
from reports.render.load_chart import load_chart
from reports.render.run import ReportedRun
from reports.rundir import CanarySummary, Verdict
from reports.rundir.history import REQUEST

ROUTES_MAX = 20
"""Rows of the load's table: a locustfile with ids in its URLs has thousands of routes."""


class Row(NamedTuple):
    """One row of an availability table: a name, its share of good answers, and its latencies."""

    name: str
    share: float
    latencies_ms: tuple[float, float] | None = None
    """The median and the 99th percentile."""


def load_section(run: ReportedRun) -> Iterator[Section]:
    availability = run.verdict.availability
    heading = "The run had no load"
    if availability.overall is not None:
        sent = counted(run.verdict.load.operations, run.noun)
        heading = f"{percent(availability.overall)} of the load's {sent} succeeded"
    if availability.during_faults not in (None, availability.overall):
        heading += f" in the whole run, and {_good_during_faults(run.verdict)} during the faults"
    rows = _by_route(run) if run.has_routes else _by_zone_and_operation(run)
    body = load_chart(run) + html("sections/availability", run=run, rows=rows)
    yield Section("load", "Load", heading, body)


def _good_during_faults(verdict: Verdict) -> str:
    availability = verdict.availability
    if not wording.share_misleads(verdict):
        return f"{percent(availability.during_faults or 0.0)} of those"
    sent, failed = availability.sent_during_faults or 0, availability.failed_during_faults or 0
    return f"{sent - failed:,} of the {sent:,}"


def _by_route(run: ReportedRun) -> list[Row]:
    """The worst first."""
    sent = Counter(request.key for request in run.evidence.load)
    good = Counter(request.key for request in run.evidence.load if metrics.is_good(request))
    routes = sorted(sent, key=lambda route: (good[route] / sent[route], route))
    rows = [Row(route, good[route] / sent[route]) for route in routes[:ROUTES_MAX]]
    if others := routes[ROUTES_MAX:]:
        share = sum(good[route] for route in others) / sum(sent[route] for route in others)
        rows.append(Row(counted(len(others), "other route"), share))
    return rows


def _by_zone_and_operation(run: ReportedRun) -> list[Row]:
    shares = run.verdict.availability
    if run.traits.has_own_clients:
        rows = [Row(f"clients in zone {az}", share) for az, share in shares.by_az.items()]
    else:
        declared = wording.declared_zones(run.plan.nodes)
        rows = [Row(f"through zone {az}", share) for az, share in shares.by_az.items() if az in declared]
    gateways: dict[str, str] = {}
    if gateway := run.traits.gateway:
        gateways = {probe.endpoint: f"the {gateway} of zone {probe.endpoint_az}" for probe in run.evidence.probes}
    words = WORDS | {REQUEST: "requests of the locustfile"}
    rows += [Row(words.get(name, name), share) for name, share in shares.by_operation.items()]
    return rows + sorted(Row(f"through {gateways.get(url, url)}", share) for url, share in shares.by_endpoint.items())


def canary_section(run: ReportedRun) -> Iterator[Section]:
    canaries = run.verdict.canaries
    if canaries is None or canaries.availability.overall is None:
        return
    probes = counted(canaries.probes, "probe")
    alarms = counted(len({alarm.name for alarm in run.verdict.alarms}), "alarm")
    heading = f"{percent(canaries.availability.overall)} of the canaries' {probes} succeeded, and {alarms} fired"
    if of_load := {alarm.name for alarm in run.verdict.alarms if is_of_customers(alarm.name)}:
        heading += f", {len(of_load)} on the load's requests"
    body = html("sections/canaries", run=run, canaries=canaries, rows=list(_canary_rows(run, canaries)))
    yield Section("canaries", "Canaries", heading, body)


def _canary_rows(run: ReportedRun, canaries: CanarySummary) -> Iterator[Row]:
    shares, latencies = canaries.availability, canaries.latency
    if run.traits.has_own_clients:
        for az, share in shares.by_az.items():
            yield Row(f"canary in zone {az}", share, latencies.by_az.get(az))
    for name, share in shares.by_endpoint.items():
        endpoint = run.zone_label(name.removeprefix("zone "))
        if run.traits.gateway:
            endpoint = f"the {run.traits.gateway} of {name}"
        yield Row(f"through {endpoint}", share, latencies.by_endpoint.get(name))
    for name, share in shares.by_operation.items():
        yield Row(WORDS.get(name, name), share, latencies.by_operation.get(name))
