"""Starts and removes the helper container, which runs privileged host operations for users who are not root.

They must be in the docker group.

It shares the host's process ids, network and devices, holds the capabilities it needs by name (``--privileged`` is
refused by some kernels) and listens on a socket in the cluster's state directory that only the user may open.
"""

from __future__ import annotations

import os
import shutil
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from blackstart.machine import POLL_S
from chaos.machines import agent, state_dir
from chaos.machines.agent.host import SOCKET, DirectHost, Host, HostError, SocketHost, is_root
from chaos.machines.docker import engine, images
from chaos.machines.docker.images.builder import Image, Images, Progress
from chaos.machines.docker.images.local_base import Base
from chaos.machines.errors import RuntimeFailed
from chaos.machines.weight.parents import parent_of_load

START_TIMEOUT_S = 120.0
"""One that fails is noticed at once, so this only ends a hang. A starved or emulated host needs over a minute."""
CAPABILITIES = ["SYS_ADMIN", "NET_ADMIN", "SYS_PTRACE"]
"""Mount and file-system ioctls; interfaces and nftables; entering the nodes' namespaces."""

DEVICES = ["b 7:* rmw", "c 10:237 rmw"]
"""Loop devices and their control."""


def helper_image() -> Image:
    files = {"Dockerfile": (Path(images.__file__).parent / "helper.Dockerfile").read_bytes()}
    source = Path(agent.__file__).parent
    for path in source.rglob("*.py"):
        files[f"code/chaos/machines/agent/{path.relative_to(source).as_posix()}"] = path.read_bytes()
    return Image(Base("helper", has_tools=True), files)


def host_for(api: Any, cluster_id: str, directory: Path | None = None, progress: Progress | None = None) -> Host:
    """Return the executor of privileged operations: direct for root, else the helper container, started if needed.

    The helper sees ``directory``, by default the cluster's.
    """
    if is_root():
        return DirectHost()
    directory = directory or state_dir.clusters() / cluster_id
    directory.mkdir(mode=0o700, exist_ok=True)
    host = SocketHost(directory / SOCKET)
    if not answers(host):
        image = Images(api, progress).ensure(helper_image())
        with ExitStack() as undo:
            # It is privileged, and a caller that gets no host does not know of it.
            undo.callback(engine.remove, api.remove_container, f"{cluster_id}-helper", force=True)
            start(api, cluster_id, directory, image)
            wait_for(api, f"{cluster_id}-helper", host)
            undo.pop_all()
    return host


def remove(api: Any, owner: str) -> None:
    """Remove a helper container that serves no cluster, and the directory of its socket. Idempotent."""
    engine.remove(api.remove_container, f"{owner}-helper", force=True)
    shutil.rmtree(state_dir.clusters() / owner, ignore_errors=True)


def answers(host: Host) -> bool:
    """Whether the privileged helper container responds to a call."""
    try:
        host.call("hello")
    except HostError:
        return False
    return True


def start(api: Any, cluster_id: str, directory: Path, image: str) -> None:
    """Start the helper container, replacing a dead one."""
    import docker.errors

    name = f"{cluster_id}-helper"
    try:
        api.remove_container(name, force=True)
    except docker.errors.NotFound:
        pass
    owner = f"{os.getuid()}:{os.getgid()}"
    binds = {str(directory): str(directory)}
    made = api.create_container(
        image,
        command=[
            "python",
            "-m",
            "chaos.machines.agent.targetops",
            "--listen",
            str(directory / SOCKET),
            "--owner",
            owner,
        ],
        name=name,
        labels=engine.labels(cluster_id) | {"blackstart.role": "helper"},
        host_config=privileges(api, binds, network_mode="host", cgroup_parent=parent_of_load() or None),
    )
    api.start(made["Id"])


def privileges(api: Any, binds: dict[str, str], **more: Any) -> Any:
    """The settings of a container that carries out host operations; ``binds`` maps sources to paths in it."""
    binds = binds | {path: path for path in ("/dev", "/sys/fs/cgroup")}
    settings = api.create_host_config(
        binds={source: {"bind": path, "mode": "rw"} for source, path in binds.items()},
        pid_mode="host",
        userns_mode="host",
        cap_add=CAPABILITIES,
        security_opt=["seccomp=unconfined", "apparmor=unconfined"],
        device_cgroup_rules=DEVICES,
        **more,
    )
    # The host's cgroup namespace: paths in /proc/PID/cgroup must mean the same inside. The client has no option for it.
    settings["CgroupnsMode"] = "host"
    return settings


def wait_for(api: Any, container: str, host: Host) -> None:
    """Wait until the helper container responds; raises :class:`RuntimeFailed` with the end of its log."""
    deadline = time.monotonic() + START_TIMEOUT_S
    while not answers(host):
        if not api.inspect_container(container)["State"]["Running"]:
            raise _failure(api, container, "has stopped")
        if time.monotonic() > deadline:
            raise _failure(api, container, f"gave no answer in {START_TIMEOUT_S:g} s; try again on a less busy host")
        time.sleep(POLL_S)


def _failure(api: Any, container: str, what: str) -> RuntimeFailed:
    log = api.logs(container, tail=10).decode(errors="replace")
    return RuntimeFailed(f"the helper container for host operations {what}\n{log}")
