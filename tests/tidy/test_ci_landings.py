"""Which of the project's own steps a landing plays, in virtual time."""

import itertools
import random
from types import SimpleNamespace

import pytest

import runner
from history import RECENT_COMMITS, History, git, imports_in
from reliance import Reliance
from steps import ALWAYS, STEPS, Lane, Step
from tests.helpers.places import ROOT

ALL = [step for steps in STEPS.values() for step in steps]
RELIANCE = Reliance(ALL, imports_in(ROOT))
FEATURES = {
    "chaos/audit/rehearsals/upgrade.py": "rehearsals",
    "chaos/audit/auditing/surge.py": "overload",
    "chaos/audit/controls/planting.py": "controls",
    "chaos/engine/drill/incident.py": "drills",
    "chaos/kubernetes/pods.py": "pods",
    "chaos/machines/ssh/machine.py": "hosts",
    "chaos/search/shrinker.py": "search",
    "cluster/core/paxos/group.py": "simulations",
    "cluster/gameday/releases/deployer.py": "releases",
    "loadgen/journey/client.py": "journeys",
}
OF_SHARED_CODE = "blackstart/claims.py"


@pytest.fixture
def land(monkeypatch, tmp_path):
    """Plays a landing after commits that each change one file, the oldest first. Returns the steps that passed."""
    clock = SimpleNamespace(now=0.0, slowness=1.0)
    (tmp_path / "log").touch()

    def sleep(seconds):
        clock.now += seconds

    class VirtualJob:
        """In the background it makes no progress beside other steps, which is the worst case."""

        log, has_passed, stopped_because, waited_s = tmp_path / "log", True, "", 0.0

        def __init__(self, step, root, **_):
            self.step, self.began = step, clock.now

        seconds = property(lambda job: clock.now - job.began)
        minutes_of_work = property(lambda job: (job.seconds - job.waited_s) / 60)

        def has_ended(self):
            return self.minutes_of_work >= clock.slowness * self.step.minutes

        def deferred_tests(self):
            return []

    monkeypatch.setattr(runner, "time", SimpleNamespace(monotonic=lambda: clock.now, sleep=sleep))
    monkeypatch.setattr(runner, "Job", VirtualJob)
    monkeypatch.setattr(runner, "POLL_S", 6)

    def land(files, head="", lanes=STEPS, slowness=1.0):
        clock.slowness = slowness
        reliance = RELIANCE if lanes is STEPS else Reliance([step for steps in lanes.values() for step in steps], [])
        run = runner.Run(lanes, tmp_path, History(head, [[file] for file in reversed(files)], reliance))
        assert run.run()
        assert run.minutes <= runner.BUDGET_MINUTES
        run.print_table()
        return {name for name, result in run.results.items() if result.word == runner.PASSED}

    return land


def hashes(count):
    draw = random.Random(count)
    return [draw.randbytes(20).hex() for _ in range(count)]


@pytest.mark.long
@pytest.mark.parametrize("file", FEATURES)
def test_an_edit_plays_its_step_also_after_30_commits_to_any_two_other_features(land, file):
    pairs = list(itertools.combinations(set(FEATURES) - {file}, 2))
    for head, others in zip(hashes(len(pairs)), sorted(map(sorted, pairs)), strict=True):
        assert {"lint", "test", FEATURES[file]} <= land([OF_SHARED_CODE, file], head)
        assert {FEATURES[it] for it in (file, *others)} <= land([OF_SHARED_CODE, file, *others * 15], head)


@pytest.mark.long
def test_every_step_fits_when_its_subject_was_the_last_to_change(land):
    for path, names in RELIANCE.subjects.items():
        if not path.startswith("tests/"):
            assert set(names) <= land([*FEATURES, path]), path


@pytest.mark.parametrize(
    ("file", "steps"),
    [
        ("reports/judges/harm/baseline.py", {"audit", "rehearsals", "search"}),
        ("canaries/alarms/traffic.py", {"customers", "places", "monitor"}),
        ("canaries/history/series.py", {"monitor"}),
        ("loadgen/loop.py", {"systems"}),
        ("blackstart/_shared/web/client.py", {"kinds", "customers", "alerts"}),
    ],
)
def test_an_edit_of_shared_code_plays_each_way_in_and_the_steps_that_rely_on_it(land, file, steps):
    assert steps | {"installed", "smoke"} <= land([*FEATURES, file])


def test_an_edit_of_the_engine_plays_a_zone_of_containers(land):
    assert "installed-docker" in land([*FEATURES, "chaos/engine/game.py"])


def test_the_most_direct_step_comes_first_and_then_the_shortest():
    minutes = {"named": 9, "fleet": 5, "short": 1, "driver": 0.5, "far": 0.1, "unrelated": 0.1}
    steps = [Step(name, minutes[name], "", f"loadgen/{name}.py") for name in minutes]
    steps[0] = steps[0]._replace(subject="reports/judges/harm")
    imports = [
        "loadgen/fleet.py:from reports.judges.harm.baseline import Baselines",
        "loadgen/short.py:    from reports.judges import judge, harm  # late",
        "loadgen/driver.py:import loadgen.fleet",
        "loadgen/far.py:from loadgen.driver import (",
    ]
    history = History("", [["reports/judges/harm/baseline.py"]], Reliance(steps, imports))
    assert [step.name for step in sorted(steps, key=history.turn)][:4] == ["named", "short", "fleet", "driver"]
    assert set(minutes) - set(history.last_changes) == {"far", "unrelated"}


def test_the_steps_that_nothing_calls_for_rotate(land):
    landings = [land([*FEATURES, *["README.md"] * RECENT_COMMITS], head) for head in hashes(40)]
    assert set.union(*landings) == {step.name for step in ALL}


def test_a_machine_that_is_twice_as_slow_plays_less_and_keeps_the_budget(land):
    for head, (file, name) in zip(hashes(10), FEATURES.items(), strict=True):
        played = land([file], head, slowness=2)
        assert name in played
        assert len(played) < len(land([file], head))


def test_the_table_names_what_changed_lately_and_did_not_fit(land, capsys):
    lanes = {Lane.ALONE: [Step(name, 40, "", name) for name in ("older", "newer", "unchanged")]}
    assert land(["older", "newer"], lanes=lanes) == {"newer"}
    assert capsys.readouterr().out.splitlines()[-1] == "=== changed lately, but not run: .ci/run older"


@pytest.mark.parametrize("lanes", [(Lane.ALONE, Lane.CLUSTERS), (Lane.PROJECTS, Lane.BACKGROUND)], ids=str)
def test_no_step_takes_the_time_of_a_more_urgent_one_in_another_lane(land, lanes):
    steps = {lane: [Step(lane.name, 40, "", lane.name)] for lane in lanes}
    for older, newer in itertools.permutations(lanes):
        assert land([older.name, newer.name], lanes=steps) == {newer.name}


def test_no_time_is_kept_for_a_step_that_cannot_fit(land):
    lanes = {Lane.ALONE: [Step("long", 71, "", "long")], Lane.CLUSTERS: [Step("short", 60, "")]}
    assert land(["long"], lanes=lanes) == {"short"}


def test_every_source_file_is_shared_or_the_subject_of_a_step():
    files = git(ROOT, "ls-files", "--cached", "--others", "--exclude-standard", ":!tests", ":!docs", ":!*.md")
    assert len(files) > 1000
    assert [file for file in files if not RELIANCE.subject_of(file)] == [], "name them in .ci/steps.py"
    # A whole package as a subject would take every new file, and this test could not fail.
    for package in ("blackstart", "canaries", "chaos", "cluster", "loadgen", "reports"):
        assert RELIANCE.subject_of(f"{package}/new.py") == ""


def test_every_path_of_a_subject_exists():
    assert [path for path in RELIANCE.subjects if not (ROOT / path).exists()] == []


def test_every_file_with_slow_tests_is_in_a_step():
    files = git(ROOT, "grep", "-lE", r"mark\.slow|slow_except", "--", "tests/*/test_*.py", ":!tests/vm", ":!tests/tidy")
    assert len(files) > 50
    commands = Reliance([step._replace(subject="") for step in ALL], [])
    assert [file for file in files if not commands.subject_of(file)] == []


def test_every_landing_runs_the_readmes_test_command():
    assert {"make lint", "make test"} <= {step.command for lane in ALWAYS for step in STEPS[lane]}
