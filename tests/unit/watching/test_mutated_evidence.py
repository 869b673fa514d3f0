"""The checkers ``alarms`` and ``canaries`` do not say ok when one record of good evidence is changed."""

from __future__ import annotations

import random
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from reports.judges.checkers import alarms, canaries
from reports.judges.checkers.evidence import History
from reports.rundir import Event, Plan, Probe, read_events
from tests.helpers.alarms.evidence import END_S, canary_evidence
from tests.helpers.alarms.rig import canary_rig

PROBES, EVENTS = canary_evidence()
CHECKS: dict[str, Callable[[list[Probe], list[Event]], str]] = {
    "alarms": lambda probes, events: alarms.check(probes, events, 0.0).result,
    "canaries": lambda probes, events: canaries.check(probes, events, Plan(playbook="p"), History([]), 0.0).result,
}
JUDGED = [at for at, probe in enumerate(PROBES) if probe.boot < END_S - 6]
SAMPLE = random.Random(1).sample(JUDGED, 25)
OF_PROBES: dict[str, Callable[[Probe], list[Probe]]] = {
    "drop": lambda probe: [],
    "duplicate": lambda probe: [probe, probe],
    "reorder": lambda probe: [replace(probe, boot=probe.boot + (3.5 if probe.op == "put" else -3.5))],
    "alter": lambda probe: [replace(probe, outcome="fail" if probe.good else "ok")],
}
OF_EVENTS: dict[str, Callable[[Event], list[Event]]] = {
    "drop": lambda event: [],
    "duplicate": lambda event: [event, event],
}


def mutated(records: list[Any], at: int, mutation: Callable[[Any], list[Any]]) -> list[Any]:
    return [*records[:at], *mutation(records[at]), *records[at + 1 :]]


def places(kind: str) -> list[int]:
    found = [at for at, event in enumerate(EVENTS) if event["event"] == kind]
    assert found
    return found


@pytest.mark.parametrize("check", CHECKS)
def test_the_evidence_is_good(check: str) -> None:
    assert CHECKS[check](PROBES, EVENTS) == "ok"


@pytest.mark.parametrize("mutation", OF_PROBES)
@pytest.mark.parametrize("check", CHECKS)
def test_a_changed_probe(check: str, mutation: str) -> None:
    assert [at for at in SAMPLE if CHECKS[check](mutated(PROBES, at, OF_PROBES[mutation]), EVENTS) == "ok"] == []


@pytest.mark.parametrize("mutation", OF_EVENTS)
@pytest.mark.parametrize("kind", ["alarm", "window"])
def test_a_missing_or_repeated_event(kind: str, mutation: str) -> None:
    # The last window may be unjudged in any run.
    for at in places(kind)[: -1 if kind == "window" else None]:
        assert CHECKS["alarms"](PROBES, mutated(EVENTS, at, OF_EVENTS[mutation])) != "ok"


@pytest.mark.parametrize("kind", ["alarm", "window"])
def test_events_out_of_order(kind: str) -> None:
    first, *others = places(kind)
    second = next(at for at in others if EVENTS[at].get("name") == EVENTS[first].get("name"))
    events = [*EVENTS]
    events[first], events[second] = events[second], events[first]
    assert CHECKS["alarms"](PROBES, events) != "ok"


@pytest.mark.parametrize(
    ("check", "kind", "field", "alter"),
    [
        ("alarms", "alarm", "name", lambda name: "cfa-zone-q"),
        ("alarms", "alarm", "state", lambda state: "fired" if state == "cleared" else "cleared"),
        ("alarms", "alarm", "window_end_boot", lambda end: end - 3),
        ("alarms", "alarm", "window_end_boot", lambda end: end + 300),
        ("alarms", "alarm", "boot", lambda boot: boot - 10),
        ("alarms", "alarm", "threshold", lambda threshold: 0.5),
        ("alarms", "window", "sent", lambda sent: sent + 1),
        ("alarms", "window", "region", lambda share: share / 2),
        ("alarms", "window", "zones", lambda shares: {**shares, "a": 0.5}),
        ("canaries", "canary", "sent", lambda sent: sent - 1),
        ("canaries", "canary", "good", lambda good: good + 1),
    ],
)
def test_an_altered_event(check: str, kind: str, field: str, alter: Callable[[Any], Any]) -> None:
    for at in places(kind):
        events = mutated(EVENTS, at, lambda event: [{**event, field: alter(event[field])}])
        assert CHECKS[check](PROBES, events) != "ok"


def test_alarms_without_their_settings_or_their_judge_prove_nothing() -> None:
    assert CHECKS["alarms"](PROBES, EVENTS[1:]) == "unknown"
    stuck = [event for event in EVENTS if event["event"] != "window" or event["t"] < 20]
    assert CHECKS["alarms"](PROBES, stuck) == "unknown"


@pytest.mark.parametrize("check", CHECKS)
def test_canaries_that_fell_silent_prove_nothing(check: str) -> None:
    assert CHECKS[check](*canary_evidence(lambda second: second > 5)) == "unknown"


@pytest.mark.parametrize("window_s", [15, 60, 300])
def test_standalone_canaries_with_an_early_alarm(tmp_path: Path, window_s: int) -> None:
    with canary_rig(tmp_path, window_s) as rig:
        for seconds, status in ((2 * window_s - 1, 200), (45, 500), (4 * window_s, 200)):
            rig.play(seconds, status)
    # The log is not on the rig's clock.
    events = [{**event, "boot": rig.now} for event in read_events(rig.run.run.events)[0]]
    assert CHECKS["alarms"](rig.sent, events) == "ok"
    for state in ("fired", "cleared"):
        assert (
            CHECKS["alarms"](rig.sent, [it for it in events if it.get("state") not in (state, "cleared")]) == "failed"
        )
    no_outage = mutated(rig.sent, 2 * window_s, OF_PROBES["alter"])
    assert CHECKS["alarms"](no_outage, events) == "failed"
    with canary_rig(tmp_path, window_s):
        assert CHECKS["alarms"](rig.sent, read_events(rig.run.run.events)[0]) == "unknown"
