"""A drill on hosts, whose player restarts the service over SSH."""

import shlex

import pytest

from tests.e2e.drills.players import Player, assert_passes_by_a_restart, hidden_drill
from tests.helpers.blackstart import Blackstart, wait_until
from tests.integration.hosts.conftest import START

pytestmark = [pytest.mark.root, pytest.mark.slow, pytest.mark.timeout(300)]
RESTART = f"kill -9 $(cat /run/service.pid); sleep 1; setsid --fork {shlex.join(START)} >/dev/null 2>&1"


@pytest.fixture
def blackstart(tmp_path):
    made = Blackstart(tmp_path, "hosts", cwd=tmp_path)
    yield made
    for process in made.started:
        process.terminate()
        process.wait()


@pytest.mark.parametrize("fault", ["pause", "crash"])
def test_a_restart_mitigates(lab, blackstart, tmp_path, fault):
    before = lab.condition("a")
    (tmp_path / "drill.yaml").write_text(hidden_drill(fault, "node=a"))
    player = Player(blackstart, blackstart.start("run", "drill.yaml", f"--targets={lab.targets(tmp_path)}", "--json"))
    player.await_trouble(pages=False)
    player.shell(shlex.join(["ssh", "-F", str(tmp_path / "ssh"), "a", RESTART]))
    wait_until(lambda: lab.ask("a", "time"))
    repaired = lab.shell("a", "cat /run/service.pid")
    assert_passes_by_a_restart(player, "a", tmp_path)
    assert lab.shell("a", "cat /run/service.pid") == repaired, "the undo leaves the player's process alone"
    assert lab.condition("a") == before
