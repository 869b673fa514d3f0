"""The self-test: a controller injects each fault and is killed; the fault must then be fully reverted.

Several storage nodes each get a different fault at the same time, and only the reaper reverts them. The targets and the
host are compared with their earlier state while the cluster still runs, because teardown would hide most leftovers.
A round in which a machine reboots proves nothing about its faults, so it is played again.
"""

from __future__ import annotations

import json
import re
import secrets
import subprocess
import sys
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from blackstart.change import Lease
from blackstart.errors import PlatformError
from chaos.faults.per_node import PerNode
from chaos.faults.registry import faults as all_faults
from chaos.machines.linux import for_each
from chaos.nemesis import reaper
from chaos.nemesis.healing import heal_all, holders
from chaos.nemesis.journal import Journal
from chaos.nemesis.leftovers import OwnerMarks, Snapshot, collect, difference
from chaos.nemesis.lockout import refuse_if_locked
from cluster.gameday.machines.cluster import ClusterMachine, machine_of
from cluster.gameday.machines.database import Database
from cluster.runtime.base import Cluster, RemoteRuntime, Runtime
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
POLL_S = 0.2
ATTEMPTS = 3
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
        yield from Rounds(cluster, progress).play(wanted)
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


class Rounds:
    """Tests faults in rounds of one for each node. ``faults`` always maps node to fault."""

    def __init__(self, cluster: Cluster, progress: Callable[[str], object]) -> None:
        self._cluster, self._progress, self._journal = cluster, progress, Journal(cluster.state_dir)
        self._victims = [name for name in cluster.nodes if name != WITNESS]
        self._rebooted = set(cluster.rebooted())
        self._state = self._look()

    def play(self, wanted: Sequence[str]) -> Iterator[SelftestOutcome]:
        for first in range(0, len(wanted), len(self._victims)):
            yield from self._until_undisturbed(dict(zip(self._victims, wanted[first:], strict=False)))

    def _until_undisturbed(self, faults: Mapping[str, str]) -> Iterator[SelftestOutcome]:
        kinds, down = ", ".join(faults.values()), set[str]()
        for _ in range(ATTEMPTS):
            try:
                if down:  # judged now, since the next undo could remove what this one has left
                    self._progress(f"the machine of {', '.join(sorted(down))} has rebooted: repeating {kinds}")
                    for kind, traces in self._traces(faults, down).items():
                        yield SelftestOutcome(kind, "failed", f"after a reboot: {traces}")
                        faults = {name: it for name, it in faults.items() if it != kind}
                yield from self._round(faults)
                return
            except Exception:  # a reboot can make any step fail
                if not self._disturbed():
                    raise
            down, self._rebooted = down | self._rebooted, set()
        raise PlatformError(f"a machine rebooted in each of {ATTEMPTS} attempts at {kinds}")

    def _round(self, faults: Mapping[str, str]) -> Iterator[SelftestOutcome]:
        effects = inject_and_die(self._cluster, faults)
        traces = self._traces(faults)
        for name, kind in faults.items():
            state, detail = effects[name]
            if kind in traces or state not in ("confirmed", "unavailable"):
                yield SelftestOutcome(kind, "failed", traces.get(kind, f"{state}: {detail}"))
            else:
                result = "passed" if state == "confirmed" else state
                yield SelftestOutcome(kind, result, detail.removeprefix(f"{name}: "))
        if HOST in traces:
            yield SelftestOutcome(HOST, "failed", f"after {', '.join(faults.values())}: {traces[HOST]}")

    def _traces(self, faults: Mapping[str, str], down: Collection[str] = ()) -> dict[str, str]:
        """Wait for the reaper, and say what is left, by fault. Meanwhile start the nodes that a reboot has taken
        ``down``, since an undo may need their disks; but none that the reaper may be about to start."""
        deadline = time.monotonic() + REAPED_WITHIN_S + len(faults) * REMOTE_START_S * bool(self._cluster.state.remote)
        while True:
            self._raise_if_disturbed()
            stuck = {entry.kind for entry in self._journal.entries()}
            if down:
                self._cluster.boot(sorted(set(down) - holders(self._journal, "process").keys()))
            if not stuck or time.monotonic() > deadline:
                break
            time.sleep(POLL_S)
        before, self._state = self._state, self._look()
        found = {
            kind: difference(before[name], self._state[name]) + ["the reaper did not revert it"] * (kind in stuck)
            for name, kind in {**faults, HOST: HOST}.items()
        }
        return {kind: "; ".join(traces) for kind, traces in found.items() if traces}

    def _look(self) -> dict[str, Snapshot]:
        state = for_each(self._victims, lambda name: condition(self._cluster, name))
        state[HOST] = made_by_faults(self._cluster)
        self._raise_if_disturbed()
        return state

    def _disturbed(self) -> bool:
        self._rebooted.update(self._cluster.rebooted())
        return bool(self._rebooted)

    def _raise_if_disturbed(self) -> None:
        if self._disturbed():
            raise PlatformError(f"the machine of {', '.join(sorted(self._rebooted))} has rebooted")


def inject_and_die(cluster: Cluster, faults: Mapping[str, str]) -> dict[str, tuple[str, str]]:
    """Have a controller inject the faults, and kill it. Returns their effects, by node."""
    argv = [sys.executable, "-P", "-m", "cluster.selftest", cluster.id, json.dumps(faults)]
    with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as controller:
        assert controller.stdout is not None
        try:
            told = controller.stdout.readline()
        finally:
            controller.kill()
    if not told:
        raise PlatformError(f"the controller ended before {', '.join(faults.values())} were injected")
    return dict(json.loads(told))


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
