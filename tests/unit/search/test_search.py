"""A search on a system whose verdicts a function gives."""

import itertools
import json
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from blackstart.claims import Claim, Stop
from blackstart.errors import Deviation, InputError, Interrupted
from blackstart.nodes import GroupView, NodeRef
from chaos.audit.planning import gaps
from chaos.audit.planning.exploring import gaps_of_a_search
from chaos.commands.repeat import verdict_on
from chaos.engine.system import RunOptions
from chaos.planning.plan import make_plan
from chaos.planning.prepare import Prepared
from chaos.planning.random_faults import FaultSpace
from chaos.planning.series import unroll
from chaos.playbook import load
from chaos.search.player import Play, Player
from chaos.search.record import Record, coverage_of, read_record
from chaos.search.schedules import NO_LIMIT, Playbooks, schedule_of
from chaos.search.search import Search
from chaos.search.strengthening import Limits
from chaos.systems.earlier_runs import EarlierRuns
from chaos.systems.exploring import Exploring
from chaos.systems.file import OwnLoad
from reports.rundir import CheckResult, FaultRecord, LoadSummary, Plan, RunDir, Verdict

NODES = [NodeRef(f"m{n}", "member", f"m{n}", "") for n in (1, 2, 3)]
EXPLORING = Exploring(survives=["crash", "pause", "partition"])
SPACE = FaultSpace(EXPLORING.survives, [GroupView("member", "member", ("m1", "m2", "m3"), None)])
SHRINKING_S = 600
NUMBERS = itertools.count()
SUBJECT = SimpleNamespace(name="x", fault_space=SPACE)


class Pretender(Player):
    """``judge(schedule)`` gives a verdict's word, or the strike that loses a write.

    ``unsteady`` stands for a play that never begins, and ``stale`` for one that fails before any fault.
    """

    load = LoadSummary(operations=10, acknowledged_writes=3, failed=4, unknown=1)
    without_faults = "passed"
    elects = True

    def __init__(self, directory, judge, *, starts_afresh=True):
        self.environment = SimpleNamespace(starts_afresh=starts_afresh)
        self.directory, self.judge = directory, judge
        self.schedules, self.ages, self.controls = [], [], []
        self._is_used, self.age, self._earlier, self._earlier_runs = False, 0, [], EarlierRuns()

    def prepare(self, playbook, seed):
        if self._is_used:
            self._is_used, self.age = False, 0
        written, path = load(playbook)
        seed = written.seed if seed is None else seed
        unrolled = unroll(written, NODES, seed, SPACE)
        return Prepared(
            unrolled,
            path,
            SUBJECT,
            path,
            seed,
            False,
            make_plan(unrolled, NODES, seed),
            (),
            {},
            on_copy=self.environment.starts_afresh,
        )

    def play(self, prepared, *, may_go_on=False):
        schedule = schedule_of(prepared.playbook)
        if schedule:
            self.schedules.append(schedule)
        else:
            self.controls.append(prepared.plan.method_s)
        self.ages.append(self.age)
        self._is_used, self.age = True, self.age + 1
        outcome = self.judge(schedule) if schedule else self.without_faults
        word = (
            {"unsteady": "aborted", "stale": "failed"}.get(outcome, outcome) if isinstance(outcome, str) else "failed"
        )
        faults = []
        for strike in schedule:
            times = {"injected_s": strike.action.at, "healed_s": strike.action.at + strike.for_s, "effect": "confirmed"}
            if outcome in ("unsteady", "stale"):
                times = {}
            faults.append(FaultRecord(name=strike.action.name, kind=strike.action.action, **times))
        checks, claims = [], []
        if word == "failed":
            finding = {"what": "lost", "invoked_s": 0 if outcome == "stale" else outcome.action.at + 0.5}
            checks = [CheckResult(name="durability", result="failed", findings=[finding])]
            claims = [Claim("durability", "refuted", f"a write was lost through {len(schedule)} faults", 1)]
        evidence = {"faults": faults, "checks": checks, "claims": claims, "load": self.load}
        ended = "aborted" if word == "aborted" else "completed"
        verdict = Verdict(verdict=word, playbook="x", why=[word], ended=ended, **evidence)
        run = RunDir.create(self.directory, f"play-{next(NUMBERS)}", prepared.seed)
        run.history.mkdir(exist_ok=True)
        run.write_plan(Plan(playbook="x"))
        run.write_verdict(verdict)
        if self.elects and any(strike.action.until for strike in schedule if hasattr(strike.action, "until")):
            run.events.write_text(json.dumps({"event": "leader", "t": 2.0, "group": "member", "node": "m2"}) + "\n")
        return Play(prepared, run, verdict)


def after_the_tour(seed=1):
    return Record(targets_digest="", seed=seed, toured=99, failovers_s={"member": 2.0})


def search(directory, judge, record=None, seconds=60, shrinking_s=SHRINKING_S, pairs=5, **options):
    player = Pretender(directory, judge, **options)
    record = record or after_the_tour()
    playbooks = Playbooks(EXPLORING, OwnLoad(client="etcd"), is_private=True)
    Search(player, playbooks, record, directory, lambda text: None).run(seconds, shrinking_s, pairs)
    record.conclude(["crash", "pause", "partition"], None)
    return record, player


def a_long_cut_of_the_leader(schedule):
    for strike in schedule:
        if (strike.action.action, strike.targets.mode) == ("partition", "leader-of(member)") and strike.for_s >= 3:
            return strike
    return "passed"


def saved(record):
    return schedule_of(load(record.violation.playbook)[0])


@pytest.mark.parametrize("seed", [1, 100, 200])
def test_a_violation_is_shrunk_to_its_cause_in_a_few_plays(tmp_path, seed):
    record, player = search(tmp_path, a_long_cut_of_the_leader, after_the_tour(seed))
    (strike,) = saved(record)
    assert a_long_cut_of_the_leader([strike]) == strike
    assert strike.action.at == 0
    assert strike.for_s < 6
    assert (record.verdict, record.violation.failed, record.violation.played) == ("failed", 5, 5)
    assert (record.violation.cause, record.violation.repeats, len(player.controls)) == ("faults", 4, 5)
    assert "--repeat 4" in load(record.violation.playbook)[0].description
    assert len(player.schedules) - record.drawn - 5 <= 11
    assert Path(record.violation.run).is_dir()
    assert f"through {record.violation.first_faults} faults" in record.why


def test_two_faults_that_are_both_needed_stay(tmp_path):
    def judge(schedule):
        kinds = {strike.action.action for strike in schedule}
        return schedule[-1] if {"crash", "pause"} <= kinds else "passed"

    record, _ = search(tmp_path, judge)
    assert sorted(strike.action.action for strike in saved(record)) == ["crash", "pause"]


def test_one_fault_of_another_kind_takes_the_place_of_several(tmp_path):
    def judge(schedule):
        kinds = {strike.action.action for strike in schedule}
        is_enough = kinds == {"crash", "pause"} or (kinds, len(schedule)) == ({"partition"}, 1)
        return schedule[-1] if is_enough else "passed"

    record, _ = search(tmp_path, judge)
    assert record.violation.first_faults > 1
    assert [strike.action.action for strike in saved(record)] == ["partition"]
    (other,) = record.others
    assert {action.action for action in load(other.playbook)[0].method} == {"crash", "pause"}
    assert any("perhaps by another bug" in line for line in record.lines())


def test_a_candidate_that_breaks_another_claim_is_reported_once(tmp_path, monkeypatch):
    def violations(verdict):
        return {0: [], 1: ["recovery"]}.get(len(verdict.faults), ["durability"])

    monkeypatch.setattr("chaos.search.player.violations_in", violations)
    monkeypatch.setattr("chaos.search.trials.violations_in", violations)
    monkeypatch.setattr("chaos.search.violations._why", lambda verdict, kind: f"{kind} does not hold")
    record, _ = search(tmp_path, lambda schedule: schedule[0])
    (other,) = record.others
    assert (record.violation.kind, other.kind) == ("durability", "recovery")
    assert load(other.playbook)[0].title == "A regression test for recovery"
    assert Path(other.run).is_dir()


def test_a_power_cut_of_all_nodes_is_tried_in_place_of_several(tmp_path):
    exploring = Exploring(survives=["power-off"])
    (tmp_path / "random.yaml").write_text(Playbooks(exploring, OwnLoad(client="etcd"), is_private=True).random())
    space = SPACE._replace(survives=exploring.survives)
    playbook = unroll(load(str(tmp_path / "random.yaml"))[0], NODES, 1, space)
    substitutes = Limits(NODES, NO_LIMIT, space).substitutes(schedule_of(playbook))
    assert [strike.in_words() for strike in substitutes] == ["power-off of m1, m2, m3 for 6 s"]


@pytest.mark.parametrize("ended", ["completed", "interrupted"])
def test_a_violation_is_kept_if_its_play_was_over_at_ctrl_c(ended):
    verdict = Verdict(
        verdict="failed", playbook="x", why=[], ended=ended, claims=[Claim("durability", "refuted", "", 1)]
    )

    def game_day(prepared, options, stop, *_):
        stop.hurry.set()
        return SimpleNamespace(play=lambda: verdict, run=None)

    player, plays = Player(SimpleNamespace(game_day=game_day), RunOptions()), []
    with suppress(Interrupted):
        plays.append(player.play(None))
    assert len(plays) == (ended == "completed")
    with pytest.raises(Interrupted):
        player.prepare("x", 1)


def test_a_schedule_that_failed_by_luck_gives_way_to_a_larger_one(tmp_path):
    lucky = itertools.count()

    def judge(schedule):
        return schedule[0] if len(schedule) > 1 or next(lucky) == 0 else "passed"

    record, _ = search(tmp_path, judge)
    assert len(saved(record)) > 1
    assert record.violation.failed == 5


def test_a_fault_that_is_barely_long_enough_is_made_longer(tmp_path):
    lucky = itertools.count()

    def judge(schedule):
        is_short = len(schedule) == 1 and schedule[0].for_s < 4
        return "passed" if is_short and next(lucky) >= 2 else schedule[0]

    record, _ = search(tmp_path, judge)
    (strike,) = saved(record)
    assert next(lucky) > 2, "a shorter one has failed twice, and was then played in vain"
    assert strike.for_s > 4
    assert record.violation.failed == 5


def test_without_a_fresh_start_nothing_is_played_after_a_violation(tmp_path):
    record, player = search(tmp_path, a_long_cut_of_the_leader, starts_afresh=False)
    assert saved(record) == player.schedules[-1]
    assert (len(player.schedules), record.violation.played) == (record.drawn, 0)


def test_a_running_system_is_left_alone_after_an_aborted_play(tmp_path):
    with pytest.raises(Deviation, match="does not start afresh"):
        search(tmp_path, lambda schedule: "aborted", starts_afresh=False)
    assert read_record(tmp_path).drawn == 1


def stopping_at(play, judge):
    plays = itertools.count(1)

    def judged(schedule):
        if next(plays) == play:
            raise Interrupted("Ctrl-C")
        return judge(schedule)

    return judged


def test_an_interrupted_search_goes_on_with_the_next_schedule(tmp_path):
    with pytest.raises(Interrupted):
        search(tmp_path, stopping_at(4, lambda schedule: "passed"))
    record = read_record(tmp_path)
    assert (record.drawn, record.coverage.schedules, record.coverage.operations) == (3, 3, 30)
    assert "leader of member" in json.dumps(record.coverage.faults)
    record.conclude([], Stop("interrupted", "Ctrl-C"))
    assert record.verdict == "interrupted"
    _, player = search(tmp_path, lambda schedule: schedule[0], record)
    assert player.schedules[0] == schedule_of(player.prepare(str(tmp_path / "random.yaml"), 4).playbook)


def test_interrupted_shrinking_goes_on(tmp_path):
    with pytest.raises(Interrupted):
        search(tmp_path, stopping_at(2, lambda schedule: schedule[0]))
    record, _ = search(tmp_path, lambda schedule: schedule[0], read_record(tmp_path))
    assert (record.drawn, len(saved(record)), record.violation.is_finished) == (1, 1, True)


def test_a_search_measures_the_failover_then_makes_its_tour_and_then_draws_on_one_copy(tmp_path):
    record, played = Record(targets_digest="", seed=1), []

    def judge(schedule):
        played.append((schedule, list(record.undrawn)))
        return schedule[0] if record.toured and not record.undrawn else "passed"

    _, player = search(tmp_path, judge, record)
    (cut,), _ = played[0]
    assert (cut.in_words(), record.failovers_s) == (
        "partition of leader-of(member) until another node leads",
        {"member": 2.0},
    )
    assert "partition of follower of member" in played[1][1]
    assert sum(len(schedule) for schedule, _ in played[1 : record.drawn - 1]) == record.toured == len(played[1][1]) + 1
    assert player.ages == [*range(record.drawn), *[0] * (len(player.ages) - record.drawn)]
    assert record.violation.age == record.drawn - 1


def test_a_search_of_an_earlier_release_goes_on(tmp_path):
    coverage = {"schedules": 2, "faults": {"crash": {"member": 3}}, "operations": 900}
    stored = {"schema": 1, "targets_digest": "", "seed": 5, "drawn": 2, "seconds": 80.0, "coverage": coverage}
    (tmp_path / "search.json").write_text(json.dumps(stored))
    assert "900 operations judged" in list(read_record(tmp_path).lines())[1]
    record, _ = search(tmp_path, a_long_cut_of_the_leader, read_record(tmp_path))
    assert (record.verdict, record.coverage.schedules) == ("failed", 3)


def test_only_what_has_succeeded_is_evidence(tmp_path, monkeypatch):
    with pytest.raises(Interrupted):
        search(tmp_path, stopping_at(3, lambda schedule: "passed"))
    record = read_record(tmp_path)
    record.conclude([], None)
    assert "6 acknowledged writes and 4 answered reads" in record.why
    monkeypatch.setattr(Pretender, "load", LoadSummary(operations=697, failed=697))
    (tmp_path / "none").mkdir()
    with pytest.raises(Deviation, match="proved nothing"):
        search(tmp_path / "none", lambda schedule: "passed")


@pytest.mark.parametrize(("delay_s", "moments"), [(0.3, {"election": 1}), (4.5, {})])
def test_a_fault_that_begins_long_after_its_moment_is_not_counted_for_it(tmp_path, delay_s, moments):
    player = Pretender(tmp_path, lambda schedule: "passed")
    method = f"[{{name: x, action: crash, targets: all, at: {1 + delay_s}s, for: 1s, when: election}}]"
    (tmp_path / "x.yaml").write_text(f"title: x\ntargets: {{all: {{select: all}}}}\nmethod: {method}")
    play = player.play(player.prepare(str(tmp_path / "x.yaml"), 1))
    play.run.events.write_text(json.dumps({"event": "note", "t": 1.0, "text": "", "moment_of": "x"}) + "\n")
    assert coverage_of(play).moments == moments


def test_a_violation_that_does_not_recur_is_kept_and_the_search_goes_on_near_it(tmp_path):
    plays = itertools.count(1)
    with pytest.raises(Interrupted):
        search(tmp_path, stopping_at(14, lambda schedule: schedule[0] if next(plays) == 3 else "passed"))
    record = read_record(tmp_path)
    record.conclude([], Stop("interrupted", "Ctrl-C"))
    assert (record.verdict, record.violation.shrinking_plays, record.drawn) == ("failed", 8, 5)
    assert "through 2 schedules, and not on a fresh one" in load(record.violation.playbook)[0].description
    cause = saved(record)[0]
    record, player = search(tmp_path, lambda schedule: schedule[0], record)
    assert [strike.targets for strike in player.schedules[0]].count(cause.targets) > 1
    assert (record.violation.recurs, [other.recurs for other in record.others]) == (True, [False])


def test_the_two_faults_around_a_violation_are_tried_before_any_other(tmp_path):
    def judge(schedule):
        names = {strike.action.name for strike in schedule}
        causes[:] = causes or schedule[:2]
        return schedule[0] if {cause.action.name for cause in causes} <= names else "passed"

    causes = []
    record, player = search(tmp_path, judge)
    assert record.violation.first_faults > 2
    assert [len(schedule) for schedule in player.schedules[1:4]] == [1, record.violation.first_faults, 2]
    assert len(saved(record)) == 2


def test_shrinking_remembers_what_has_passed_and_repeats_what_proved_nothing(tmp_path):
    def judge(schedule):
        return schedule[0] if len(schedule) == first[0] else next(words)

    def remembering(schedule):
        first[:] = first or [len(schedule)]
        played.append(schedule)
        return judge(schedule)

    first, played, words = [], [], itertools.chain(["invalid"], itertools.repeat("passed"))
    with pytest.raises(Interrupted):
        search(tmp_path, stopping_at(7, remembering))
    assert played[1] == played[2]
    in_vain = [schedule for schedule in played if len(schedule) < first[0]]
    _, player = search(tmp_path, judge, read_record(tmp_path))
    assert not [schedule for schedule in player.schedules if schedule in in_vain]


def test_a_violation_is_not_called_rare_if_its_replays_proved_nothing(tmp_path):
    plays = itertools.count()
    with pytest.raises(Deviation, match="no replay"):
        search(tmp_path, lambda schedule: "invalid" if next(plays) else schedule[0])
    record = read_record(tmp_path)
    record.conclude([], Stop("aborted", "no replay"))
    assert (record.verdict, record.violation.recurs, record.violation.is_finished) == ("failed", None, False)


def test_without_time_for_shrinking_the_whole_schedule_gets_the_control(tmp_path):
    record, _ = search(tmp_path, lambda schedule: schedule[0], shrinking_s=0)
    violation = record.violation
    assert (len(saved(record)), violation.shrinking_plays) == (violation.first_faults, 0)
    assert (violation.is_finished, violation.recurs, violation.cause) == (True, True, "faults")


def test_a_violation_is_shown_before_any_further_play(tmp_path):
    said, player = [], Pretender(tmp_path, stopping_at(2, lambda schedule: schedule[0]))
    playbooks = Playbooks(EXPLORING, OwnLoad(client="etcd"), is_private=True)
    with pytest.raises(Interrupted):
        Search(player, playbooks, after_the_tour(), tmp_path, said.append).run(60, 60, 5)
    assert [line.split()[0] for line in said[1:3]] == ["FAILED:", "report:"]


def test_what_also_happens_without_any_fault_fails_the_search_and_blames_none(tmp_path, monkeypatch):
    monkeypatch.setattr(Pretender, "without_faults", "stale")
    record, _ = search(tmp_path, lambda schedule: schedule[0])
    violation = record.violation
    assert (record.verdict, violation.cause, violation.failed_without) == ("failed", "no-fault", 5)
    assert Path(violation.run_without_faults).is_dir()
    assert "This happens without any fault" in load(violation.playbook)[0].description


def test_a_play_that_fails_before_its_fault_does_not_count_for_that(tmp_path):
    plays = itertools.count()
    record, _ = search(tmp_path, lambda schedule: "stale" if next(plays) else schedule[0])
    violation = record.violation
    assert (violation.cause, violation.played, len(saved(record))) == ("no-fault", 0, violation.first_faults)


def test_an_interrupted_control_goes_on_with_the_number_that_it_began_with(tmp_path):
    plays = len(search(tmp_path, lambda schedule: schedule[0])[1].schedules)
    (tmp_path / "again").mkdir()
    with pytest.raises(Interrupted):
        search(tmp_path / "again", stopping_at(plays - 1, lambda schedule: schedule[0]))
    record = read_record(tmp_path / "again")
    assert (len(saved(record)), record.violation.played, record.violation.cause) == (1, 3, "not-established")
    _, player = search(tmp_path / "again", lambda schedule: schedule[0], record, pairs=50)
    assert (len(player.schedules), record.violation.played, record.violation.cause) == (2, 5, "faults")


@pytest.mark.parametrize("is_finished", [False, True])
def test_a_violation_of_an_earlier_release_gets_a_control_of_its_own(tmp_path, is_finished):
    search(tmp_path, a_long_cut_of_the_leader, pairs=0)
    (tmp_path / "first.yaml").unlink()
    stored = json.loads((tmp_path / "search.json").read_text())
    for key in ("cause", "pairs", "pairs_played", "played_without", "failed_without", "repeats", "is_chosen"):
        del stored["violation"][key]
    stored["violation"] |= {"played": 3, "failed": 3, "is_finished": is_finished}
    (tmp_path / "search.json").write_text(json.dumps(stored))
    with pytest.raises(Interrupted):
        search(tmp_path, stopping_at(9, a_long_cut_of_the_leader), read_record(tmp_path))
    assert 0 < read_record(tmp_path).violation.played < 5
    record, _ = search(tmp_path, a_long_cut_of_the_leader, read_record(tmp_path))
    assert (record.violation.played, record.violation.cause, len(saved(record))) == (5, "faults", 1)


@pytest.mark.parametrize(
    ("unsteady", "ages", "gaps"), [([1], [0, 0, 1], 0), ([2], [0, 1, 1], 0), ([2, 3], [0, 1, 1], 1)]
)
def test_a_play_that_never_began_is_played_again_and_a_used_copy_gets_no_fresh_start(tmp_path, unsteady, ages, gaps):
    plays = itertools.count(1)
    player = Pretender(tmp_path, stopping_at(5, lambda schedule: "unsteady" if next(plays) in unsteady else "passed"))
    playbooks, record = Playbooks(EXPLORING, OwnLoad(client="etcd"), is_private=True), after_the_tour()
    with pytest.raises(Interrupted):
        Search(player, playbooks, record, tmp_path, lambda text: None).run(60, 60, 5)
    assert player.schedules[unsteady[0] - 1] == player.schedules[unsteady[0]]
    assert (player.ages[:3], len(record.false_starts), len(record.inconclusive)) == (ages, 1, gaps)


def test_a_failover_that_was_never_seen_is_a_gap(tmp_path, monkeypatch):
    monkeypatch.setattr(Pretender, "elects", False)
    with pytest.raises(Interrupted):
        search(tmp_path, stopping_at(2, lambda schedule: "passed"), Record(targets_digest="", seed=1))
    record = read_record(tmp_path)
    record.conclude([], None)
    assert [claim.label for claim in record.claims if claim.blocks] == ["untested:failover:member"]


@pytest.mark.parametrize(("kind", "controls_s"), [("failover", 0), ("durability", 120)])
def test_a_control_lasts_as_long_as_the_faults_unless_time_cannot_change_its_answer(
    tmp_path, monkeypatch, kind, controls_s
):
    for module in ("player", "trials"):
        monkeypatch.setattr(f"chaos.search.{module}.violations_in", lambda verdict: [kind] * bool(verdict.faults))
    monkeypatch.setattr("chaos.search.violations._why", lambda *_: "it does not hold")
    monkeypatch.setattr("chaos.search.violations._exposed_s", lambda play: play.prepared.plan.method_s and 120)
    record, player = search(tmp_path, lambda schedule: schedule[0], Record(targets_digest="", seed=1), pairs=10)
    assert (record.violation.cause, player.controls) == ("faults", [controls_s] * 10)
    assert [strike.for_s for (strike,) in player.schedules[-10:]] == [120] * 10


def test_a_leader_that_no_fault_has_struck_is_a_gap():
    record = paused_once()
    record.coverage.count_missed("pause", "leader of db")
    record.conclude(["pause"], None)
    assert [claim.label for claim in record.claims if claim.blocks] == ["untested:leader:db"]
    record.coverage.count_fault("partition", "leader of db (inbound)", None)
    record.conclude(["pause"], None)
    assert record.verdict == "passed"


def test_a_play_that_proved_nothing_keeps_the_search_from_passing(tmp_path):
    words = iter(["passed", "invalid", "passed"])
    with pytest.raises(Interrupted):
        search(tmp_path, stopping_at(4, lambda schedule: next(words)))
    record = read_record(tmp_path)
    record.conclude([], None)
    assert (record.verdict, record.coverage.schedules, len(record.inconclusive)) == ("invalid", 2, 1)


def test_a_search_gives_up_on_plays_that_prove_nothing_and_never_passes_without_any(tmp_path):
    with pytest.raises(Deviation, match="3 runs in a row"):
        search(tmp_path, lambda schedule: "invalid")
    assert search(tmp_path, lambda schedule: "passed", seconds=0)[0].verdict == "invalid"


@pytest.mark.parametrize(("text", "problem"), [(None, "cannot read"), ("{", "is damaged")])
def test_a_record_that_cannot_be_read(tmp_path, text, problem):
    if text:
        (tmp_path / "search.json").write_text(text)
    with pytest.raises(InputError, match=problem):
        read_record(tmp_path)


@pytest.mark.parametrize(
    ("words", "sentence"),
    [
        ("passed passed", "The playbook passed: 2 of 2 runs passed, with 2 faults in all."),
        ("passed failed invalid", "The playbook failed: 1 of 3 runs failed; gaps: untested:plays."),
        ("passed aborted", "The playbook was not fully tested: 1 of 2 runs proved nothing"),
    ],
)
def test_the_verdict_on_repeated_plays(words, sentence):
    faults = [FaultRecord(name="x", kind="crash", effect="confirmed")]
    plays = [Play(None, None, Verdict(verdict=word, playbook="x", faults=faults)) for word in words.split()]
    assert verdict_on(plays, None).sentence.startswith(sentence)


def test_a_pass_names_the_faults_that_were_drawn_and_never_played():
    record = Record(targets_digest="", seed=1)
    record.coverage.schedules = 1
    record.coverage.count_fault("power-off", "leader of member", None)
    record.coverage.count_missed("power-off", "leader of member")
    record.coverage.count_missed("power-off", "all nodes")
    record.conclude(["power-off"], None)
    assert "power-off-of-all-nodes" in record.why
    assert "leader" not in record.why
    assert "  power-off: all nodes 1, leader of member 1" in record.lines()


@pytest.mark.parametrize(("played", "verdict"), [(1, "invalid"), (2, "passed")])
def test_a_kind_of_fault_that_never_hit_the_application_is_a_gap(played, verdict):
    record = Record(targets_digest="", seed=1)
    record.coverage.schedules = 1
    for _ in range(played):
        record.coverage.count_fault("latency", "db", None)
    record.coverage.count_idle("latency")
    record.conclude(["latency"], None)
    assert record.verdict == verdict


@pytest.mark.parametrize(("plays", "is_left_out", "gaps"), [(3, False, ["tour"]), (9, False, []), (9, True, ["tour"])])
def test_a_verdict_says_unless_each_fault_has_had_each_aim(tmp_path, monkeypatch, plays, is_left_out, gaps):
    def without_cut_followers(play):
        coverage = coverage_of(play)
        if coverage.faults.get("partition", {}).pop("follower of member", 0):
            coverage.count_missed("partition", "follower of member")
        return coverage

    if is_left_out:
        monkeypatch.setattr("chaos.search.search.coverage_of", without_cut_followers)
    with pytest.raises(Interrupted):
        search(tmp_path, stopping_at(plays, lambda schedule: "passed"), Record(targets_digest="", seed=1))
    record = read_record(tmp_path)
    record.conclude([], None)
    assert [claim.id for claim in record.claims if claim.id == "tour"] == gaps


def paused_once():
    record = Record(targets_digest="", seed=1)
    record.coverage.schedules = 1
    record.coverage.count_fault("pause", "db", None)
    return record


@pytest.mark.parametrize(
    ("survives", "stop", "verdict"),
    [
        (["pause"], None, "passed"),
        (["pause", "power-off"], None, "invalid"),
        (["pause", "power-off"], Stop("interrupted", "Ctrl-C"), "interrupted"),
    ],
)
def test_a_search_passes_only_if_it_has_played_every_fault_that_the_system_is_to_survive(survives, stop, verdict):
    record = paused_once()
    record.conclude(survives, stop)
    assert record.verdict == verdict


def test_a_search_without_a_target_file_keeps_the_audits_gaps_that_concern_its_faults():
    known = [gaps.of_volume("web", "/uploads", is_optional=False), gaps.of_disposable_volume("web", "/var/log")]
    record = paused_once()
    record.conclude(["pause"], None, gaps_of_a_search(known))
    assert record.verdict == "invalid"
    assert [claim.label for claim in record.claims if claim.state == "untested"] == ["untested:volume:web:/uploads"]
