"""Which steps of CI run, on a repository of the test's own."""

import runpy
import subprocess
from types import SimpleNamespace

import pytest

from tests.helpers.places import ROOT

ci = SimpleNamespace(**runpy.run_path(str(ROOT / ".ci" / "steps.py")))


@pytest.fixture
def repository(tmp_path):
    def commit(*names):
        for name in names:
            with (tmp_path / name).open("a") as file:
                file.write("x")
        for arguments in (["add", "-A"], ["-c", "user.name=t", "-c", "user.email=t@t", "commit", "-qm", "m"]):
            subprocess.run(["git", *arguments], cwd=tmp_path, check=True)

    def run(*, everything=False, failing="", seconds=0):
        """The steps that ran, in order."""
        (log := tmp_path / ".git" / "ran").write_text("")
        steps = [
            ci.Step(name, f"sh -c 'echo {name} >>{log}; exit {int(name == failing)}'", paths, seconds)
            for name, paths in (("a", ("a",)), ("b", ("b",)), ("always", ()))
        ]
        assert ci.run(steps, tmp_path, everything=everything) == [failing] * bool(failing)
        return log.read_text().split()

    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    (tmp_path / ".ci").mkdir()
    commit("a", "b")
    return SimpleNamespace(commit=commit, run=run, path=tmp_path)


def test_a_step_runs_when_its_part_has_changed_since_it_passed_the_longest_waiting_first(repository):
    assert repository.run() == ["always", "a", "b"]
    assert repository.run() == ["always"]
    repository.commit("a")
    assert repository.run() == ["always", "a"]
    repository.commit("a", "b")
    assert repository.run() == ["always", "b", "a"]


def test_a_step_that_does_not_fit_is_named_and_stays_due(repository, capsys):
    assert repository.run(seconds=ci.BUDGET_S) == ["always"]
    assert "a: NOT RUN for lack of time" in capsys.readouterr().out
    assert repository.run(seconds=ci.BUDGET_S, everything=True) == ["a", "b"]


def test_everything_resumes_with_what_failed_and_begins_again_after_any_change(repository):
    assert repository.run(everything=True, failing="a") == ["always", "a", "b"]
    assert repository.run(everything=True) == ["a"]
    repository.commit("other")
    assert repository.run(everything=True) == ["always", "a", "b"]


def test_a_pass_with_uncommitted_changes_is_not_recorded(repository):
    (repository.path / "a").write_text("changed")
    repository.run()
    (repository.path / "a").write_text("x")
    assert repository.run() == ["always", "a"]


def test_every_path_that_a_step_names_exists():
    assert [path for step in ci.STEPS for path in step.paths if not any(ROOT.glob(path.replace("*", "**/*")))] == []
