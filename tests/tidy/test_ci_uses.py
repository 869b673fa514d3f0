"""Which files the steps of CI use: a change makes due what it can break, and little else."""

import re
import subprocess
import sys
from functools import cache

import grimp
import pytest

import uses
from steps import STEPS, Lane
from tests.helpers.places import ROOT

pytestmark = pytest.mark.long
OPTIONAL = [path for part in uses.PARTS if part not in (uses.DATABASE, uses.BENCHMARKS) for path in part]


@cache
def uses_by_step():
    steps = [step for lane in STEPS.values() for step in lane if step.parts is not None]
    return {step.name: uses.Uses(ROOT, step.command, step.parts) for step in steps}


def due_after_a_change_of(file):
    """Besides ``lint`` and ``test``, which use everything."""
    return {name for name, files in uses_by_step().items() if file in files}


def test_a_change_of_the_manual_makes_due_only_the_steps_that_read_it():
    assert due_after_a_change_of("README.md") == set()
    assert due_after_a_change_of("docs/reference/glossary.md") == set()
    assert due_after_a_change_of("docs/game-days/your-system.md") == {"guides", "systems", "search", "smoke"}
    assert {"audit-shop", "alerts"} <= due_after_a_change_of("docs/examples/shop/compose.yaml")


def test_a_change_of_the_product_makes_due_only_the_steps_that_use_its_part():
    assert due_after_a_change_of("canaries/dashboard/banner.py") == {
        "drills",
        "guides",
        "kubernetes",
        "models",
        "platforms",
        "simulations",
        "slow-units",
        "systems",
    }
    of_the_database = due_after_a_change_of("cluster/core/commands.py")
    assert {"playbooks-local", "contract", "releases"} <= of_the_database
    assert of_the_database.isdisjoint({"audit", "audit-shop", "systems", "journeys"})
    assert "releases" not in due_after_a_change_of("cluster/gameday/explore/play.py")


def test_a_change_of_the_tests_makes_due_the_steps_that_load_it():
    assert due_after_a_change_of("tests/e2e/test_releases.py") == {"releases"}
    assert due_after_a_change_of("tests/e2e/journeys/kinto/compose.yaml") & {"journeys", "audit"} == {"journeys"}
    assert due_after_a_change_of("tests/e2e/audit/notes_project.py") == {"audit", "audit-shop", "smoke"}
    assert "kubernetes" in due_after_a_change_of("tests/e2e/systems/redis/redis_client.py")
    assert "contract" in due_after_a_change_of("tests/contract/conftest.py")
    assert "releases" not in due_after_a_change_of("tests/helpers/report_synth.py")


@pytest.mark.parametrize("file", ["new.py", "chaos/new/module.py", "pyproject.toml", "tests/new.txt"])
def test_a_file_of_unknown_use_makes_every_step_due(file):
    without_tests = {"seeds"} if file.startswith("tests") else set()
    assert due_after_a_change_of(file) == set(uses_by_step()) - without_tests


def test_every_path_of_a_part_exists():
    assert [
        path for part in (*uses.PARTS, uses.COMMON, uses.UNUSED) for path in part if not (ROOT / path).exists()
    ] == []


def test_every_file_with_slow_tests_is_in_a_step():
    command = ["git", "grep", "-lE", r"mark\.slow|slow_except", "--", "tests/*/test_*.py", ":!tests/vm", ":!tests/tidy"]
    files = {ROOT / file for file in subprocess.check_output(command, cwd=ROOT, text=True).split()}
    assert len(files) > 50
    commands = [step.command for lane in STEPS.values() for step in lane if "pytest" in step.command]
    assert files.difference(*(uses.modules_run_by(ROOT, command) for command in commands)) == set()


def test_tests_name_the_pages_that_they_read():
    """Otherwise nobody can tell which step reads a page. The tests in this folder run after every change."""
    unnamed = re.compile(r'\bDOCS\b(?! / "[\w.-]+["/]| =)')
    for path in set((ROOT / "tests").rglob("*.py")) - set((ROOT / "tests/tidy").glob("*.py")):
        lines = [line for line in path.read_text().splitlines() if not line.startswith("from ")]
        assert not unnamed.search("\n".join(lines)), path


def test_the_tests_of_a_step_import_no_part_that_it_leaves_out():
    imports = re.compile(r"^ *(?:from|import) ([\w.]+)", re.MULTILINE)
    parts = [path for part in uses.PARTS for path in part]
    left_out = set()
    for name, files in uses_by_step().items():
        for module in files.modules:
            paths = [package.replace(".", "/") for package in imports.findall(module.read_text())]
            left_out |= {(name, path) for path in paths if uses.is_within(path, parts) and path not in files}
    assert left_out == set()


def test_only_steps_that_prepare_or_come_first_use_every_file():
    lanes = {lane for lane, steps in STEPS.items() for step in steps if step.parts is None}
    assert lanes == {Lane.SET_UP, Lane.FIRST}


CALLED_FILES = """
import inspect, sys
from chaos import cli

def note(frame, event, argument):
    code = frame.f_code
    if event == "call" and code.co_flags & inspect.CO_OPTIMIZED and not code.co_name.startswith("<"):
        files.add(code.co_filename)

files = set()
sys.setprofile(note)
assert cli.run(["run", "az-power-off", "--runtime=simulated", "--dry"]) == 0
sys.setprofile(None)
print(*files, sep="\\n")
"""


def test_planning_a_game_day_on_our_database_calls_only_files_that_its_steps_use():
    lines = subprocess.check_output([sys.executable, "-c", CALLED_FILES], cwd=ROOT, text=True).splitlines()
    called = [line.removeprefix(f"{ROOT}/") for line in lines if line.startswith(f"{ROOT}/")]
    assert "chaos/commands/run.py" in called
    assert [file for file in called if file not in uses_by_step()["playbooks-local"]] == []


ENTRANCES = {
    "blackstart.pytest_plugin",
    "canaries.client_store",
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
    "chaos.commands.repeat",
    "chaos.commands.report",
    "chaos.commands.run",
    "chaos.commands.schema",
    "chaos.commands.watching.dashboard",
    "chaos.commands.watching.edits",
    "cluster.gameday.commands.explore",
    "cluster.gameday.commands.plants",
    "cluster.gameday.commands.scenario",
    "cluster.gameday.commands.sweep",
    "cluster.gameday.plugin",
    "loadgen.plugin",
}
"""They call into a part only when the command line or a file asks for it, or else into ``uses.COMMON``."""


def test_nothing_else_imports_a_part_that_steps_leave_out():
    graph = grimp.build_graph("blackstart", "canaries", "chaos", "cluster", "loadgen", "reports", cache_dir=None)
    packages = [path.replace("/", ".") for path in OPTIONAL]
    inside = set(packages).union(*map(graph.find_descendants, packages))
    importers = set().union(*map(graph.find_modules_that_directly_import, inside))
    assert importers - inside == ENTRANCES
