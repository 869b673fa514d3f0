"""The self-test: a controller injects each fault and is killed; the fault must then be fully reverted.

Several storage nodes each get a different fault at the same time, and only the reaper reverts them. The targets and the
host are compared with their earlier state while the cluster still runs, because teardown would hide most leftovers.
"""

from __future__ import annotations

import json
import re
import secrets
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from blackstart.change import Lease
from blackstart.errors import PlatformError
from chaos.faults.per_node import PerNode
from chaos.faults.registry import faults as all_faults
from chaos.machines.cluster import ClusterMachine
from chaos.machines.database import Database
from chaos.machines.linux import for_each
from chaos.machines.registry import machine_of
from chaos.nemesis import reaper
from chaos.nemesis.healing import heal_all
from chaos.nemesis.journal import Journal
from chaos.nemesis.leftovers import OwnerMarks, Snapshot, collect, difference
from chaos.nemesis.lockout import refuse_if_locked
from cluster.runtime.base import Cluster, RemoteRuntime, Runtime
from cluster.runtime.victimops.inside import wait_until
from cluster.topology import parse

TOPOLOGY = """
name: selftest
zones: {a: {a1: {storage: 6}}, b: {b1: {storage: 1}}}
disks: {storage: 128M, autoadmin: 128M}
"""
WITNESS = "storage-b1"
"""The peer of all targets; it gets no fault."""
REAPED_WITHIN_S = 45.0
REMOTE_START_S = 20.0
HOST = "host"
INSTANCE = re.compile(r"[0-9a-f_-]{36,}")
"""The id of a container or pod, which a restart may replace."""
DOCKER_DNS = "127.0.0.11"
"""The engine's rules for it have other ports after each start."""


class SelftestOutcome(NamedTuple):
    """The self-test's result for one fault or for the host: ``passed``, ``failed``, or ``unavailable`` here."""

    kind: str
    result: str
    detail: str


def testable() -> list[str]:
    """The names of the faults that the self-test covers: all but permanent ones and requests to the database."""
    return [
        name
        for name, fault in sorted(all_faults().items(), key=lambda it: not issubclass(it[1], PerNode))
        if not fault.permanent and Database not in fault.requires and not fault.missing(ClusterMachine)
    ]


def selftest(runtime: Runtime, wanted: Sequence[str], progress: Callable[[str], object]) -> Iterator[SelftestOutcome]:
    """Test faults on a temporary cluster; yield each one's outcome, and finally whether the host was left unchanged."""
    refuse_if_locked()
    marks = OwnerMarks(f"bs{secrets.token_hex(3)}")

    def look() -> Snapshot:
        remote = {runtime.kind: runtime.resources(marks.cluster)} if isinstance(runtime, RemoteRuntime) else {}
        return collect(marks)[0] | remote

    before = look()
    progress(f"starting cluster {marks.cluster} on {runtime.kind}")
    cluster = runtime.up(parse(TOPOLOGY), cluster_id=marks.cluster)
    watching = None
    try:
        watching = reaper.start(cluster.id, cluster.state_dir)
        victims = [name for name in cluster.nodes if name != WITNESS]
        for first in range(0, len(wanted), len(victims)):
            yield from play_round(cluster, dict(zip(victims, wanted[first:], strict=False)))
    finally:
        heal_all(machine_of(cluster), Journal(cluster.state_dir))
        if watching is not None:
            watching.terminate()
            watching.wait()
        cluster.down()
    changes = difference(before, look())
    yield SelftestOutcome(
        HOST, "failed" if changes else "passed", "; ".join(changes) or f"as before: {', '.join(before)}"
    )


def play_round(cluster: Cluster, faults: Mapping[str, str]) -> Iterator[SelftestOutcome]:
    """Test one fault per node. ``faults`` maps node to fault."""
    before, made_before = for_each(faults, lambda name: condition(cluster, name)), made_by_faults(cluster)
    argv = [sys.executable, "-P", "-m", "chaos.nemesis.selftest", cluster.id, json.dumps(faults)]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as controller:
        assert controller.stdout is not None
        try:
            told = controller.stdout.readline()
        finally:
            controller.kill()
    if not told:
        raise PlatformError(f"the controller ended before {', '.join(faults.values())} were injected")
    journal = Journal(cluster.state_dir)
    wait_until(
        lambda: not journal.entries(), REAPED_WITHIN_S + len(faults) * REMOTE_START_S * bool(cluster.state.remote)
    )
    stuck = {entry.kind for entry in journal.entries()}
    after = for_each(faults, lambda name: condition(cluster, name))
    for name, (state, detail) in json.loads(told).items():
        wrong = difference(before[name], after[name]) + ["the reaper did not revert it"] * (faults[name] in stuck)
        if wrong or state not in ("confirmed", "unavailable"):
            yield SelftestOutcome(faults[name], "failed", "; ".join(wrong) or f"{state}: {detail}")
        else:
            yield SelftestOutcome(
                faults[name], "passed" if state == "confirmed" else state, detail.removeprefix(f"{name}: ")
            )
    if left := difference(made_before, made_by_faults(cluster)):
        yield SelftestOutcome(HOST, "failed", f"after {', '.join(faults.values())}: {'; '.join(left)}")


def made_by_faults(cluster: Cluster) -> Snapshot:
    """Rules, control groups and processes on the host that are named after one of the cluster's faults."""
    found, _ = collect(
        OwnerMarks(cluster.id), run=lambda argv: str(cluster.host_of(min(cluster.nodes)).call("run", argv=argv))
    )
    return {sort: [line for line in lines if f"{cluster.id}_" in line] for sort, lines in found.items()}


def condition(cluster: Cluster, name: str) -> Snapshot:
    """Take a snapshot of the node state that a fault can change and a restart does not, to detect leftovers."""
    node, call = cluster.nodes[name], cluster.host_of(name).call
    if (running := node.process()) is None:
        return {"process": []}
    victim = machine_of(cluster).victim(Lease("selftest", 0.0), name, (), everybody=True)
    process, files = victim.process, ("cpu.max", "memory.max", "io.max")
    folder, _, clock = victim.clock_file.rpartition("/")
    was_set = call("read_setting", path=folder, name=clock)
    offset = call("node_offset", process=process, file=victim.clock_file) if was_set else (0, 0)
    limits = {file: call("read_setting", path=victim.cgroup, name=file) for file in files}
    rules = call("run_in", network=process, argv=["nft", "--stateless", "list", "ruleset"]).splitlines()
    links = json.loads(call("run_in", network=process, argv=["ip", "-j", "link"]))
    return {
        "links": [f"{link['ifname']} {link['mtu']} {link['qdisc']}" for link in links],
        "process": ["frozen" if call("is_frozen", cgroup=node.cgroup()) else "running"],
        "rules": [line.strip() for line in rules if DOCKER_DNS not in line],
        "cgroups": INSTANCE.sub("ID", call("run", argv=["cat", f"/proc/{running.pid}/cgroup"])).splitlines(),
        "limits": [f"{file} {it}" for file, text in limits.items() for it in text.splitlines() if it[:3] != "max"],
        "open files": [str(one["limit"]) for one in call("descriptors", process=process)],
        "disk": [call("try_disk", process=process, path=node.data) or "works"],
        "files": [file for file in call("list_files", directory=node.data_mount()) if "/" not in file],
        "clock": ["right" if offset and offset[0] <= 0 <= offset[1] else "wrong"],
    }
