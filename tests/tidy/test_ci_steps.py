"""Which steps of CI run, on a repository of the test's own."""

import runpy
import subprocess
from types import SimpleNamespace

import grimp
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
    log = capsys.readouterr().out
    assert "a: NOT RUN for lack of time" in log
    assert log.endswith("due, but not run for lack of time: .ci/run a b\n")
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
    paths = {path.removeprefix(":!") for step in ci.STEPS for path in step.paths}
    assert [path for path in paths if not any(ROOT.glob(path.replace("*", "**/*")))] == []


def due_after_a_change_of(file):
    due = set()
    for step in ci.STEPS:
        listed = subprocess.run(["git", "ls-files", "--", *step.paths], cwd=ROOT, capture_output=True, text=True)
        if step.paths and file in listed.stdout.splitlines():
            due.add(step.name)
    return due


def test_a_change_makes_due_only_the_steps_that_use_its_package():
    everywhere = {"slow-in-process", "platforms"}
    assert due_after_a_change_of("blackstart/sweep/judge.py") == everywhere
    assert due_after_a_change_of("chaos/kubernetes/pods.py") == everywhere | {"kubernetes", "all-kubernetes"}
    assert due_after_a_change_of("chaos/audit/gaps.py") == everywhere | {
        "alerts",
        "audit",
        "audit-shop",
        "external-systems",
        "journeys",
        "search",
    }
    of_the_database = due_after_a_change_of("cluster/core/commands.py")
    assert {"days-local", "contract", "all-releases"} <= of_the_database
    assert of_the_database.isdisjoint({"audit", "audit-shop", "promises", "external-systems", "kubernetes"})


ENTRANCES = {
    "blackstart.pytest_plugin",
    "canaries.services.client_store",
    "canaries.watch.argument",
    "canaries.watch.endpoint",
    "canaries.watch.resolving",
    "chaos.commands.doctor",
    "chaos.commands.explore",
    "chaos.commands.fault",
    "chaos.commands.isolation",
    "chaos.commands.journey",
    "chaos.commands.operating.environment",
    "chaos.commands.plan",
    "chaos.commands.run",
    "chaos.commands.schema",
    "chaos.search.schedules",
    "cluster.gameday.commands.explore",
    "cluster.gameday.commands.plants",
    "cluster.gameday.commands.scenario",
    "cluster.gameday.commands.sweep",
    "cluster.gameday.plugin",
    "loadgen.custom.plugin",
}
"""They turn to a feature only when the command line or a file asks for it."""


def test_nothing_else_imports_a_feature_that_steps_leave_out():
    graph = grimp.build_graph("blackstart", "canaries", "chaos", "cluster", "loadgen", "reports", cache_dir=None)
    packages = [path.replace("/", ".") for feature in ci.FEATURES for path in feature]
    inside = set(packages).union(*map(graph.find_descendants, packages))
    importers = set().union(*map(graph.find_modules_that_directly_import, inside))
    assert importers - inside == ENTRANCES
