"""Which steps of CI run, and when, on a repository of the test's own."""

import os
import subprocess
from pathlib import Path

import pytest

import job
import runner
from steps import STEPS, Lane, Step
from uses import AUDITS, DATABASE

OF_DATABASE, OF_AUDITS = "cluster/file", "chaos/audit/file"


class Repository:
    def __init__(self, path):
        self.path = path
        (path / ".ci").mkdir()
        (path / ".gitignore").write_text("/.ci/logs/\n")
        self.git("init", "-q")
        self.commit(OF_DATABASE, OF_AUDITS)

    def git(self, *arguments):
        subprocess.run(["git", "-c", "user.name=t", "-c", "user.email=t@t", *arguments], cwd=self.path, check=True)

    def commit(self, *files):
        for file in files:
            (self.path / file).parent.mkdir(parents=True, exist_ok=True)
            with (self.path / file).open("a") as opened:
                opened.write("x")
        self.git("add", "-A")
        self.git("commit", "-qm", "a change")

    def run(self, lanes, *, is_landing=True, **how):
        """The steps that have begun, in order. ``has_passed`` and ``words`` have their results."""
        (self.path / ".git/ran").write_text("")
        run = runner.Run(lanes, self.path, is_landing=is_landing, **how)
        self.has_passed = run.run()
        run.print_table()
        self.words = {name: result.word for name, result in run.results.items()}
        return (self.path / ".git/ran").read_text().split()


@pytest.fixture
def repository(tmp_path, monkeypatch):
    monkeypatch.setattr(runner, "POLL_S", 0.005)
    return Repository(tmp_path)


def step(name, then="true", minutes=1, parts=(DATABASE,), always=False):
    return Step(name, minutes, f"echo {name} >>.git/ran; {then}", parts, always)


def three_steps():
    return {Lane.CLUSTERS: [step("database"), step("audit", parts=(AUDITS,)), step("always", always=True)]}


def test_a_landing_runs_what_always_runs_and_then_what_has_waited_longest(repository):
    assert set(repository.run(three_steps())) == {"always", "database", "audit"}
    assert repository.run(three_steps()) == ["always"]
    for first, second, order in (
        (OF_DATABASE, OF_AUDITS, ["always", "database", "audit"]),
        (OF_AUDITS, OF_DATABASE, ["always", "audit", "database"]),
    ):
        repository.commit(first)
        repository.commit(second)
        assert repository.run(three_steps()) == order


def test_steps_that_have_waited_equally_long_take_turns_by_the_commit(repository):
    lanes = {Lane.CLUSTERS: [step(f"step-{number}") for number in range(12)]}

    def order():
        (repository.path / ".ci/passed.json").unlink(missing_ok=True)  # as with a landing's clone
        return repository.run(lanes)

    first = order()
    assert order() == first
    repository.commit(OF_DATABASE)
    assert order() != first


def test_all_keeps_a_pass_until_a_file_of_the_step_changes(repository):
    assert repository.run(three_steps(), is_landing=False) == ["database", "audit", "always"]
    repository.commit("README.md")
    assert repository.run(three_steps(), is_landing=False) == []
    repository.git("mv", OF_AUDITS, "cluster/moved")
    assert repository.run(three_steps(), is_landing=False) == ["database", "audit", "always"]


def test_a_named_step_runs_although_it_is_not_due(repository):
    repository.run({Lane.ALONE: [step("a")]})
    assert repository.run({Lane.ALONE: [step("a")]}, is_landing=False, are_named=True) == ["a"]


def test_a_failure_is_not_retried_and_stays_due(repository):
    lanes = {Lane.CLUSTERS: [step("a", "false"), step("b")]}
    assert repository.run(lanes, is_landing=False) == ["a", "b"]
    assert not repository.has_passed
    assert repository.run(lanes, is_landing=False) == ["a"]


def test_a_pass_with_uncommitted_changes_is_not_recorded(repository):
    (repository.path / OF_DATABASE).write_text("changed")
    repository.run(three_steps())
    (repository.path / OF_DATABASE).write_text("x")
    assert repository.run(three_steps()) == ["always", "database"]


def test_nor_is_one_whose_changes_were_reverted_while_it_ran(repository, capsys):
    lanes = {Lane.ALONE: [step("a", "git checkout -q cluster")]}
    (repository.path / OF_DATABASE).write_text("changed")
    repository.run(lanes)
    assert f"not recorded, since {OF_DATABASE} is not committed" in capsys.readouterr().out
    assert repository.run(lanes) == ["a"]


def test_nothing_runs_after_a_set_up_that_failed(repository):
    assert repository.run({Lane.SET_UP: [step("set-up", "false")], **three_steps()}) == ["set-up"]
    assert not repository.has_passed


def test_a_step_that_would_not_fit_is_named_and_stays_due(repository, capsys):
    lanes = {Lane.CLUSTERS: [step("long", minutes=71), step("short", minutes=69)]}
    assert repository.run(lanes) == ["short"]
    *_, named, header, long, short, total = capsys.readouterr().out.splitlines()
    assert named == "=== due, but not run: .ci/run long"
    assert header.split()[:4] == ["step", "lane", "result", "time"]
    assert (long.split()[2:4], short.split()[2]) == (["NOT", "RUN"], "passed")
    assert total.endswith("1 NOT RUN, 1 passed")
    assert "no time left" in long
    assert repository.run(lanes, is_landing=False) == ["long"]


def test_on_a_machine_that_is_twice_as_slow_a_step_needs_twice_its_time(repository):
    slow = step("slow", "sleep 0.12", minutes=0.001, always=True)
    assert repository.run({Lane.FIRST: [slow], Lane.CLUSTERS: [step("long", minutes=36)]}) == ["slow"]


def test_time_is_kept_for_a_step_that_runs_alone_and_has_waited_longer(repository):
    lanes = {Lane.CLUSTERS: [step("beside", minutes=40)], Lane.ALONE: [step("alone", minutes=40, parts=(AUDITS,))]}
    repository.run(lanes, is_landing=False)
    repository.commit(OF_AUDITS)
    repository.commit(OF_DATABASE)
    assert repository.run(lanes) == ["alone"]


def test_time_is_kept_for_the_background_which_may_get_no_processor(repository):
    lanes = {Lane.BACKGROUND: [step("idle", minutes=40, always=True)], Lane.CLUSTERS: [step("real", minutes=40)]}
    assert repository.run(lanes) == ["idle"]


def test_lanes_run_side_by_side_and_the_last_one_alone(repository):
    def meeting(name, other):
        return step(name, f"until grep -q {other} .git/ran; do sleep 0.01; done; echo ended >>.git/ran")

    lanes = {
        Lane.ALONE: [step("alone")],
        Lane.CLUSTERS: [meeting("one", "two")],
        Lane.PROJECTS: [meeting("two", "one")],
    }
    assert repository.run(lanes)[2:] == ["ended", "ended", "alone"]


@pytest.mark.long
def test_the_background_has_idle_priority(repository):
    repository.run(
        {Lane.BACKGROUND: [step("idle", "chrt --pid $$ >.git/policy; cat /proc/self/autogroup >.git/group")]}
    )
    assert "SCHED_IDLE" in (repository.path / ".git/policy").read_text()
    if os.geteuid() == 0 and Path("/proc/self/autogroup").exists():
        assert "nice 19" in (repository.path / ".git/group").read_text()


def test_a_step_that_hangs_fails_even_if_it_ignores_the_interruption(repository, monkeypatch):
    monkeypatch.setattr(job, "COLD_CACHES_MINUTES", 0.003)
    monkeypatch.setattr(job, "CLEAN_UP_S", 0.1)
    repository.run({Lane.CLUSTERS: [step("hanging", "trap '' INT; sleep 600", minutes=0), step("next")]})
    assert repository.words == {"hanging": "FAILED", "next": "passed"}


def test_the_deadline_stops_a_landing(repository, monkeypatch):
    monkeypatch.setattr(runner, "DEADLINE_MINUTES", 0.003)
    repository.run({Lane.FIRST: [step("slow", "sleep 600")], Lane.ALONE: [step("later", always=True)]})
    assert (repository.has_passed, repository.words) == (False, {"slow": "FAILED", "later": "NOT RUN"})


@pytest.mark.parametrize(("replay", "word"), [("true", "passed"), ("false", "FAILED")])
def test_deferred_tests_are_played_once_more_at_the_end_and_decide_their_step(repository, monkeypatch, replay, word):
    pytest_stand_in = f'play() {{ echo "$@" $BLACKSTART_TEST_DEFERRED >>.git/ran; {replay}; }}; play'
    monkeypatch.setattr(runner, "PYTEST", pytest_stand_in)
    lanes = {Lane.CLUSTERS: [step("a", 'echo "test[x]" >>$BLACKSTART_TEST_DEFERRED')], Lane.ALONE: [step("b")]}
    assert repository.run(lanes) == ["a", "b", "test[x]"]
    assert (repository.words["a"], repository.has_passed) == (word, word == "passed")
    assert ("a" in repository.run(lanes)) == (word == "FAILED")


def test_time_is_kept_for_replays_and_they_are_played_however_late_it_is(repository, monkeypatch):
    monkeypatch.setattr(runner, "PYTEST", "echo >>.git/ran")
    monkeypatch.setattr(runner, "REPLAY_MINUTES", runner.BUDGET_MINUTES)
    deferring = step("a", "echo test >>$BLACKSTART_TEST_DEFERRED")
    assert repository.run({Lane.CLUSTERS: [deferring], Lane.ALONE: [step("b")]}) == ["a", "test"]


def test_a_step_that_also_has_a_failure_gets_no_replay(repository):
    assert repository.run({Lane.CLUSTERS: [step("a", "echo test >>$BLACKSTART_TEST_DEFERRED; false")]}) == ["a"]
    assert repository.words == {"a": "FAILED"}


def minutes_of(*lanes):
    """Of the steps that always run in these lanes."""
    return sum(step.minutes for lane in lanes for step in STEPS[lane] if step.always)


def test_what_always_runs_fits_on_a_machine_that_is_twice_as_slow_with_cold_caches():
    side_by_side = max(minutes_of(Lane.CLUSTERS), minutes_of(Lane.PROJECTS)) + minutes_of(Lane.BACKGROUND)
    minutes = minutes_of(Lane.SET_UP, Lane.FIRST) + side_by_side
    assert 2 * minutes + job.COLD_CACHES_MINUTES <= runner.BUDGET_MINUTES


def test_every_step_fits_into_a_landing_when_it_is_its_turn():
    longest_in_background = max(step.minutes for step in STEPS[Lane.BACKGROUND])
    for lane, steps in STEPS.items():
        for step in steps:
            needed = step.minutes + longest_in_background
            assert minutes_of(Lane.SET_UP, Lane.FIRST, lane) + needed <= runner.BUDGET_MINUTES, step.name


def test_every_landing_plays_each_way_in_and_the_readmes_test_command():
    commands = " ".join(step.command for steps in STEPS.values() for step in steps if step.always)
    assert all(words in commands for words in ("make test", "tests/e2e/smoke", "tests/e2e/test_installed.py"))
