"""The installed command on Docker, as root and as a member of its group, each after a boot of its own.

The target is a small store: under emulation our database's images take a quarter of an hour to build.
"""

import json

import pytest

from cluster.selftest import testable as revertible
from tests.helpers.blackstart import wait_until
from tests.vm.guest import booted
from tests.vm.image import VENV

PLAY = "blackstart run /srv/day.yaml --targets /srv/targets.yaml --json"
STATE = "docker inspect --format '{{.State.Status}} {{.HostConfig.RestartPolicy.Name}}' store-a"


def state(guest):
    return guest.output(STATE).split()


@pytest.fixture(scope="class")
def guest(disk):
    with booted(disk) as running:
        running.output("sh /srv/containers.sh")
        yield running


class EveryUser:
    def test_the_first_game_day_passes(self, guest):
        verdict = json.loads(guest.output(PLAY, self.user))
        assert [it["effect"] for it in verdict["faults"]] == ["confirmed"]
        assert {it["name"] for it in verdict["checks"] if it["result"] == "ok"} >= {"durability", "leftovers"}

    def test_doctor_powers_a_node_off(self, guest):
        found = {
            it["what"]: it["found"]
            for it in json.loads(guest.output("blackstart doctor --json", self.user))["findings"]
        }
        assert found["a runtime"] == ("docker, local" if self.user == "root" else "docker"), found


class TestRoot(EveryUser):
    user = "root"

    def test_the_reaper_takes_over_from_a_killed_controller(self, guest):
        wait = "until grep -qs 'cut: confirmed' log; do kill -0 $! || exit; sleep 2; done"
        script = f"rm -f log; {PLAY} --set OFF=10m >log 2>&1 & {wait}; {STATE}; kill -9 $!"
        assert guest.output(script).split() == ["exited", "no"]
        wait_until(lambda: state(guest) == ["running", "on-failure"], 300)


class TestDockerGroup(EveryUser):
    user = "player"

    def test_each_fault_is_confirmed_and_reverted(self, guest):
        kinds = [*revertible(), "bit-rot"]
        lines = guest.output(f"{VENV}/bin/python /srv/each_fault.py {' '.join(kinds)}", self.user).splitlines()
        effects = dict(map(json.loads, lines))
        assert list(effects) == kinds
        assert "netem" in effects["latency"][0][1]
        unconfirmed = [(kind, *it) for kind in kinds for it in effects[kind] if it[0] != "confirmed"]
        assert [it for it in unconfirmed if "instead of turning read-only" not in it[2]] == []
        plan = guest.run("blackstart plan bad-disks --runtime docker", self.user)
        assert (plan.returncode, "read-only" in plan.stderr) == ((2, True) if unconfirmed else (0, False)), plan.stderr
        assert len(guest.output("docker ps --all --quiet").split()) == 2

    def test_root_stops_everyones_faults(self, guest):
        guest.output("blackstart fault inject crash --select node=a --for 10m --targets /srv/targets.yaml", self.user)
        (fault,) = json.loads(guest.output("blackstart stop --everyone --json"))["faults"]
        assert (fault["user"], fault["error"], state(guest)) == ("player", None, ["running", "on-failure"])
