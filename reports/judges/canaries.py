"""Summarises canary probes and alarms for the verdict, and grades the playbook's alarm expectations."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any

from reports.judges import alarm_cause
from reports.judges.alerts.selector import is_of_canaries
from reports.judges.customers import SILENT, is_of_customers, lack_of_requests
from reports.judges.metrics import percentile
from reports.judges.pressure import HostPressure, Period
from reports.rundir import (
    AlarmRecord,
    Availability,
    CanaryLatency,
    CanarySummary,
    Event,
    Expectation,
    FaultRecord,
    Probe,
)
from reports.rundir.events import events_of
from reports.rundir.vocabulary.alarms import AlarmEvent, BoardSettings, CanariesEvent, WindowEvent

REGIONAL = "cfa-availability"
ZONAL = "cfa-zone-"
OF_REGION = "cfa-region-"
WATCHDOGS = ("blackstart-canaries-silent", "blackstart-rule-crashed")
"""Alarms that say that the other alarms could not fire."""
WINDOWS_NEEDED = 2


def summarise(probes: Sequence[Probe]) -> CanarySummary | None:
    """Summarise the canary probes' availability and latency over the whole run; None without probes."""
    if not probes:
        return None
    counts: dict[tuple[str, str], list[int]] = {}
    times: dict[tuple[str, str], list[float]] = {}
    for probe in probes:
        for key in (("az", probe.az), ("endpoint", f"zone {probe.endpoint_az}"), ("op", probe.op)):
            count = counts.setdefault(key, [0, 0])
            count[0] += 1
            count[1] += probe.good
            if probe.good:
                times.setdefault(key, []).append(probe.ms)
    good = sum(probe.good for probe in probes)
    latencies = [probe.ms for probe in probes if probe.good]

    def by(kind: str) -> dict[str, float]:
        return {name: round(ok / sent, 6) for (what, name), (sent, ok) in sorted(counts.items()) if what == kind}

    def took(kind: str) -> dict[str, tuple[float, float]]:
        found = {}
        for (what, name), values in sorted(times.items()):
            p50, p99 = percentile(values, 0.5), percentile(values, 0.99)
            if what == kind and p50 is not None and p99 is not None:
                found[name] = (p50, p99)
        return found

    return CanarySummary(
        probes=len(probes),
        good=good,
        wrong=sum(probe.outcome == "wrong" for probe in probes),
        availability=Availability(
            overall=round(good / len(probes), 6), by_az=by("az"), by_endpoint=by("endpoint"), by_operation=by("op")
        ),
        p50_ms=percentile(latencies, 0.5),
        p99_ms=percentile(latencies, 0.99),
        latency=CanaryLatency(by_az=took("az"), by_endpoint=took("endpoint"), by_operation=took("op")),
    )


def alarm_records(events: Iterable[Event]) -> list[AlarmRecord]:
    """Every firing of every alarm, in order, each with its clearing if that came."""
    records: list[AlarmRecord] = []
    on: dict[str, int] = {}
    for event in events_of(AlarmEvent, events):
        name, state, t = str(event.get("name")), event.get("state"), float(event["t"])
        az = event.get("az")
        if state == "fired" and name not in on:
            on[name] = len(records)
            records.append(AlarmRecord(name=name, az=None if az is None else str(az), fired_s=t))
        elif state == "cleared" and name in on:
            place = on.pop(name)
            records[place] = AlarmRecord(name=name, az=records[place].az, fired_s=records[place].fired_s, cleared_s=t)
    return records


def strip(
    probes: Iterable[Probe], start_boot_s: float, begin_s: float, width_s: float, count: int
) -> list[dict[str, float | None]]:
    """Compute the probes' availability per endpoint zone for ``count`` chart columns of ``width_s`` seconds, from
    ``begin_s`` (seconds of the run). A column omits the zones that got no probes."""
    sums: list[dict[str, list[int]]] = [{} for _ in range(count)]
    for probe in probes:
        place = math.floor((probe.boot - start_boot_s - begin_s) / width_s)
        if 0 <= place < count:
            total = sums[place].setdefault(probe.endpoint_az, [0, 0])
            total[0] += 1
            total[1] += probe.good
    return [{zone: good / sent for zone, (sent, good) in column.items()} for column in sums]


def grade(
    promised: Mapping[str, Any],
    alarms: Sequence[AlarmRecord],
    faults: Sequence[FaultRecord],
    probes: Sequence[Probe],
    ended: str,
    events: Sequence[Event] = (),
    pressure: HostPressure | None = None,
) -> list[Expectation]:
    """Grade ``expect.alarms`` and ``expect.quiet``. A quiet alarm counts only if canaries were running, which
    ``events`` show best."""
    injected = [fault.injected_s for fault in faults if fault.injected_s is not None]
    healed = [fault.healed_s for fault in faults if fault.injected_s is not None]
    heal = max((moment for moment in healed if moment is not None), default=None) if None not in healed else None
    results: list[Expectation] = []
    for promise in promised.get("alarms") or []:
        name = str(promise["name"])
        if not is_of_canaries(name):
            continue
        own = [alarm for alarm in alarms if alarm.name == name]
        blind = _blind(name, probes, alarms, events)
        cause = alarm_cause.by_windows(faults, [*_bad_windows(name, events)], own[0].fired_s) if own else None
        results.append(fired(name, promise.get("within"), own, min(injected, default=None), cause, ended, blind))
        if promise.get("clears_within") is not None:
            results.append(cleared(name, promise["clears_within"], own, heal, ended, blind))
    for name in filter(is_of_canaries, map(str, promised.get("quiet") or [])):
        own = [alarm for alarm in alarms if alarm.name == name]
        result = quiet(name, own, _blind(name, probes, alarms, events))
        results.append(pressure.qualify(result, [*_bad_windows(name, events)], excusable=True) if pressure else result)
    return results


def _blind(name: str, probes: Sequence[Probe], alarms: Sequence[AlarmRecord], events: Sequence[Event]) -> str:
    """Explain why an alarm was unable to fire for some or all of the run, such as missing probes; else empty."""
    if is_of_customers(name):
        return _blind_to_customers(name, alarms, events)
    begin = next((e for e in events_of(CanariesEvent, events) if e.get("state") == "begin"), None)
    regions = {OF_REGION + region: zones for region, zones in (begin.get("regions", {}) if begin else {}).items()}
    if name != REGIONAL and name not in regions and not name.startswith(ZONAL):
        return "there is no such alarm"
    zones = regions.get(name, [name.removeprefix(ZONAL)])
    if not any(name == REGIONAL or probe.endpoint_az in zones for probe in probes):
        return "no canary probed what this alarm watches"
    if failure := next((alarm for alarm in alarms if alarm.name in WATCHDOGS), None):
        return f"{failure.name} fired at {failure.fired_s:.1f} s, so this alarm may have missed something"
    windows = events_of(WindowEvent, events)
    if events and begin is None:
        return "the alarms were never started"
    # Without a watchdog, the run is older, and the absence of window records proves nothing.
    if begin is not None and (windows or "watchdog_alarms" in begin):
        shares = [_share(name, window) for window in windows]
        if (judged := sum(share is not None for share in shares)) < WINDOWS_NEEDED:
            return (
                f"it needs {WINDOWS_NEEDED} windows with probes to fire, and had {judged}: "
                "run longer, or shorten canaries.window"
            )
    return ""


def _blind_to_customers(name: str, alarms: Sequence[AlarmRecord], events: Sequence[Event]) -> str:
    """The same for an alarm on the load's requests."""
    of_canaries = events_of(CanariesEvent, events)
    if not any(source["has_alarms"] for event in of_canaries for source in event.get("sources", ())):
        return "the load's alarms were never started"
    if failure := next((alarm for alarm in alarms if alarm.name == SILENT), None):
        return f"{failure.name} fired at {failure.fired_s:.1f} s, so this alarm may have missed something"
    seen = of_canaries[-1].get("customers")
    if seen is None:
        return "what the load's alarms have seen is not on record"
    return lack_of_requests(name, seen["windows"], WINDOWS_NEEDED)


def _share(name: str, window: WindowEvent) -> float | None:
    """The availability that an alarm watches, from a ``window`` event."""
    shares: dict[str, float | None] = {REGIONAL: window.get("region")}
    shares |= {ZONAL + zone: share for zone, share in window["zones"].items()}
    shares |= {OF_REGION + region: share for region, share in window.get("regions", {}).items()}
    return shares.get(name)


def _bad_windows(name: str, events: Sequence[Event]) -> Iterator[Period]:
    """Yield the periods in which the availability that an alarm watches was below its threshold."""
    if is_of_customers(name):  # its windows are not on record, so a busy host excuses nothing
        return
    begin: BoardSettings = next(
        (e for e in events_of(CanariesEvent, events) if e.get("state") == "begin"), BoardSettings()
    )
    for window in events_of(WindowEvent, events):
        if (share := _share(name, window)) is not None and share < begin.get("threshold", 0):
            end_s = window["t"] - window["boot"] + window["end_boot"]
            yield end_s - begin["window_s"], end_s


def alarm_named_in(promise: Expectation) -> str:
    """The alarm of an expectation that is called ``alarm NAME fires``, ``clears`` or ``stays quiet``."""
    return promise.name.removeprefix("alarm ").removesuffix(" quiet").rpartition(" ")[0]


def fired(
    name: str,
    within: float | None,
    own: Sequence[AlarmRecord],
    injected: float | None,
    cause: FaultRecord | None,
    ended: str,
    blind: str,
) -> Expectation:
    """``injected`` is when the first fault began, and ``cause`` the fault that the first firing is about."""
    limit = 60.0 if within is None else float(within)
    origin = "its fault" if cause is None else repr(cause.name)
    graded = partial(Expectation, name=f"alarm {name} fires", expected=f"within {limit:g} s of {origin}")
    if injected is None:
        return graded(measured="", result="unknown", why="no fault was injected")
    if early := next((alarm for alarm in own if alarm.fired_s < injected), None):
        measured = f"{injected - early.fired_s:.1f} s before it"
        return graded(measured=measured, result="failed", why="it fired before the first fault")
    if own:
        since_s = injected if cause is None or cause.injected_s is None else cause.injected_s
        return _in_time(graded, "fired", own[0].fired_s - since_s, limit)
    if blind or ended != "completed":
        return graded(measured="never", result="unknown", why=blind or f"the run was {ended} before it could be known")
    return graded(measured="never", result="failed", why="it never fired")


def cleared(
    name: str, within: float, own: Sequence[AlarmRecord], heal: float | None, ended: str, blind: str
) -> Expectation:
    graded = partial(Expectation, name=f"alarm {name} clears", expected=f"within {within:g} s of the last revert")
    if not own:
        why = blind or "an alarm that never fired has nothing to clear"
        return graded(measured="never fired", result="unknown" if blind else "skipped", why=why)
    if heal is None:
        return graded(measured="", result="unknown", why="a fault was not reverted, or there was none")
    if (cleared_s := own[-1].cleared_s) is None:
        why = blind or "it was still firing at the end of the run"
        return graded(measured="never", result="failed" if ended == "completed" and not blind else "unknown", why=why)
    return _in_time(graded, "cleared", max(0.0, cleared_s - heal), within)


def _in_time(graded: partial[Expectation], verb: str, after_s: float, limit_s: float) -> Expectation:
    why = "" if after_s <= limit_s else f"it {verb} after {after_s:.1f} s, expected at most {limit_s:g} s"
    return graded(measured=f"after {after_s:.1f} s", result="failed" if why else "ok", why=why)


def quiet(name: str, own: Sequence[AlarmRecord], blind: str) -> Expectation:
    graded = partial(Expectation, name=f"alarm {name} stays quiet", expected="never fires")
    if own:
        times = ", ".join(f"{alarm.fired_s:.1f} s" for alarm in own)
        return graded(measured=f"fired at {times}", result="failed", why=f"it fired at {times}")
    if blind:
        return graded(measured="nothing was watching", result="unknown", why=blind)
    return graded(measured="never fired", result="ok")
