"""A run's CPU weight with cgroup v2, under both of Docker's cgroup drivers."""

import json

import pytest

from tests.helpers.blackstart import wait_until
from tests.vm.guest import booted
from tests.vm.image import VENV

IMAGE = "--volume /usr:/usr:ro bare"
START = f"""
    export PYTHONPATH=$(echo {VENV}/lib/*/site-packages/blackstart/_inside)
    rm -f started; sleep 1000 2>&- | {VENV}/bin/python /srv/weighed.py spinning {IMAGE} >started 2>said &
    until [ -s started ]; do kill -0 $! || {{ cat said; exit 1; }}; sleep 1; done
    echo $!
"""
SHARE = """
    used() { cut -d' ' -f1 /proc/%d/schedstat; }
    before=$(used) began=$(date +%%s%%N); sleep 10
    echo $(( 1000 * ($(used) - before) / ($(date +%%s%%N) - began) ))
"""


@pytest.fixture(scope="module")
def guest(disk):
    with booted(disk) as running:
        running.output("tar -C / -c bin lib lib64 | docker import - bare")
        yield running


@pytest.fixture(scope="module", params=["systemd", "cgroupfs"])
def driver(request, guest):
    settings = json.dumps({"exec-opts": [f"native.cgroupdriver={request.param}"]})
    guest.output(f"echo '{settings}' >/etc/docker/daemon.json; systemctl restart docker")
    assert guest.output("docker info --format '{{.CgroupDriver}}'").strip() == request.param
    yield
    guest.output("rm /etc/docker/daemon.json; systemctl restart docker")


@pytest.fixture
def controller(guest, driver, user):
    """Its process id. What a failed test has left of it would starve the later tests, or remove their spinner."""
    pid = int(guest.output(START, user))
    yield pid
    guest.run(f"kill -9 {pid}; docker rm --force neighbour spinning")


def share_of(guest, pid):
    """Of the guest's one processor."""
    return int(guest.output(SHARE % pid)) / 1000


@pytest.mark.parametrize("user", ["root", "player"])
def test_a_neighbour_keeps_a_tenth_and_gets_its_half_back_when_the_controller_is_killed(guest, user, controller):
    assert "taking 8 times" in guest.output("cat said", user)
    assert "load" in guest.output(f"cat /proc/{controller}/cgroup")
    guest.output(f"docker run --detach --name neighbour {IMAGE} sh -c 'while :; do :; done'")
    neighbour = int(guest.output("docker inspect --format '{{.State.Pid}}' neighbour"))
    assert 0.09 <= share_of(guest, neighbour) <= 0.13
    guest.output(f"kill -9 {controller}")
    wait_until(lambda: share_of(guest, neighbour) > 0.35, 600)
    guest.output("docker rm --force neighbour spinning")
    wait_until(lambda: "blackstart_" not in guest.output("ls /sys/fs/cgroup; systemctl list-units --no-legend"), 300)


def test_a_command_stays_within_the_limit_of_its_caller(guest):
    limited = "systemd-run --quiet --scope --property=CPUQuota=90% blackstart doctor --json"
    found = {one["what"]: one for one in json.loads(guest.run(limited).stdout)["findings"]}["CPU weight"]
    assert (found["good"], "cpu.max" in found["found"]) == (False, True)
