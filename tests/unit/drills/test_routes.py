"""A drill is mitigated once every route that worked works again."""

from random import Random

import pytest

from reports.judges.drill.secrecy import public_event
from reports.rundir import read_events
from tests.helpers.platform.drills import FAILS, FINE, INJECTED_S, outage, play

NEVER = 999


def sound_after(end_s, count):
    return {f"GET /{number}": outage(0, end_s) for number in range(count)}


def half_repaired(orders_fail_until_s):
    missing = dict.fromkeys(("GET /old", "GET /older"), lambda at_s: FAILS)
    return missing | sound_after(20, 2) | {"POST /orders": outage(0, orders_fail_until_s)}


def test_routes_that_never_worked_do_not_hide_one_that_stays_dead(tmp_path):
    verdict, run = play(tmp_path, half_repaired(NEVER), rate=7)
    incident = verdict.incident
    assert (verdict.verdict, incident.harmed_routes, incident.unknown_routes) == ("failed", ["POST /orders"], [])
    assert "the incident was not mitigated: no recovery of POST /orders" in verdict.why[0]
    assert "POST /orders" not in str(list(map(public_event, read_events(run.events)[0])))


def test_routes_that_never_worked_need_no_repair_and_are_no_impact(tmp_path):
    verdict, _ = play(tmp_path, half_repaired(40))
    incident = verdict.incident
    assert (verdict.verdict, incident.harmed_routes) == ("passed", [])
    assert incident.mitigated_s == pytest.approx(40, abs=1)
    assert (incident.failed, incident.slow) == (2 * (20 + 20 + 40), 0)


def test_one_slow_route_of_twelve_is_not_mitigated(tmp_path):
    verdict, _ = play(tmp_path, sound_after(20, 11) | {"GET /cart": outage(0, NEVER, ("ok", 8.0))}, rate=7)
    assert (verdict.verdict, verdict.incident.harmed_routes) == ("failed", ["GET /cart"])


@pytest.mark.parametrize("fate", [("ok", 0.4), ("ok", 0.8), FAILS], ids=["400 ms", "800 ms", "8 % errors"])
def test_mild_harm_is_not_mitigated(tmp_path, fate):
    def fate_at(at_s):
        is_spared = at_s < 0 or (fate == FAILS and round(at_s * 10) % 12)
        return ("ok", 0.1) if is_spared else fate

    verdict, _ = play(tmp_path, {"GET /": fate_at})
    assert (verdict.verdict, verdict.incident.harmed_routes) == ("failed", ["GET /"])


@pytest.mark.parametrize("seed", range(3))
def test_forty_sound_routes_with_stray_errors_are_mitigated(tmp_path, seed):
    random = Random(seed)

    def fate_at(at_s):
        return FAILS if 0 <= at_s < 20 or random.random() < 0.02 else FINE

    verdict, _ = play(tmp_path, {f"GET /{number}": fate_at for number in range(40)}, rate=40)
    assert verdict.verdict == "passed", verdict.why
    assert verdict.incident.mitigated_s == pytest.approx(20, abs=3)


@pytest.mark.parametrize("fate", [("ok", 8.0), ("unknown", 5.0)], ids=["slow", "times out"])
def test_a_route_whose_requests_always_wait_does_not_prolong_the_incident(tmp_path, fate):
    verdict, _ = play(tmp_path, sound_after(20, 2) | {"GET /report": lambda at_s: fate})
    assert verdict.incident.mitigated_s == pytest.approx(20, abs=1)


def test_a_route_that_is_not_requested_again_is_named(tmp_path):
    def rare(at_s):
        return FINE if at_s < 0 else FAILS if at_s < 0.3 else None

    verdict, _ = play(tmp_path, sound_after(20, 1) | {"GET /rare": rare})
    assert (verdict.verdict, verdict.incident.unknown_routes) == ("failed", ["GET /rare"])
    assert verdict.faults[0].healed_s == pytest.approx(INJECTED_S + 120)
