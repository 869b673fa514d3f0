"""The runner of CI with real processes, on a repository of the test's own."""

import os
import subprocess
from pathlib import Path

import pytest

import job
import runner
from history import History
from steps import Lane, Step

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
        history = History.of_checkout(self.path, [step for steps in lanes.values() for step in steps])
        run = runner.Run(lanes, self.path, history if is_landing else None, **how)
        self.has_passed = run.run()
        run.print_table()
        self.words = {name: result.word for name, result in run.results.items()}
        return (self.path / ".git/ran").read_text().split()


@pytest.fixture
def repository(tmp_path, monkeypatch):
    monkeypatch.setattr(runner, "POLL_S", 0.005)
    return Repository(tmp_path)


def step(name, then="true", minutes=1, subject=""):
    return Step(name, minutes, f"echo {name} >>.git/ran; {then}", subject)


def two_steps():
    return {Lane.CLUSTERS: [step("database", subject="cluster tests"), step("audit", subject="chaos/{audit,search}")]}


def test_a_landing_begins_with_what_git_says_has_changed_last(repository):
    repository.commit(OF_AUDITS)
    assert repository.run(two_steps()) == ["audit", "database"]
    repository.git("mv", OF_DATABASE, "elsewhere")
    repository.commit()
    repository.commit("README.md")
    assert repository.run(two_steps()) == ["database", "audit"]
    (repository.path / "chaos/audit/uncommitted").touch()
    assert repository.run(two_steps()) == ["audit", "database"]


def test_a_file_of_tests_counts_only_if_it_has_slow_ones(repository):
    repository.commit(OF_AUDITS)
    repository.commit("tests/test_it.py")
    assert repository.run(two_steps()) == ["audit", "database"]
    (repository.path / "tests/test_it.py").write_text("@pytest.mark.slow")
    assert repository.run(two_steps()) == ["database", "audit"]


def test_all_keeps_its_passes_while_the_content_is_the_same(repository):
    (repository.path / OF_DATABASE).write_text("changed")
    assert repository.run(two_steps(), is_landing=False) == ["database", "audit"]
    repository.commit()
    assert repository.run(two_steps(), is_landing=False) == []
    (repository.path / "new").touch()
    assert repository.run(two_steps(), is_landing=False) == ["database", "audit"]
    assert repository.run({Lane.CLUSTERS: [step("audit", "other=command")]}, is_landing=False) == ["audit"]


def test_a_landing_neither_reads_nor_writes_passes(repository):
    assert len(repository.run(two_steps())) == 2
    assert len(repository.run(two_steps(), is_landing=False)) == 2
    assert len(repository.run(two_steps())) == 2


def test_a_named_step_runs_although_it_has_passed(repository):
    repository.run({Lane.ALONE: [step("a")]}, is_landing=False)
    assert repository.run({Lane.ALONE: [step("a")]}, is_landing=False, are_named=True) == ["a"]


def test_a_failure_is_not_retried_and_stays_due(repository):
    lanes = {Lane.CLUSTERS: [step("a", "false"), step("b")]}
    assert repository.run(lanes, is_landing=False) == ["a", "b"]
    assert not repository.has_passed
    assert repository.run(lanes, is_landing=False) == ["a"]


def test_a_pass_is_not_kept_if_a_file_changed_meanwhile(repository):
    lanes = {Lane.ALONE: [step("a", "git checkout -q cluster")]}
    for _ in range(2):
        (repository.path / OF_DATABASE).write_text("changed")
        assert repository.run(lanes, is_landing=False) == ["a"]


def test_nothing_runs_after_a_set_up_that_failed(repository):
    assert repository.run({Lane.SET_UP: [step("set-up", "false")], **two_steps()}) == ["set-up"]
    assert not repository.has_passed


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
    repository.run({Lane.FIRST: [step("slow", "sleep 600")], Lane.ALONE: [step("later")]})
    assert (repository.has_passed, repository.words) == (False, {"slow": "FAILED", "later": "NOT RUN"})


@pytest.mark.parametrize(("replay", "word"), [("true", "passed"), ("false", "FAILED")])
def test_deferred_tests_are_played_once_more_at_the_end_and_decide_their_step(repository, monkeypatch, replay, word):
    pytest_stand_in = f'play() {{ echo "$@" $BLACKSTART_TEST_DEFERRED >>.git/ran; {replay}; }}; play'
    monkeypatch.setattr(runner, "PYTEST", pytest_stand_in)
    lanes = {Lane.CLUSTERS: [step("a", 'echo "test[x]" >>$BLACKSTART_TEST_DEFERRED')], Lane.ALONE: [step("b")]}
    assert repository.run(lanes, is_landing=False) == ["a", "b", "test[x]"]
    assert (repository.words["a"], repository.has_passed) == (word, word == "passed")
    assert ("a" in repository.run(lanes, is_landing=False)) == (word == "FAILED")


def test_time_is_kept_for_replays_and_they_are_played_however_late_it_is(repository, monkeypatch):
    monkeypatch.setattr(runner, "PYTEST", "echo >>.git/ran")
    monkeypatch.setattr(runner, "REPLAY_MINUTES", runner.BUDGET_MINUTES)
    deferring = step("a", "echo test >>$BLACKSTART_TEST_DEFERRED")
    assert repository.run({Lane.CLUSTERS: [deferring], Lane.ALONE: [step("b")]}) == ["a", "test"]


def test_a_step_that_also_has_a_failure_gets_no_replay(repository):
    assert repository.run({Lane.CLUSTERS: [step("a", "echo test >>$BLACKSTART_TEST_DEFERRED; false")]}) == ["a"]
    assert repository.words == {"a": "FAILED"}
