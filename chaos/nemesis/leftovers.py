"""Detects leaked host resources by comparing snapshots before and after a run.

Other programs create and delete resources meanwhile, and the container engine creates tables and interfaces on first
use and keeps them. So only resources with one of our *marks* are listed: the cluster's id, which is in the name of
everything we create, its address range, or the ids of its containers.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import subprocess
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

COMMAND_TIMEOUT_S = 20.0
_OTHER_ID = re.compile(r"(?<![0-9A-Za-z])bs[0-9a-f]{6}(?![0-9A-Za-z])")
_COUNTER = re.compile(r"counter packets \d+ bytes \d+")
_EXPIRES = re.compile(r" expires \S+")


class OwnerMarks(NamedTuple):
    """Strings that identify a cluster's resources."""

    cluster: str
    others: tuple[str, ...] = ()
    """Marks besides the cluster id: the address range and container ids."""

    def ours(self, line: str) -> bool:
        """Whether a line in a listing of host resources describes one that belongs to this cluster."""
        return self.cluster in line or any(mark in line for mark in self.others)

    def foreign(self, line: str) -> bool:
        """Whether a line contains another cluster's id."""
        return any(found != self.cluster for found in _OTHER_ID.findall(line))


Snapshot = dict[str, list[str]]
Run = Callable[[Sequence[str]], str]


def run_here(argv: Sequence[str]) -> str:
    """Run a program with this process's privileges."""
    env = {**os.environ, "PATH": os.environ.get("PATH", os.defpath) + ":/usr/sbin:/sbin"}
    done = subprocess.run(argv, capture_output=True, text=True, timeout=COMMAND_TIMEOUT_S, check=True, env=env)
    return done.stdout


def collect(marks: OwnerMarks, *, engine: Any = None, run: Run | None = None) -> tuple[Snapshot, list[str]]:
    """List our resources as sorted lines by kind, with an error for each kind that could not be read.

    ``engine`` is a docker client if the cluster uses containers. ``run`` runs a program with privileges. Without it or
    root, the kinds that need privileges are omitted.
    """
    privileged = run or (run_here if os.geteuid() == 0 else None)
    kinds: dict[str, Callable[[], Iterable[str]]] = {
        "links": links,
        "qdiscs": qdiscs,
        "mounts": mounts,
        "loop devices": loop_devices,
        "namespaces": lambda: namespaces(marks),
        "cgroups": lambda: cgroups(marks),
        "processes": lambda: processes(marks),
    }
    if privileged is not None:
        kinds["nft"] = lambda: ruleset(privileged)
    if engine is not None:
        # Others remove containers meanwhile.
        containers = partial(engine.containers.list, all=True, ignore_removed=True)
        kinds["containers"] = lambda: (f"{c.name} {c.id[:12]}" for c in containers())
        kinds["networks"] = lambda: (f"{n.name} {n.id[:12]}" for n in engine.networks.list())
        kinds["volumes"] = lambda: (v.name for v in engine.volumes.list())
    snapshot: Snapshot = {}
    errors: list[str] = []
    for kind, look in kinds.items():
        try:
            snapshot[kind] = sorted(line for line in look() if marks.ours(line) and not marks.foreign(line))
        except (OSError, subprocess.SubprocessError, ValueError) as error:
            errors.append(f"{kind}: {error}")
    return snapshot, errors


NETWORK_KINDS = ("links", "networks", "nft", "qdiscs")


def set_apart(after: Snapshot, marks: OwnerMarks) -> tuple[Snapshot, Snapshot]:
    """Split leftover host resources into our own leaks and those of a network that Docker retains. That network's
    bridge and rules can be removed only after Docker restarts and recounts its endpoints."""
    of_fault = f"{marks.cluster}_"
    kept = {kind: [it for it in after.get(kind, ()) if marks.ours(it) and of_fault not in it] for kind in NETWORK_KINDS}
    left = {kind: [thing for thing in things if thing not in kept.get(kind, ())] for kind, things in after.items()}
    return left, {kind: things for kind, things in kept.items() if things}


def ruleset(run: Run) -> Iterable[str]:
    """Yield the nftables ruleset's lines, each prefixed with its table's name, which identifies its owner.

    Counters and remaining times are left out: they change by themselves.
    """
    table = ""
    for raw in run(["nft", "list", "ruleset"]).splitlines():
        line = _EXPIRES.sub("", _COUNTER.sub("counter", raw.strip()))
        if raw.startswith("table "):
            table = line.removesuffix(" {")
            yield table
        elif line and line != "}":
            yield f"{table}: {line}"


def links() -> Iterable[str]:
    """Network interfaces with the bridge each is plugged into."""
    for path in sorted(Path("/sys/class/net").iterdir()):
        master = path / "master"
        with contextlib.suppress(OSError):
            yield f"{path.name} master {master.resolve().name if master.exists() else '-'}"


def qdiscs() -> Iterable[str]:
    """Queueing disciplines with their interfaces."""
    for item in json.loads(run_here(["tc", "-j", "qdisc", "show"]) or "[]"):
        options = json.dumps(item.get("options", {}), sort_keys=True)
        yield f"{item.get('dev')} {item.get('kind')} {item.get('handle')} {options}"


def mounts() -> Iterable[str]:
    """Mounts in this mount namespace, except container engines' overlays, whose owners come and go."""
    for line in Path("/proc/self/mountinfo").read_text().splitlines():
        before, _, after = line.partition(" - ")
        point = before.split()[4]
        kind, source = after.split()[:2]
        if not point.startswith(("/var/lib/docker/", "/run/docker/", "/run/user/", "/run/containerd/")):
            yield f"{point} {kind} {source}"


def loop_devices() -> Iterable[str]:
    """Loop devices with the file behind each."""
    for path in Path("/sys/block").glob("loop*/loop/backing_file"):
        with contextlib.suppress(OSError):
            yield f"/dev/{path.parts[3]} {path.read_text().strip()}"


def namespaces(marks: OwnerMarks) -> Iterable[str]:
    """Network namespaces: those that have a name, and those that a process of ours holds."""
    for directory in ("/run/netns", "/var/run/docker/netns"):
        with contextlib.suppress(OSError):
            yield from (f"{directory}/{name}" for name in os.listdir(directory))
    own = os.readlink("/proc/self/ns/net")
    for pid, text in process_texts():
        if marks.ours(text):
            with contextlib.suppress(OSError):
                namespace = os.readlink(f"/proc/{pid}/ns/net")
                if namespace != own:
                    yield f"{namespace} of {text}"


def cgroups(marks: OwnerMarks) -> Iterable[str]:
    """Yield the cgroups whose path identifies the cluster. Walks three levels deep: deeper ones are inside those."""
    root = Path("/sys/fs/cgroup")
    for path, directories, _ in os.walk(root):
        if marks.ours(path):
            yield path
        if path.count("/") > 7:
            directories.clear()


def processes(marks: OwnerMarks) -> Iterable[str]:
    """List processes whose command line or cgroup identifies the cluster, except this one and its ancestors."""
    mine = ancestors(os.getpid())
    return (text for pid, text in process_texts() if pid not in mine and marks.ours(text))


def process_texts() -> Iterable[tuple[int, str]]:
    """Every process as ``pid command line (cgroups)``."""
    for entry in os.listdir("/proc"):
        if entry.isdigit():
            with contextlib.suppress(OSError):
                command = Path(f"/proc/{entry}/cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace")
                groups = Path(f"/proc/{entry}/cgroup").read_text().replace("\n", " ")
                yield int(entry), f"{entry} {command.strip()[:300]} ({groups.strip()[:600]})"


def ancestors(pid: int) -> set[int]:
    """The ids of a process and its ancestors."""
    found: set[int] = set()
    while pid > 0 and pid not in found:
        found.add(pid)
        try:
            text = Path(f"/proc/{pid}/stat").read_text()
        except OSError:
            break
        pid = int(text[text.rindex(")") + 2 :].split()[1])
    return found


def difference(before: Snapshot, after: Snapshot) -> list[str]:
    """One readable line for each resource that was added or removed."""
    lines = []
    for kind in sorted(before.keys() & after.keys()):
        lines += [f"left behind: {kind}: {line}" for line in sorted(set(after[kind]) - set(before[kind]))]
        lines += [f"gone: {kind}: {line}" for line in sorted(set(before[kind]) - set(after[kind]))]
    return lines
