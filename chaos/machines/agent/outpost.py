"""Serves privileged operations from a container of ours on each Docker engine of a multi-machine cluster.

It uses only the standard library.

It serves the host operations, and those below, which a controller on the same machine does without. It is also the
machine's own reaper (:mod:`chaos.machines.agent.targetops.agent`), for faults whose controller has lost its way here.
Being on the overlay, it keeps the engine's bridge, and the rules on it, in place while all nodes are off.
"""

from __future__ import annotations

import base64
import contextlib
import fcntl
import http.client
import json
import os
import shutil
import socket
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from chaos.machines.agent import hostops, processes
from chaos.machines.agent.hostops import OpFailed, op
from chaos.machines.agent.targetops import agent
from chaos.machines.agent.targetops.inside import in_thread, libc

SOCKET = "/run/outpost.sock"
FILES = "/files"
"""The cluster's volume on this engine."""
DISKS = Path(FILES, "disks")
GROWING = (".log", ".jsonl", ".err")
"""Files that programs here append to, and the controller reads. All others go the other way."""
PIECE_BYTES = 1 << 20
ENGINE_TIMEOUT_S = 30.0

op(processes.start_time)
op(processes.freezer_of)
op(processes.environment)
op(processes.figures)


@op
def boot_ns() -> int:
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME)


@op
def hold_disk(name: str, size: int, owner: Sequence[int]) -> str:
    """Create a node's file system on a loop device, which the kernel frees once agent and node exit for any reason."""
    (device,) = hostops.make_disks([{"image": DISKS / f"{name}.img", "size": size, "owner": owner}]).values()
    os.open(device, os.O_RDONLY)
    with open(device, "rb") as second:
        fcntl.ioctl(second, hostops.LOOP_CLR_FD)  # put off, because of the first
    return str(device)


@op
def on_bridge(call: str, args: Mapping[str, Any]) -> Any:
    """Carry out an operation in the network namespace in which the engine keeps the overlay's bridge."""
    network = sys.argv[1]
    # Docker calls it by a count and the beginning of the network's id.
    found = [
        it for it in Path("/proc/1/root/run/docker/netns").glob("*-*") if network.startswith(it.name.split("-")[1])
    ]
    if len(found) != 1:
        raise OpFailed(f"the overlay {network} has {len(found)} namespaces in /run/docker/netns, not one")

    def entered() -> Any:
        with found[0].open("rb") as namespace:
            libc("setns", namespace.fileno(), hostops.CLONE_NEWNET)
        return hostops.OPS[call](**args)

    return in_thread(entered)


def ask_engine(method: str, path: str) -> Any:
    with contextlib.closing(http.client.HTTPConnection("localhost")) as engine:
        engine.sock = socket.socket(socket.AF_UNIX)
        engine.sock.settimeout(ENGINE_TIMEOUT_S)
        engine.sock.connect("/proc/1/root/run/docker.sock")
        engine.request(method, path)
        if (answer := engine.getresponse()).status >= 400:
            raise OpFailed(answer.read().decode(errors="replace"))
        return json.loads(answer.read() or "null")


@op
def start_container(name: str, devices: Sequence[str]) -> None:
    """Start a container unless it runs. First wait for Docker to notice its exit, or the start would be ignored."""
    deadline = time.monotonic() + ENGINE_TIMEOUT_S
    while (found := ask_engine("GET", f"/containers/{name}/json")["State"])["Running"]:
        if processes.start_time(found["Pid"]) is not None:
            return
        if time.monotonic() > deadline:
            raise OpFailed(f"the engine reports {name} as running, but it has no process")
        time.sleep(agent.LOOK_S)
    hostops.wait_unmounted(devices)
    ask_engine("POST", f"/containers/{name}/start")


@op
def put_files(files: Mapping[str, str | None], owner: Sequence[int], directories: Sequence[str] = ()) -> None:
    """Replace files whole with contents in base64; None removes one. Only root gives them to ``owner``."""
    owner = owner if os.geteuid() == 0 else (-1, -1)
    for directory in (*map(Path, directories), *(Path(name).parent for name in files)):
        for missing in [it for it in (*reversed(directory.parents), directory) if not it.exists()]:
            missing.mkdir(exist_ok=True)
            os.chown(missing, *owner)
    for name, content in files.items():
        if content is None:
            Path(name).unlink(missing_ok=True)
            continue
        with open(os.open(f"{name}.new", os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NOFOLLOW, 0o600), "wb") as file:
            os.fchown(file.fileno(), *owner)
            file.write(base64.b64decode(content))
        os.replace(f"{name}.new", name)


@op
def remove_files(directory: str) -> None:
    shutil.rmtree(directory, ignore_errors=True)


@op
def grown_files(directory: str, known: Mapping[str, tuple[str, int]]) -> list[tuple[str, str, int, str]]:
    """New log data below a directory, as (inode, name, offset, base64). ``known`` maps inode to name and length."""
    found = []
    for path in Path(directory).rglob("*"):
        if path.suffix in GROWING and not path.is_symlink():
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                stat, name = os.fstat(file.fileno()), str(path.relative_to(directory))
                was, offset = known.get(str(stat.st_ino), ("", 0))
                if (was, offset) != (name, stat.st_size):
                    offset = offset if offset <= stat.st_size else 0  # a new file has got an old one's inode
                    data = os.pread(file.fileno(), PIECE_BYTES, offset)
                    found.append((str(stat.st_ino), name, offset, base64.b64encode(data).decode()))
    return found


def main() -> None:
    if DISKS.exists():
        sys.exit("the agent cannot be restarted: its nodes' loop devices may have been reassigned")
    DISKS.mkdir()
    threading.Thread(target=hostops.serve, args=(SOCKET, (0, 0)), daemon=True).start()
    while True:
        agent.reap()
        time.sleep(agent.LOOK_S)


if __name__ == "__main__":
    main()
