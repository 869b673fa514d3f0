"""The main program of Blackstart's worker pods: carries out the controller's operations, such as a fault's steps.

They arrive on a Unix socket, which Kubernetes's ``exec`` relays.

It is the pod's main process, not the command of that ``exec``, which a container runtime may kill with its connection.
The protocol and the leases are those of :mod:`chaos.machines.agent.targetops.agent`.
"""

from __future__ import annotations

import importlib.metadata
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import cache, partial
from http import HTTPStatus
from pathlib import Path
from typing import Any

from blackstart._shared.web.authorities import trusting
from blackstart._shared.web.client import exchange
from chaos.machines.agent import outpost  # noqa: F401 (its operations mirror files and read the clock)
from chaos.machines.agent.hostops import CGROUPS, OPS, OpFailed, answer, boot_clock, op, start_time
from chaos.machines.agent.targetops import agent
from chaos.machines.agent.targetops.disks import mounts, own_disk, write_and_sync
from chaos.machines.agent.targetops.inside import Process, alive, enter, pids, wait_until
from chaos.machines.agent.targetops.limits import groups_of
from chaos.machines.agent.targetops.programs import apart
from chaos.machines.agent.targetops.services import take_file

SOCKET = "/run/worker.sock"
ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
SCALING_S, UNMOUNT_S = 5.0, 30.0
API_S = 10.0
IDLE_S = 45.0
"""It exits after so long without a request, once its faults are reverted."""

_program: list[subprocess.Popen[bytes]] = []
_held: dict[str, threading.Event] = {}
_holding = threading.Lock()


@op
def version() -> str:
    return importlib.metadata.version("blackstart")


@op
def boot() -> str:
    """Changes when the node reboots, also if it is a container and shares its kernel."""
    return f"{Path('/proc/sys/kernel/random/boot_id').read_text().strip()} {start_time(1)}"


@op
def start_program(argv: Sequence[str], env: Mapping[str, str], log: str) -> None:
    Path(log).parent.mkdir(parents=True, exist_ok=True)
    with open(log, "ab") as output:
        _program.append(subprocess.Popen(argv, env={**os.environ, **env}, stdout=output, stderr=output))


@op
def signal_program(number: int) -> None:
    _program[0].send_signal(number)


@op
def await_program(timeout_s: float) -> int | None:
    """The program's exit code, or None if it still runs after so long."""
    with suppress(subprocess.TimeoutExpired):
        _program[0].wait(timeout_s)
    return _program[0].returncode


@op
def api_request(method: str, path: str, body: Any) -> None:
    """Change an object with the pod's service account. It is no error if the object is gone, or is another by now."""
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    headers = {"Authorization": f"Bearer {(ACCOUNT / 'token').read_text()}", "Content-Type": kind}
    host, port = os.environ["KUBERNETES_SERVICE_HOST"], int(os.environ["KUBERNETES_SERVICE_PORT"])
    if ":" in host:
        host = f"[{host}]"
    url = f"https://{host}:{port}{path}"
    tls = trusting(str(ACCOUNT / "ca.crt"))
    content = json.dumps(body).encode()
    with exchange(url, timeout_s=API_S, method=method, headers=headers, body=content, tls=tls) as response:
        if response.status >= 300 and response.status not in (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT):
            raise OpFailed(json.loads(response.read())["message"])


@op
def oldest_process(name: str) -> list[int] | None:
    """The first process of a container, by its id, or of a pod, by its UID. Both name their control groups."""
    found = []
    for pid in pids():
        with suppress(OSError):
            groups = Path(f"/proc/{pid}/cgroup").read_text().replace("_", "-")  # as systemd writes a UID
            if name in groups and "conmon" not in groups and (started := start_time(pid)):
                found.append((started, pid))
    if not found:
        return None
    started, pid = min(found)
    return [pid, started]


@op
def pod_disk(process: Process, path: str, uid: str) -> str:
    """A path of the pod's volume that outlasts its container. Raises unless only this pod has the file system."""
    number = own_disk(process, path)["number"]
    points = [mount["path"] for mount in mounts(1) if mount["number"] == number]
    for point in points:
        # The kubelet mounts a volume below its plug-in's directory first, and from there into the pod's.
        if f"/pods/{uid}/" not in point and "/plugins/kubernetes.io/" not in point:
            raise OpFailed(f"its node has also mounted the file system of {path} at {point}")
    own = [point for point in points if f"/pods/{uid}/volumes/" in point]
    if not own:
        raise OpFailed(f"{path} is not a volume that the kubelet mounts for this pod")
    return f"/proc/1/root{own[0]}"


@op
def remove_from_volume(volume: str, file: str) -> int:
    """Remove a file from a persistent volume, whichever pod has it. Returns its size."""
    points = [mount["path"] for mount in mounts(1) if mount["path"].endswith(f"/volumes/{volume}")]
    if not points:
        raise OpFailed(f"{file} cannot be removed while no pod mounts {volume}")
    return int(take_file(f"/proc/1/root{points[-1]}/{file}"))


def _dead(matches: Callable[[str], bool]) -> list[str]:
    """The device numbers of the broken file systems at matching paths. One that is mounted read-only is not broken."""
    numbers = []
    for mount in mounts(1):
        if not matches(mount["path"]) or mount["type"] != "ext4" or not mount["flags"].startswith("rw"):
            continue
        if write_and_sync(f"/proc/1/root{mount['path']}") in ("EIO", "EROFS"):
            numbers.append(mount["number"])
    return numbers


@op
def dead_disks(uid: str) -> list[str]:
    """The device numbers of a pod's volumes that have been shut down or aborted."""
    return _dead(lambda path: f"/pods/{uid}/volumes/" in path)


@op
def await_unmount(numbers: Sequence[str], timeout_s: float) -> None:
    if not wait_until(lambda: all(mount["number"] not in numbers for mount in mounts(1)), timeout_s):
        raise OpFailed("the kubelet has not unmounted its volume")


@op
def remount_by_scaling(volume: str, scale: str, path: str, body: Any) -> None:
    """If the volume is broken, keep its Deployment without a pod until it is unmounted.

    A Deployment replaces a deleted pod at once, and the kubelet would give the new one the broken mount.
    """
    try:
        if dead := _dead(lambda point: point.endswith(f"/volumes/{volume}")):
            api_request("PATCH", scale, {"spec": {"replicas": 0}})
            with suppress(OpFailed):
                await_unmount(dead, SCALING_S)
            api_request("DELETE", path, body)  # shortens the grace period of its sidecars
            await_unmount(dead, UNMOUNT_S)
    finally:  # also if nothing is broken: an earlier attempt may have ended half-way
        api_request("PATCH", scale, {"spec": {"replicas": 1}})


@op
def process_limit(process: Process, uid: str) -> tuple[str, str]:
    """The file that limits the number of a pod's processes, and its content."""
    groups = groups_of(process[0])
    own = Path(f"{CGROUPS}/pids{groups['pids']}" if "pids" in groups else f"{CGROUPS}{groups['']}")
    for group in reversed(own.parents):
        if uid in group.name.replace("_", "-"):
            return str(group / "pids.max"), (group / "pids.max").read_text()
    raise OpFailed("its pod has no control group")


@op
def hold_down(process: Process, file: str) -> None:
    """From the moment that a container ends, let its pod start no process, so that the kubelet cannot restart it."""
    released = _held.setdefault(file, threading.Event())

    def hold() -> None:
        while alive(process) and not released.wait(0.01):
            pass
        with _holding, suppress(FileNotFoundError):
            if not released.is_set():
                Path(file).write_text("0")

    threading.Thread(target=hold, daemon=True).start()


@op
def release_pod(file: str, limit: str) -> None:
    with _holding, suppress(FileNotFoundError):
        _held.pop(file, threading.Event()).set()
        Path(file).write_text(limit)


@op
def replace_if_dead(process: Process, path: str, body: Any) -> None:
    if not alive(process):
        api_request("DELETE", path, body)


class Server:
    """The server in a worker pod, which carries out the operations that arrive on its Unix socket."""

    def __init__(self) -> None:
        self.heard = boot_clock()
        self.workers = ThreadPoolExecutor(agent.WORKERS)

    def listen(self) -> None:
        listener = socket.create_server(SOCKET, family=socket.AF_UNIX)
        while True:
            threading.Thread(target=self._converse, args=listener.accept()[:1], daemon=True).start()

    def _converse(self, connection: socket.socket) -> None:
        writer = ThreadPoolExecutor(1)  # so that no operation waits for a connection that is stuck

        def carry_out(number: bytes, request: bytes) -> None:
            writer.submit(connection.sendall, b"%s %s" % (number, answer(request)))

        with connection, suppress(OSError, RuntimeError):
            for line in connection.makefile("rb"):
                self.heard = boot_clock()
                self.workers.submit(carry_out, *line.partition(b" ")[::2])


def main() -> None:
    for name in ("try_abort", "loop_status", "limit_loop"):  # a pod that is not privileged has no loop devices
        OPS[name] = partial(apart, "with_devices", name=name)
    OPS["try_abort"] = cache(OPS["try_abort"])
    if os.geteuid() == 0:  # from its own namespace, other pods' control groups have no path
        enter([1, start_time(1) or 0], "cgroup")
    server, terminated = Server(), threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: terminated.set())
    threading.Thread(target=server.listen, daemon=True).start()
    while not terminated.is_set() and (agent.is_armed() or boot_clock() - server.heard < IDLE_S):
        agent.reap()
        time.sleep(agent.LOOK_S)
    server.workers.shutdown(cancel_futures=True)
    agent.revert_all(unattended=lambda: True)
    sys.stderr.flush()
    os._exit(0)


if __name__ == "__main__":
    main()
