"""Zones on three engines of the test's own: one reached by a context, one by SSH, one by TLS."""

from __future__ import annotations

import json
import os
import signal
import subprocess
from pathlib import Path

import msgspec
import pytest

from chaos.machines import registry
from chaos.machines.agent.processes import Process
from cluster.runtime.swarm import link
from reports.rundir.clock import Offset
from tests.helpers.blackstart import Blackstart, wait_until
from tests.helpers.platform.machines import PORTABLE, keeps_the_contract
from tests.helpers.servers.engines import Machine, share_images

pytestmark = [pytest.mark.slow, pytest.mark.root, pytest.mark.timeout(900)]
DAY = str(Path(__file__).with_name("day.yaml"))


@pytest.mark.parametrize("blackstart", ["local"], indirect=True)  # which asks for no engine of the machine's
def test_zones_on_three_engines(machines: list[Machine], blackstart: Blackstart, monkeypatch) -> None:
    """One story, because images and a deployment are most of its time."""
    make_overlay_as_told(blackstart, machines)
    share_images(*machines)
    before = mounts(machines)
    play(blackstart)
    (cluster,) = blackstart.clusters()
    for az, machine in zip("abc", machines, strict=True):
        assert set(machine.docker("ps", "--all", "--format", '{{.Label "blackstart.az"}}').split()) == {az}
    directory = blackstart.home / "state" / "blackstart" / "clusters" / cluster
    linking = Process(*json.loads((directory / link.PROCESS).read_bytes()))
    monkeypatch.setenv("XDG_STATE_HOME", str(blackstart.home / "state"))
    for kind in PORTABLE:
        keeps_the_contract(registry.attach(cluster), kind, "storage-c1", "storage-a1")
    stop_lifts(blackstart, machines[2], cluster)
    engine_lifts_alone(blackstart, machines[2], cluster, linking)
    disks = loop_devices(machines)
    assert len(disks) == 7
    succeed(blackstart, "cluster", "down", cluster)
    assert [it.docker("ps", "-aq") + it.docker("volume", "ls", "-q") for it in machines] == [""] * 3
    assert (blackstart.clusters(), linking.alive()) == ([], False)
    wait_until(lambda: not disks & loop_devices(machines), 30)
    wait_until(lambda: mounts(machines) <= before, 30, lambda: str(mounts(machines) - before))


def mounts(machines: list[Machine]) -> set[str]:
    """Network namespaces are among them, and so the overlay's bridge with any rule on it."""
    return {line for it in machines for line in Path(f"/proc/{it.pid}/mountinfo").read_text().splitlines()}


def succeed(blackstart: Blackstart, *argv: str) -> dict:
    code, told = blackstart.call(*argv, "--json", timeout_s=600)
    assert code == 0, (told, blackstart.said())
    return told


def loop_devices(machines: list[Machine]) -> set[str]:
    """Those whose files are in the engines' own file systems."""
    own = {os.stat(f"/proc/{it.pid}/root/run/data").st_dev for it in machines}
    rows = subprocess.check_output(["losetup", "-nlO", "NAME,BACK-MAJ:MIN"], text=True).replace(":", " ").splitlines()
    return {row[0] for row in map(str.split, rows) if len(row) == 3 and os.makedev(*map(int, row[1:])) in own}


def make_overlay_as_told(blackstart: Blackstart, machines: list[Machine]) -> None:
    assert blackstart.call("run", DAY)[0] == 2, blackstart.said()
    assert {it.docker("info", "--format", "{{.Swarm.LocalNodeState}} {{.Images}}") for it in machines} == {"inactive 0"}
    commands = "\n".join(line for line in blackstart.said().splitlines() if line.startswith("  docker --"))
    subprocess.run(["sh", "-ec", commands.replace("ADDRESS", machines[0].address)], check=True)


def play(blackstart: Blackstart) -> None:
    runs = blackstart.home / "runs"
    assert succeed(blackstart, "run", DAY, "--keep", "--no-human", "--out", str(runs))["verdict"] == "passed"
    assert "what was not synced is gone on all 2 disks" in blackstart.said()
    assert "zone c is cut off: confirmed" in blackstart.said()
    workers = sorted(runs.glob("2*/history/load-*.log"))
    assert [round(offset_in(it).ahead_ns / 1e9) for it in workers] == [1000, 1000, 2000, 2000, 3000, 3000]


def offset_in(history: Path) -> Offset:
    """It is the first frame, behind the file's mark and its own length and checksum."""
    data = history.read_bytes()
    return Offset(*msgspec.msgpack.decode(data[12 : 12 + int.from_bytes(data[4:8], "little")])[1])


def inject(blackstart: Blackstart, cluster: str, kind: str, lasting: str) -> None:
    where = ("--cluster", cluster, "--force", "--select", "node=storage-c1", "--unsafe")
    assert succeed(blackstart, "fault", "inject", kind, "--for", lasting, *where)["state"] == "confirmed"


def stop_lifts(blackstart: Blackstart, machine: Machine, cluster: str) -> None:
    running = ("inspect", "--format", "{{.State.Running}}", f"{cluster}-storage-c1")
    inject(blackstart, cluster, "power-off", "10m")
    wait_until(lambda: machine.docker(*running) == "false", 30)
    assert [(it["kind"], it["error"]) for it in succeed(blackstart, "stop")["faults"]] == [("power-off", None)]
    assert all(node["uptime_s"] > 0 for node in succeed(blackstart, "cluster", "status", cluster)["nodes"])
    succeed(blackstart, "stop", "--unlock")


def engine_lifts_alone(blackstart: Blackstart, machine: Machine, cluster: str, linking: Process) -> None:
    """While the link stands still, the reaper on this machine can do nothing."""
    started = ("inspect", "--format", "{{.State.StartedAt}}", f"{cluster}-storage-c1")
    before = machine.docker(*started)
    inject(blackstart, cluster, "disk-read-only", "8s")
    os.kill(linking.pid, signal.SIGSTOP)
    try:
        wait_until(lambda: machine.docker(*started) != before, 90)
        assert succeed(blackstart, "fault", "list", "--cluster", cluster)["active"]
    finally:
        os.kill(linking.pid, signal.SIGCONT)
    wait_until(lambda: blackstart.call("cluster", "status", cluster, "--json")[0] == 0, 60, blackstart.said)
