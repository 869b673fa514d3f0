"""Whether a system serves again after the faults of a search's playbook."""

from random import Random

import pytest
import yaml

from chaos.errors import FileProblems
from chaos.playbook import parse
from chaos.search.schedules import RECOVERY_S, Playbooks
from chaos.systems.exploring import Exploring
from chaos.systems.file import OwnLoad
from reports.rundir import read_events
from tests.helpers.platform.drills import FAILS, FINE, INJECTED_S, SLOW, outage, play

FAULT_S, NEVER = 5, 999
CLAIM = "steady-state:serving-after"


def playbook(baseline_s=3, **explore):
    """The steady state of a search, around one fault that comes at ``INJECTED_S`` if the baseline takes so long."""
    text = Playbooks(Exploring(survives=["crash"], **explore), OwnLoad(client="etcd"), is_private=True).of([], "t")
    hypothesis = yaml.safe_load(text)["steady-state-hypothesis"]
    document = {
        "title": "t",
        "canaries": {"enabled": False},
        "steady-state-hypothesis": hypothesis | {"settle": baseline_s - 3},
        "targets": {"b": {"select": "az=b"}},
        "method": [{"action": "power-off", "targets": "b", "at": INJECTED_S - baseline_s, "for": FAULT_S}],
        "report": {"before": 3, "after": 3},
    }
    return yaml.safe_dump(document)


def played(folder, cart, rate=24, **explore):
    """The claim's state, the verdict's reasons, and the seconds of waiting. Eleven other routes recover at once."""
    routes = {f"GET /{number}": outage(0, FAULT_S) for number in range(11)} | {"POST /cart": cart}
    verdict, run = play(folder, routes, rate=rate, playbook=playbook(**explore))
    began_s, ended_s = (event["t"] for event in read_events(run.events)[0] if event.get("phase") == "steady-after")
    (claim,) = (claim for claim in verdict.claims if claim.id == CLAIM)
    return claim.state, " ".join(verdict.why), ended_s - began_s


def test_one_dead_route_of_twelve_is_a_finding(tmp_path):
    state, text, _ = played(tmp_path, outage(0, NEVER))
    assert (state, "0 (POST /cart)" in text) == ("refuted", True)


def test_a_route_that_the_short_baseline_has_missed_is_judged_too(tmp_path):
    state, _, _ = played(tmp_path, lambda at_s: None if at_s < -5 else FINE if at_s < 0 else FAILS)
    assert state == "refuted"


@pytest.mark.parametrize(("dead_s", "rate", "least_s"), [(FAULT_S, 24, 3), (FAULT_S, 2, 6), (FAULT_S + 30, 24, 31)])
def test_the_run_waits_until_every_route_is_known_to_work(tmp_path, dead_s, rate, least_s):
    state, _, waited_s = played(tmp_path, outage(0, dead_s), rate)
    assert state == "held"
    assert least_s <= waited_s <= least_s + 8


@pytest.mark.parametrize(("availability", "state"), [(0.9, "refuted"), (0.7, "held")])
def test_the_target_file_has_the_limit(tmp_path, availability, state):
    def cart(at_s):
        return FAILS if at_s > 0 and int(at_s * 2) % 5 == 0 else FINE

    assert played(tmp_path, cart, availability=availability)[0] == state


def test_a_route_that_stays_slow_is_awaited_but_is_no_finding(tmp_path):
    state, _, waited_s = played(tmp_path, outage(0, NEVER, SLOW))
    assert (state, waited_s) == ("held", pytest.approx(RECOVERY_S, abs=1))


def test_a_route_that_was_last_seen_failing_proves_nothing(tmp_path):
    state, _, _ = played(tmp_path, lambda at_s: FINE if at_s < 0 else FAILS if at_s < 3 else None)
    assert state == "untested"


@pytest.mark.parametrize(("rate", "baseline_s"), [(60, 3), (10, 11), (1, 15)])
def test_the_faults_wait_for_a_baseline_as_long_as_the_load_may_settle(tmp_path, rate, baseline_s):
    verdict, _ = play(tmp_path, outage(0, 0), rate=rate, playbook=playbook(INJECTED_S))
    assert verdict.faults[0].injected_s == pytest.approx(baseline_s, abs=1)


@pytest.mark.parametrize("seed", range(5))
def test_stray_errors_are_no_finding(tmp_path, seed):
    random = Random(seed)

    def fate_at(at_s):
        return FAILS if random.random() < 0.05 else FINE

    verdict, _ = play(tmp_path, {f"GET /{number}": fate_at for number in range(12)}, playbook=playbook(INJECTED_S))
    assert verdict.verdict == "passed", verdict.why


def test_routes_are_judged_only_after_the_faults():
    text = playbook().replace("query: route-availability", "query: route-availability\n    mode: continuous")
    with pytest.raises(FileProblems, match="mode: edge"):
        parse(text, "x")
