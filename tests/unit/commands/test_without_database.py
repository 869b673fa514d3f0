"""The platform with ``cluster/`` taken away. tests/e2e/systems and tests/e2e/audit play game days, audits and
``isolation`` in such an installation."""

import json
import subprocess
import sys

import pytest

from chaos.commands.registry import BUILT_IN
from tests.helpers.blackstart import Blackstart
from tests.helpers.programs import needs

pytestmark = pytest.mark.long
STALE_READ = [("write", 1, 1), ("write", 2, 2), ("read", None, 1)]


@pytest.fixture
def blackstart(without_database, tmp_path):
    return Blackstart(tmp_path, "docker", cwd=tmp_path, installation=without_database)


def write_history(path):
    events = []
    for f, argument, result in STALE_READ:
        events.append({"process": 0, "type": "invoke", "f": f, "value": argument})
        events.append({"process": 0, "type": "ok", "f": f, "value": result})
    path.write_text(json.dumps(events))


def test_the_database_is_gone_and_every_command_of_the_platform_loads(without_database, tmp_path):
    modules = ", ".join(command.module for command in BUILT_IN.values())
    program = f"import importlib.util, {modules}; assert importlib.util.find_spec('cluster') is None"
    subprocess.run([without_database.python, "-E", "-c", program], cwd=tmp_path, check=True)


def test_help_lists_only_what_is_there(blackstart):
    listed, _ = blackstart.start("--help").communicate()
    assert ("audit" in listed, "cluster " in listed) == (True, False)


def test_check_finds_a_stale_read(blackstart, tmp_path):
    write_history(tmp_path / "history.json")
    code, result = blackstart.call("check", "history.json", "--model", "linearizable", "--json")
    assert (code, "no-order" in json.dumps(result)) == (1, True), blackstart.said()


@needs("docker-compose")
def test_a_dry_run_of_an_audit_names_the_pattern_that_selects_nothing(blackstart, tmp_path):
    (tmp_path / "compose.yaml").write_text("services: {web: {image: shop}}")
    code, plan = blackstart.call("audit", "--dry-run", "--only=alerts,crash", "--json")
    assert (code, [experiment["name"] for experiment in plan["experiments"]]) == (0, ["crash:web"])
    assert "--only alerts matches no experiment" in blackstart.said()
    assert "--only crash" not in blackstart.said()


def test_a_playbook_for_the_database_is_refused_with_the_way_out(blackstart):
    assert blackstart.call("plan", "az-power-off")[0] == 2
    assert "--targets" in blackstart.said()


@pytest.mark.parametrize(
    ("arguments", "unused"),
    [
        (["--help"], {"pydantic", "docker", "reports", "loadgen", "canaries", "cluster.node"}),
        (["check", "history.json", "--model", "linearizable"], {"docker", "chaos.playbook", "cluster.node"}),
        (["plan", "az-power-off"], {"docker", "paramiko", "locust", "chaos.audit", "cluster.explore"}),
    ],
    ids=["help", "check", "plan"],
)
def test_a_command_does_not_load_what_it_does_not_use(tmp_path, arguments, unused):
    write_history(tmp_path / "history.json")
    program = "import atexit, sys, blackstart.__main__ as m; atexit.register(lambda: print(*sys.modules)); m.main()"
    done = subprocess.run([sys.executable, "-c", program, *arguments], cwd=tmp_path, capture_output=True, text=True)
    loaded = set(done.stdout.splitlines()[-1].split())
    assert (done.returncode in (0, 1), "chaos.cli" in loaded, loaded & unused) == (True, True, set()), done.stderr
