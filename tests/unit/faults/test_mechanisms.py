"""What can be seen of the mechanisms without a victim: arithmetic, guards, and machines other than the test's."""

from __future__ import annotations

import errno
import os
import random
import subprocess
import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from blackstart.errors import FaultRefused
from blackstart.fault import Spec
from chaos.faults.registry import faults
from chaos.machines.agent.host import DirectHost
from chaos.machines.agent.hostops import OPS, OpFailed, start_time
from chaos.machines.agent.targetops import disks, inside, limits, programs, services
from chaos.machines.agent.targetops.queue import ShapedLink
from chaos.machines.linux import Victim, carry_out
from cluster.sim.network import SimEndpoint
from cluster.sim.simulation import Simulation
from tests.helpers.platform.simulator import simulate

ME = [os.getpid(), start_time(os.getpid())]


def test_jitter_keeps_the_order():
    link = ShapedLink(0.05, 0.02, 0, random.Random(1))
    left = [link.departure(ms / 1000, 100) for ms in range(500)]
    assert left == sorted(left)
    delays = [at - ms / 1000 for ms, at in enumerate(left)]
    assert 0.05 <= min(delays) < max(delays) <= 0.07


def test_a_narrow_link_spaces_packets_and_drops_what_it_cannot_hold():
    link = ShapedLink(0, 0, 4000, random.Random(1))
    assert [link.departure(0, 1000) for _ in range(4)] == [0.25, 0.5, 0.75, None]


@pytest.mark.parametrize(
    ("kind", "options", "sender", "arrivals"),
    [
        ("latency", {"delay": 2}, "a", [2]),
        ("bandwidth", {"mbit": 0.08}, "a", [3]),
        ("packet-loss", {"percent": 100}, "b", []),
        ("packet-duplication", {"percent": 100}, "a", [0, 0]),
        ("dependency-cut", {"name": "b"}, "a", []),
    ],
)
def test_simulated_peers_feel_it_until_it_is_healed(kind, options, sender, arrivals):
    sim, receiver = Simulation(1), "b" if sender == "a" else "a"
    sim.add_node("a", lambda world: world.sleep(1e6))

    def send():
        begun, seconds = sim.now, []
        sim.network.attach(SimEndpoint(receiver, None, lambda *_: seconds.append(round(sim.now - begun))))
        sim.network.send(sender, receiver, bytes(30_000))
        sim.run_for(5)
        return seconds

    fault = simulate(sim, kind, Spec(kind, ("a",), options, frozenset({("a", "b")})))
    assert (fault.verify().state, send()) == ("confirmed", arrivals)
    fault.heal()
    assert send() == [0]
    sim.close()


def test_the_machines_network_is_nobodys_own():
    with pytest.raises(OpFailed, match="no network of its own"):
        inside.in_network(ME, lambda: None)


@pytest.mark.parametrize(
    ("root", "why"), [("/volumes/db", "not a file system of its own"), ("/", "file system of /var")]
)
def test_the_machines_disk_is_nobodys_own(monkeypatch, root, why):
    there = [{"number": "8:1", "root": "/", "path": "/var"}, {"number": "8:1", "root": root, "path": "/data"}]
    monkeypatch.setattr(disks, "mounts", lambda pid: there)
    with pytest.raises(OpFailed, match=why):
        disks.own_disk(ME, "/data")


def test_a_pidfile_that_is_older_than_its_process_names_nobody(tmp_path):
    (file := tmp_path / "pid").write_text(f"{ME[0]}\n")
    assert services.service_process({"pidfile": str(file)}) == ME
    os.utime(file, (0, 0))
    assert services.service_process({"pidfile": str(file)}) is None


def test_a_unit_is_started_once(monkeypatch):
    asked = []

    def systemctl(argv):
        asked.append(argv[1])
        return f"{ME[0] if 'start' in asked else 0}\n"

    monkeypatch.setattr(services, "command", systemctl)
    monkeypatch.setattr("chaos.machines.agent.targetops.units.command", systemctl)
    for _ in range(2):
        services.revive({"unit": "db"})
    assert [verb for verb in asked if verb != "show"] == ["reset-failed", "start"]


@pytest.mark.parametrize(
    ("name", "file", "before", "during"),
    [
        ("cpu-pressure", "cpu.max", "50000 100000", "10000 100000"),
        ("memory-pressure", "memory.max", "max", str(17 << 20)),
        ("memory-pressure", "memory.max", "2000000", "2000000"),
        ("memory-pressure", "memory.swap.max", "max", "0"),
        ("slow-disk", "io.max", "7:1 wiops=900", "7:1 wiops=20"),
    ],
)
def test_with_cgroup_v2_the_limit_from_before_comes_back(tmp_path, monkeypatch, name, file, before, during):
    monkeypatch.setattr(limits, "groups_of", lambda pid: {"": "/unit"})
    monkeypatch.setitem(OPS, "own_disk", lambda **_: {"number": "7:1", "partition": False})
    (tmp_path / "memory.current").write_text(str(1 << 20))
    (tmp_path / "memory.max").write_text("max")
    (tmp_path / file).write_text(before)
    kind = faults()[name].kind({})
    victim = Victim(host=DirectHost(), name="a", tag="t", process=ME, network=ME, cgroup=str(tmp_path))
    undo = kind.undo(victim)
    kind.inject(victim)
    assert (tmp_path / file).read_text() == during
    carry_out(victim.host, undo)
    assert (tmp_path / file).read_text() == before


@pytest.mark.parametrize(
    ("reader", "why"),
    [({"go": True}, "db is a Go program"), ({"library": ""}, "LD_PRELOAD="), ({}, "does not read a file")],
)
def test_a_clock_that_would_not_listen_is_refused(reader, why):
    host = SimpleNamespace(call=lambda *_, **__: [{"name": "db", "go": False, "library": "/lib", "env": {}} | reader])
    with pytest.raises(FaultRefused, match=why):
        faults()["clock-skew"].kind({}).undo(Victim(host=host, name="a", tag="t", process=ME, network=ME))


def test_a_renewal_does_not_kill_a_program_that_is_still_starting():
    tag = f"starting_{os.getpid()}"
    with subprocess.Popen([sys.executable, "-I", "-S", "-c", programs.BOOTSTRAP, tag], stdin=subprocess.PIPE) as it:
        assert inside.wait_until(lambda: bool(programs.running(tag)), 30)
        programs.renew_program(tag, 1.0)
        it.communicate(programs.first_line("alive", process=ME))
    assert it.returncode == 0


def test_a_control_group_may_vanish_while_it_is_thawed(tmp_path, monkeypatch):
    monkeypatch.setattr("pathlib.Path.write_text", Mock(side_effect=[OSError(errno.ENODEV, ""), PermissionError()]))
    OPS["thaw"]([str(tmp_path)])
    with pytest.raises(PermissionError):
        OPS["thaw"]([str(tmp_path)])
