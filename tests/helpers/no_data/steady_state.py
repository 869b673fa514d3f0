"""Every kind of probe and stop condition, and every expectation that is not about alarms, without data."""

import socket
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import get_args
from unittest import mock

from chaos.engine.probes.asking import ProbeTarget
from chaos.engine.probes.outside import OutsideProbes
from chaos.playbook.model import DataPromise, Expect, RecoveryPromises
from chaos.playbook.probes import ProbeQuery, Query, SteadyStateProbe
from cluster.gameday.reports import throttling
from reports.judges import healing
from reports.judges.drill import expectations as drill
from reports.judges.expectations import Measurements, grade
from reports.rundir import CheckResult, FaultRecord, Plan, Recovery
from reports.rundir.verdict import Healing, Incident
from tests.helpers.in_process.monitoring import Monitored, second

TOLERANCES = {
    "availability": (">= 0.5", "< 0.5"),
    "operations-per-second": (">= 1", "< 1"),
    "redundancy": (">= 0.5", "< 0.5"),
    "latency": ("p99 <= 200ms", "p99 > 200ms"),
}
"""For each query what a probe wants, and what stops a run."""
OUTSIDE = {
    "http": "http: 'http://127.0.0.1:PORT/'",
    "tcp": "tcp: PORT, node: n",
    "command": "command: [sleep, 60]",
    "promql": "promql: up, prometheus: 'http://127.0.0.1:PORT', tolerance: '>= 1'",
}
"""Probes that are never answered; nothing listens on the port."""
COVERED_BY_ALARMS = {"alarm", "alarms", "quiet"}


def registered() -> set[str]:
    ways = {*SteadyStateProbe.model_construct().ways(), *get_args(Query)} - {"query"} - COVERED_BY_ALARMS
    expected = {
        *(f"recovery.{name}" for name in RecoveryPromises.model_fields),
        *(f"data.{name}" for name in DataPromise.model_fields),
        *Expect.model_fields.keys() - {"recovery", "data"} - COVERED_BY_ALARMS,
    }
    probes = {f"probe {way}" for way in (*ways, *get_args(ProbeQuery))}
    return probes | {f"stop {way}" for way in ways} | {f"expect {name}" for name in expected}


def hang(it: Monitored) -> Monitored:
    return it.run(1, lambda: second(hanging=60)).run(20, second)


LOADS = {
    "empty": lambda it: it.run(20, second),
    "late": lambda it: it.run(20, lambda: None),
    "unanswered": hang,
}
"""After a good start the load sends nothing, stops reporting, or gets no answers."""


def probed(fields: str, more: str = "", **parts) -> Monitored:
    return Monitored(f"steady-state-hypothesis: {{probes: [{{name: p, {fields}}}]}}\n{more}", **parts)


def result_after(it: Monitored) -> str:
    it.monitor.edge("after", 4.0)
    return grade(Plan(playbook="p"), Measurements(events=it.events))[0].result


def probe_of_the_load(query: str, load: str, _: Path) -> str:
    it = probed(f"query: {query}, tolerance: '{TOLERANCES[query][0]}'")
    return result_after(LOADS[load](it.run(5, lambda: second(ok=9))))


def probe_of_routes(load: str, _: Path) -> str:
    it = probed("query: route-availability, tolerance: '>= 0.5'").run(5, lambda: second(ok=9))
    it.monitor.faults_begin()
    it.monitor.faults_end(it.now)
    return result_after(LOADS[load](it))


def stop_of_the_load(query: str, load: str, _: Path) -> str:
    it = Monitored(f"safety: {{stop-conditions: [{{name: s, query: {query}, when: '{TOLERANCES[query][1]}'}}]}}")
    return LOADS[load](it.run(5, lambda: second(ok=9))).stop.ended


@contextmanager
def unanswered(way: str, more: str = ""):
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        fields = OUTSIDE[way].replace("PORT", str(bound.getsockname()[1]))
        yield probed(f"{fields}, timeout: 50ms", more, probe_target=lambda _: ProbeTarget(address="127.0.0.1"))


def outside_probe(way: str, _: Path) -> str:
    with unanswered(way) as it:
        return result_after(it)


def outside_stop(way: str, _: Path) -> str:
    """Not even the probe's own time limit ends the question."""
    stop = "safety: {stop-conditions: [{name: s, probe: p}]}"
    with unanswered(way, stop) as it, mock.patch.object(OutsideProbes, "_answer"):
        return it.run(20, second).stop.ended


def never_read(_: Path) -> str:
    return grade(Plan(playbook="p", extra={"probes": [["p", "during"]]}), Measurements())[0].result


def recovery(name: str, recoveries: list[Recovery], _: Path) -> str:
    return grade(Plan(playbook="p", expect={"recovery": {name: 5}}), Measurements(recovery=recoveries))[0].result


def loss(checks: list[CheckResult], _: Path) -> str:
    return grade(Plan(playbook="p", expect={"data": {"lost": 0}}), Measurements(checks))[0].result


def throttled(_: Path) -> str:
    expect = {"throttled": [{"table": "t", "from_": 0, "at_least": 0, "at_most": 0.1}]}
    return throttling.grade(expect, [], [], 0, "completed")[0].result


def response(incident: Incident | None, _: Path) -> str:
    (result,) = {found.result for found in drill.grade({"acknowledged": 60.0, "cause": 60.0}, incident, None)}
    return result


def healed(seen: Healing | None, _: Path) -> str:
    faults = [FaultRecord(name="f", kind="pause", targets=["web"], injected_s=1.0)]
    (result,) = {found.result for found in healing.grade({"out_of_service": 10, "replaced": 60}, seen, faults)}
    return result


def failover(faults: list[FaultRecord], _: Path) -> str:
    return grade(Plan(playbook="p", expect={"failover": True}), Measurements(faults=faults))[0].result


CASES = {
    **{
        f"{kind} {query}": {load: partial(case, query, load) for load in LOADS}
        for kind, case in (("probe", probe_of_the_load), ("stop", stop_of_the_load))
        for query in TOLERANCES
    },
    "probe route-availability": {load: partial(probe_of_routes, load) for load in LOADS},
    **{f"probe {way}": {"unanswered": partial(outside_probe, way), "late": never_read} for way in OUTSIDE},
    **{f"stop {way}": {"unanswered": partial(outside_stop, way)} for way in OUTSIDE},
    **{
        f"expect recovery.{name}": {
            "empty": partial(recovery, name, []),
            "unanswered": partial(recovery, name, [Recovery(fault="f")]),
        }
        for name in ("writes", "redundancy", "whole")
    },
    "expect data.lost": {
        "empty": partial(loss, []),
        "limit": partial(loss, [CheckResult(name="durability", result="unknown")]),
    },
    "expect healing": {
        "empty": partial(healed, None),
        "truncated": partial(healed, Healing(events=[], rollouts=[], watched_until_s=2.0)),
        "unanswered": partial(healed, Healing(events=[], rollouts=[], watched_until_s=100.0)),
    },
    "expect failover": {
        "empty": partial(failover, []),
        "truncated": partial(failover, [FaultRecord(name="f", kind="partition", effect="confirmed")]),
    },
    "expect throttled": {"empty": throttled},
    "expect response": {
        "empty": partial(response, None),
        "truncated": partial(response, Incident(zero_wall=0.0, harm_s=2.0)),
    },
}
