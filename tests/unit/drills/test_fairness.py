"""What a drill waits for, and what it does not hold against the team."""

from contextlib import nullcontext
from unittest.mock import Mock

import pytest

from blackstart.errors import Deviation
from chaos.cli import run as blackstart
from chaos.engine.drill.lobby import await_facilitator, failing_routes
from reports.judges.drill.expectations import grade
from reports.judges.drill.player_steps import PlayerStep
from reports.judges.drill.repair import has_ended_by_itself
from reports.judges.harm.baseline import Request
from reports.judges.judge import gather, judge
from reports.rundir import CheckResult, read_events
from reports.rundir.entries import read_entries
from reports.rundir.verdict import Incident
from tests.helpers.platform.drills import FAILS, FINE, INJECTED_S, outage, play

LIMITS = "expect: {response: {acknowledged: 1m, cause: 8m}}\nsafety: {max-duration: 3m}"
ACKNOWLEDGED = (5, "acknowledged", "")


def events_of(run, kind):
    return [event for event in read_events(run.events)[0] if event["event"] == kind]


@pytest.mark.parametrize(
    ("entries", "has_players", "word", "ends_s"),
    [
        ([ACKNOWLEDGED, (54, "cause-found", "the power")], True, "passed", 54),
        ([ACKNOWLEDGED, (300, "cause-found", "the power")], True, "passed", 300),
        ([(8, "cause-found", "the power"), (50, "acknowledged", "")], True, "passed", 50),
        ([ACKNOWLEDGED, (8, "cause-found", "the power")], True, "passed", 23),
        ([ACKNOWLEDGED, (40, "close", "")], True, "failed", 40),
        ([ACKNOWLEDGED, (40, "reveal", "")], True, "failed", 40),
        ([(-2, "close", ""), ACKNOWLEDGED, (54, "cause-found", "the power")], True, "passed", 54),
        ([ACKNOWLEDGED], True, "failed", 480),
        ([ACKNOWLEDGED, (54, "cause-found", "the power")], False, "failed", 23),
        ([ACKNOWLEDGED, (8, "cause-found", "a"), (9, "cause-wrong", ""), (60, "cause-found", "b")], True, "passed", 60),
    ],
)
def test_the_diagnosis_stays_open_after_an_early_mitigation(tmp_path, entries, has_players, word, ends_s):
    verdict, _ = play(tmp_path, outage(0, 12), more=LIMITS, entries=entries, has_players=has_players)
    assert (verdict.verdict, verdict.ended) == (word, "completed"), verdict.why
    assert verdict.seconds - INJECTED_S == pytest.approx(ends_s + 2, abs=2.5)
    assert verdict.faults[0].healed_s <= INJECTED_S + 120.5, "the fault keeps its own limit"


def test_the_verdict_says_that_a_cause_is_ungraded_and_follows_a_later_grade(tmp_path):
    verdict, run = play(tmp_path, outage(0, 12), more=LIMITS, entries=[ACKNOWLEDGED, (8, "cause-found", "sunspots")])
    assert (verdict.verdict, "nobody has graded it" in " ".join(verdict.why)) == ("passed", True)
    for given, word in (("wrong", "failed"), ("right", "passed")):
        assert blackstart(["note", str(run.path), f"--mark=cause-{given}"]) == 0
        assert (run.read_verdict().verdict, run.read_verdict().incident.cause_grade) == (word, given)


def test_a_grade_quotes_the_diagnosis_that_counts(tmp_path):
    entries = [ACKNOWLEDGED, (8, "cause-found", "sunspots"), (9, "reveal", ""), (10, "cause-found", "the power")]
    _, run = play(tmp_path, outage(0, 12), more=LIMITS, entries=entries)
    assert blackstart(["note", str(run.path), "--mark=cause-wrong"]) == 0
    assert read_entries(run.path)[-1].text == "“sunspots”"
    assert "the power (outside the drill, so it does not count)" in run.postmortem.read_text()


@pytest.mark.parametrize(
    ("kind", "step_wall", "by_itself"), [("bad-variable", 5, True), ("bad-variable", 15, False), ("pause", 5, False)]
)
def test_a_deployment_whose_harm_ends_without_a_step_proves_nothing(kind, step_wall, by_itself):
    step = PlayerStep(kind="restarted", service="web", began_wall=step_wall, ended_wall=step_wall)
    needless = has_ended_by_itself(kind, [step], injected_wall=10)
    incident = Incident(zero_wall=0, is_over=True, harm_s=10, mitigated_s=8, needed_no_repair=needless)
    assert [one.result for one in grade({}, incident, None)] == ["unknown" if by_itself else "ok"]


def test_a_route_that_mostly_fails_does_not_delay_the_mitigation(tmp_path):
    def seldom_works(at_s):
        return FINE if -9 < at_s < -8 else FAILS

    verdict, run = play(tmp_path, {"GET /": outage(0, 12), "GET /old": seldom_works})
    assert list(events_of(run, "lobby")[0]["left_out"]) == ["GET /old"]
    assert (verdict.verdict, [impact.route for impact in verdict.incident.routes]) == ("passed", ["GET /"])


def test_there_is_no_grade_without_a_diagnosis(tmp_path):
    _, run = play(tmp_path, outage(0, 12))
    assert blackstart(["note", str(run.path), "--mark=cause-right"]) == 2


@pytest.mark.parametrize(("entries", "word"), [([], "failed"), ([(100, "more-time", "5m")], "passed")])
def test_added_time_lengthens_the_fault_and_the_run(tmp_path, entries, word):
    verdict, run = play(tmp_path, outage(0, 300), more="safety: {max-duration: 3m}", entries=entries)
    assert (verdict.verdict, verdict.ended) == (word, "completed")
    assert [event["until_s"] - INJECTED_S for event in events_of(run, "deadline")] == [120, 420][: len(entries) + 1]


@pytest.mark.parametrize(("fate_at", "times_s"), [(outage(0, 0), [45]), (outage(20, 30), [])])
def test_the_facilitator_learns_within_a_minute_of_a_fault_that_hurts_nobody(tmp_path, fate_at, times_s):
    _, run = play(tmp_path, fate_at)
    told_s = [event["t"] - INJECTED_S for event in events_of(run, "incident") if event["state"] == "harmless"]
    assert told_s == pytest.approx(times_s, abs=1)


def test_the_fault_waits_for_what_a_player_has_broken_and_is_judged_against_the_time_since(tmp_path):
    verdict, _ = play(tmp_path, lambda at_s: FAILS if -3 <= at_s < 60 or 80 <= at_s < 100 else FINE)
    incident = verdict.incident
    assert verdict.faults[0].injected_s - INJECTED_S == pytest.approx(71, abs=2)
    assert (verdict.verdict, incident.failed) == ("passed", 200)
    assert (incident.harm_s - INJECTED_S, incident.mitigated_s) == pytest.approx((80, 20), abs=0.2)


def test_the_fault_waits_for_a_target_that_is_stopped(tmp_path):
    def stop(game):
        machine, (target, *_) = game.system.machine, game.plan.actions[0].targets
        machine.nodes[target], machine.starts[target] = machine.nodes["a"], 1
        machine.stop([target])

    actions = [(-2, stop), (40, lambda game: game.system.machine.start(game.plan.actions[0].targets))]
    verdict, _ = play(tmp_path, outage(45, 60), actions=actions)
    assert (verdict.verdict, verdict.faults[0].injected_s - INJECTED_S) == ("passed", pytest.approx(40, abs=1))


def test_what_the_platform_leaves_behind_is_not_the_teams_failure(tmp_path):
    _, run = play(tmp_path, outage(0, 12))
    leftovers = CheckResult(name="leftovers", result="failed", looked_at=1, why="a fault is in the journal")
    assert judge(gather(run), also=[leftovers]).verdict == "invalid"


def sent(good, bad):
    return [Request(0.0, 0.01, None)] * good + [Request(0.0, 0.0, "HTTP 500")] * bad


def test_a_route_that_never_works_is_named_and_left_out():
    requests = {"GET /": sent(9, 0), "GET /old": sent(0, 9), "POST /orders": sent(8, 1)}
    assert failing_routes(requests, "POST /orders".__eq__) == {"GET /old": "HTTP 500"}


@pytest.mark.parametrize(
    ("requests", "why"),
    [
        ({"GET /": sent(0, 9), "GET /old": sent(0, 9)}, "no route works"),
        ({"GET /": sent(9, 0), "POST /orders": sent(3, 6)}, "a journey fails"),
    ],
)
def test_a_drill_that_cannot_be_judged_is_refused(requests, why):
    with pytest.raises(Deviation, match=why):
        failing_routes(requests, "POST /orders".__eq__)


def test_the_refusal_comes_before_the_lobby(tmp_path):
    verdict, run = play(tmp_path, {"GET /": lambda at_s: FAILS})
    assert (verdict.exit_code, events_of(run, "lobby"), verdict.incident) == (3, [], None)


@pytest.mark.parametrize(("answer", "waited_s", "begins"), [("\n", 9, True), ("n\n", 9, False), (None, 3600, False)])
def test_a_drill_begins_only_at_the_facilitators_word(answer, waited_s, begins):
    clock = Mock(now=Mock(side_effect=[0, waited_s]))
    with nullcontext() if begins else pytest.raises(Deviation):
        await_facilitator(lambda *_: answer, clock)
