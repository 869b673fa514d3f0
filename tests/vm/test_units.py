"""Faults on a systemd unit over SSH, with cgroup v2, swap and netem. The controller runs outside the guest."""

import json

import pytest
from msgspec.structs import replace

from blackstart._shared.documents.variables import Variables
from blackstart.errors import FaultRefused
from blackstart.fault import Spec
from chaos.faults.registry import faults
from chaos.machines.registry import connect, release
from chaos.systems.resolve import find
from cluster.selftest import testable as revertible
from tests.helpers.blackstart import wait_until
from tests.helpers.platform import machines
from tests.vm.guest import booted

TARGETS = {
    "ssh-config": "ssh",
    "spare": [22],  # a is the jump host of b
    "nodes": {
        "a": {"ssh": "guest", "address": "203.0.113.1", "unit": "store", "data": "/run/data", "health": {"tcp": 7000}},
        "b": {"ssh": "peer", "unit": "peer", "health": {"tcp": 7000}},
    },
}
GROUP = "/sys/fs/cgroup/system.slice/store.service"
CONDITION = f"""nft --stateless list ruleset; tc qdisc; ls -A /run/data /run/blackstart* /run/systemd/system.control/*/*
    grep -vx +0 /run/faketime; grep -h /run/data /proc/mounts; ss -Hltn sport 7000 | wc -l
    cd {GROUP}; grep -hv ^max *.max cgroup.freeze
    grep 'open files' /proc/$(cat /run/service.pid)/limits"""


@pytest.fixture(scope="module")
def guest(disk):
    with booted(disk) as running:
        running.output("sh /srv/hosts.sh")
        yield running


@pytest.fixture(scope="module")
def hosts(guest):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(guest.directory))
        (path := guest.directory / "targets.yaml").write_text(json.dumps(TARGETS))
        record = find(path, Variables({})).record
        record.save()
        yield (machine := connect(record))
        release(machine)


def shell(hosts, script):
    return hosts.execute("a", ["sh", "-c", f"exec 2>/dev/null; {script}"], 60)[1].strip()


@pytest.fixture(autouse=True)
def nothing_is_left(hosts):
    wait_until(lambda: shell(hosts, "ss -Hltn sport 7000"), 60)
    before = shell(hosts, CONDITION)
    yield
    wait_until(
        lambda: shell(hosts, CONDITION) == before,
        60,
        lambda: set(shell(hosts, CONDITION).split("\n")) ^ set(before.split("\n")),
    )


def inject(hosts, kind, fault_id="f0", **options):
    spec = Spec(kind, ("a",), dict(faults()[kind].example) | options, frozenset({("a", "b"), ("b", "a")}))
    return machines.inject(hosts, kind, spec, 300, fault_id)


def confirmed(fault):
    try:
        effect = fault.verify()
    finally:
        at_end = fault.heal()
    assert {effect.state, (at_end or effect).state} == {"confirmed"}, (effect, at_end)
    return effect.detail


@pytest.mark.parametrize("kind", [it for it in (*revertible(), "bit-rot") if it != "disk-read-only"])
def test_each_fault_is_confirmed_and_reverted(hosts, kind):
    fault = inject(hosts, kind)
    if faults()[kind].builds_up:  # it needs a request to hit
        request = {"address": hosts.address("a"), "port": 7000, "talk": "GET / HTTP/1.1\r\n\r\n"}
        hosts.host_of("b").call("reach", network=None, timeout_s=10, **request)
    assert ("netem" in confirmed(fault)) == (kind in ("latency", "bandwidth", "packet-duplication"))


@pytest.mark.parametrize("kind", ["latency", "partition"])
def test_a_fault_is_not_verified_on_a_spared_port(hosts, kind, monkeypatch):
    monkeypatch.setitem(hosts._nodes, "b", replace(hosts.nodes["b"], port=0))
    confirmed(inject(hosts, kind))


def test_a_read_only_disk_is_refused_exactly_where_it_would_not_work(hosts, monkeypatch):
    try:
        confirmed(inject(hosts, "disk-read-only"))
    except FaultRefused:
        monkeypatch.setattr(faults()["disk-read-only"].kind, "missing_on", lambda host: None)
        with pytest.raises(AssertionError, match="ends with EIO"):
            confirmed(inject(hosts, "disk-read-only"))


@pytest.mark.parametrize("kind", ["power-off", "latency", "cpu-pressure"])
def test_the_host_reverts_a_fault_when_its_controller_is_gone(hosts, kind):
    assert inject(hosts, kind).verify().state == "confirmed"
    hosts.close()


def test_a_crash_is_followed_by_no_restart(hosts):
    pid = hosts.process("a").pid
    fault = inject(hosts, "crash")
    last = shell(hosts, "systemctl show --value -p ExecMainPID -p ExecMainStatus store").split()
    confirmed(fault)
    assert last == [str(pid), "9"]


def test_a_unit_may_take_its_time_to_stop(hosts):
    shell(hosts, "touch /run/stop-slowly")
    confirmed(inject(hosts, "restart"))
    assert not shell(hosts, "ls /run/stop-slowly")


def test_swap_is_no_escape_from_memory_pressure(hosts):
    hog = f"echo $$ > {GROUP}/cgroup.procs; exec dd if=/dev/zero of=/dev/null bs=99M count=1"
    fault = inject(hosts, "memory-pressure")
    code = hosts.execute("a", ["sh", "-c", hog], 120)[0]
    fault.heal()
    assert code == -9


def test_netem_delays_ipv6_but_not_what_is_spared(hosts):
    fault = inject(hosts, "latency", delay=2, jitter=0.1)
    reach = {"network": None, "address": "fd00::2", "timeout_s": 20}
    delayed, spared = (hosts.host_of("a").call("reach", port=port, **reach) for port in (7000, 22))
    confirmed(fault)
    assert delayed["result"] == spared["result"] == "connected"
    assert spared["seconds"] < 2 <= delayed["seconds"]


def test_a_second_fault_leaves_the_queue_of_the_first_alone(hosts):
    first = inject(hosts, "bandwidth")
    assert "NFQUEUE" in confirmed(inject(hosts, "latency", "f1"))
    assert "netem" in confirmed(first)
