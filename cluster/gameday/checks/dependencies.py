"""Checks two rules on how requests depend on internal services [P22 §6.5, §6.6], in windows of two seconds:

- **Constant work.** MemDS does about one look-up for each request, whether the routers are warm or cold. Its own
  counts are compared with the clients' histories and the canaries' probes.
- **Static stability.** While nodes of identity, MemDS, admission control or the control plane are away, a zone whose
  routers were left alone is served.

Windows near a fault of storage nodes are not judged: requests fail there, and are routed again, for other reasons.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from blackstart._shared.phrases import counted
from blackstart.excuses import Excuse, Excused
from cluster.gameday.checks.timeouts import timed_out_on_busy_host
from reports.judges.checkers.evidence import Check, History, conclude, describe, faults_with_evidence, finding
from reports.judges.metrics import fault_records, is_good, load_operations
from reports.judges.pressure import TIMED_OUT, HostPressure
from reports.rundir import CheckResult, Event, Finding, Operation, Plan, RunDir, read_events, read_probes
from reports.rundir.events import events_of
from reports.rundir.host import read_host_samples
from reports.rundir.nodes import NodeEvent, read_node_events
from reports.rundir.vocabulary.game_days import FaultEvent

NAME = "dependencies"
WINDOW_S = 2.0
REQUESTS_MIN = 20
"""Windows with fewer requests are not judged."""
LOOKUPS_MIN, LOOKUPS_MAX = 0.5, 1.6
"""For each request. MemDS counts by its own seconds, so that a window's edges are not sharp."""
SERVED_MIN = 0.9
TOLD_WITHIN_S = 6.0
"""Maximum delay before MemDS reports its counts; a node that stops loses the last ones."""
AFTERMATH_S = 4.0
SERVICES = frozenset({"identity", "memds", "gac", "autoadmin"})


class Outage(NamedTuple):
    """The period in which a fault affected one node, in seconds of the run, with the node's role and zone."""

    role: str
    az: str
    begin_s: float
    end_s: float

    def touches(self, window: int, early_s: float = 0.0) -> bool:
        return self.begin_s - early_s < (window + 1) * WINDOW_S and window * WINDOW_S < self.end_s + AFTERMATH_S


def check(run: RunDir, history: History) -> CheckResult:
    plan, (events, unreadable) = run.read_plan(), read_events(run.events)
    outages = _outages(events, plan)
    windows: dict[int, list[Operation]] = {}
    for operation in load_operations(history.operations):
        windows.setdefault(int((operation.invoked_ns - history.start_ns) / 1e9 // WINDOW_S), []).append(operation)
    calm = {
        window: sent
        for window, sent in sorted(windows.items())[1:-1]  # the first and the last one are not whole
        if not any(outage.role == "storage" and outage.touches(window, WINDOW_S) for outage in outages)
    }
    probes = Counter(int((probe.boot - run.start_boot_s) // WINDOW_S) for probe in read_probes(run.canaries)[0])
    lookups = lookups_by_window(read_node_events(run.nodes, ("lookups",), run.start_boot_s))
    ratios, findings = _constant_work(calm, probes, lookups, outages) if lookups else ([], [])
    served, suspected = _static_stability(calm, outages, history.start_ns, HostPressure())
    _, failed = _static_stability(calm, outages, history.start_ns, HostPressure(read_host_samples(run.host)))
    said = [f"MemDS did {min(ratios):.2f} to {max(ratios):.2f} look-ups a request"] if ratios else []
    said += [f"warm routers served {counted(served, 'request')} during faults of services"] if served else []
    doubts = [f"the timeline cannot be read ({problem})" for problem in unreadable[:1]]
    recorded = {event.get("name") for event in events_of(FaultEvent, events)}
    unrecorded = [fault.name for fault in faults_with_evidence(run) if fault.name not in recorded]
    doubts += [f"the timeline has no event for '{name}'" for name in unrecorded]
    excused = list(_excused_by_other_faults(windows, calm, outages))
    if len(suspected) > len(failed):
        doubts.append(TIMED_OUT)
        excused.append(Excuse.BUSY_HOST.of(f"{NAME}: {suspected[0]['what']}"))
    if not lookups:
        doubts.append("MemDS left no record of its look-ups")
    if not said:
        doubts.append("no window had enough plain requests and no fault of storage nodes")
    elif not served and _tests_stability(outages):
        doubts.append("no request to a warm router was served during a fault of services")
    result = conclude(
        NAME,
        history,
        sum(map(len, calm.values())),
        findings + failed,
        unsure="; ".join(doubts),
        fine="; ".join(said),
        bad=lambda n: f"{counted(n, 'finding')}: {(findings + failed)[0]['what']}",
    )
    return replace(result, excused=excused)


def _excused_by_other_faults(
    windows: dict[int, list[Operation]], calm: dict[int, list[Operation]], outages: Sequence[Outage]
) -> Iterator[Excused]:
    """The failed requests that static stability leaves to a fault of storage nodes or routers."""
    failed = 0
    for window, sent in sorted(windows.items())[1:-1]:
        if not (away := _away(outages, window)):
            continue
        if window in calm:
            cold = _cold_zones(outages, away, window)
            sent = [operation for operation in sent if operation.az in cold]
        failed += sum(not is_good(operation) for operation in sent)
    if failed:
        what = f"{counted(failed, 'request')} failed while a service was away, but storage nodes or routers were, too"
        yield Excuse.OTHER_FAULT.of(what)


def _away(outages: Sequence[Outage], window: int) -> list[Outage]:
    return [outage for outage in outages if outage.role in SERVICES and outage.touches(window)]


def _cold_zones(outages: Sequence[Outage], away: Sequence[Outage], window: int) -> set[str]:
    """The zones whose routers had a fault since the services went ``away``, and so may have lost their caches."""
    since_s, until_s = min(outage.begin_s for outage in away) - AFTERMATH_S, (window + 2) * WINDOW_S
    routers = [outage for outage in outages if outage.role == "router"]
    return {outage.az for outage in routers if since_s < outage.end_s and outage.begin_s < until_s}


def _outages(events: Iterable[Event], plan: Plan) -> list[Outage]:
    return [
        Outage(node.role, node.az, fault.injected_s, math.inf if fault.healed_s is None else fault.healed_s)
        for fault in fault_records(events)
        for node in plan.nodes
        if node.name in fault.targets and fault.injected_s is not None
    ]


def _tests_stability(outages: Sequence[Outage]) -> bool:
    """Whether the run tests static stability: a dependency was down while no storage node or router had a fault."""
    others = [outage for outage in outages if outage.role in ("storage", "router")]
    return any(
        all(
            other.end_s + AFTERMATH_S < outage.begin_s or outage.end_s + AFTERMATH_S < other.begin_s for other in others
        )
        for outage in outages
        if outage.role in SERVICES
    )


def lookups_by_window(events: Iterable[NodeEvent]) -> dict[int, float]:
    """Count MemDS look-ups per time window; a second that spans two windows is split between them."""
    found: dict[int, float] = {}
    for event in events:
        for ago_s, count in event["seconds"]:
            window, into_s = divmod(event["t"] - ago_s, WINDOW_S)
            share = min(1.0, WINDOW_S - into_s)
            for at, part in ((int(window), share), (int(window) + 1, 1 - share)):
                found[at] = found.get(at, 0.0) + count * part
    return found


def _constant_work(
    windows: dict[int, list[Operation]], probes: Counter[int], lookups: dict[int, float], outages: Sequence[Outage]
) -> tuple[list[float], list[Finding]]:
    """Check that MemDS look-ups per request stay in bounds; return fully reported windows' ratios, and findings."""
    ratios: list[float] = []
    findings: list[Finding] = []
    last = max(windows, default=0) - TOLD_WITHIN_S / WINDOW_S
    for window, sent in windows.items():
        good, done = sum(map(is_good, sent)), lookups.get(window, 0.0)
        if good < REQUESTS_MIN or not all(operation.key for operation in sent):
            continue  # a transaction has no key, and looks up as many as it takes
        told = window <= last and not any(o.role == "memds" and o.touches(window, TOLD_WITHIN_S) for o in outages)
        if told:
            ratios.append(done / (good + probes[window]))
        if done > LOOKUPS_MAX * (len(sent) + probes[window]) or (told and done < LOOKUPS_MIN * good):
            begin_s = window * WINDOW_S
            what = f"MemDS did {done:.0f} look-ups for {len(sent)} requests in the {WINDOW_S:g} s from {begin_s:g} s on"
            findings.append({"what": what, "invoked_s": begin_s})
    return ratios, findings


def _static_stability(
    windows: dict[int, list[Operation]], outages: Sequence[Outage], start_ns: int, pressure: HostPressure
) -> tuple[int, list[Finding]]:
    """Check that warm routers kept serving while a dependency was down; return the served count and the findings."""
    served, findings = 0, []
    for window, sent in windows.items():
        if not (away := _away(outages, window)):
            continue
        cold = _cold_zones(outages, away, window)
        warm = [operation for operation in sent if operation.az not in cold]
        bad = [operation for operation in warm if not is_good(operation)]
        served += len(warm) - len(bad)
        bad = [operation for operation in bad if not timed_out_on_busy_host(operation, pressure, start_ns)]
        if len(warm) >= REQUESTS_MIN and len(bad) > (1 - SERVED_MIN) * len(warm):
            roles = " and ".join(sorted({outage.role for outage in away}))
            what = (
                f"without {roles}, {len(bad)} of {len(warm)} requests to warm routers failed, first {describe(bad[0])}"
            )
            findings.append(finding(what, bad[0], start_ns))
    return served, findings


CHECK = Check(
    check,
    title="Services may fail, and caches may be cold",
    meaning="MemDS does one look-up for each request at all times, and warm routers serve while services are down.",
    failure="requests depended on a service more, or less, than they should",
)
