"""A smoke test for a runtime: start a cluster whose only node is a shell, cut its power, and remove it.

What an engine says of itself is not always what it does: the files that it mounts may be others, ids may be mapped, a
security module may refuse a mount. So this goes the way of every cluster, with an image of a few megabytes that holds
this machine's shell and needs no registry.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import tempfile
from pathlib import Path
from typing import Any

from chaos.machines.agent.host import HostError
from chaos.machines.docker.images import local_base
from chaos.machines.docker.images.builder import Progress
from chaos.machines.docker.images.native import SHELL_ONLY
from chaos.machines.errors import RuntimeFailed
from chaos.machines.state_dir import StateError
from cluster import topology
from cluster.runtime.base import Runtime

NODE = "storage-a1"
TOPOLOGY = topology.parse("{name: trial, zones: {a: {a1: {storage: 1}}}, disks: {storage: 32M}}")
SCRIPT = """\
set -e
read -r config < "$2" || test -n "$config"
events=${config#*'"events": "'}
data=${config#*'"data": "'}
echo written > "${data%%'"'*}/trial"
echo '{"event": "ready"}' >> "${events%%'"'*}"
exec sleep 60
"""
"""Only what a shell has built in, but for ``sleep``. Its second argument is ``node.json``, which is one line."""

PROGRAM = ("/bin/sh", "-c", SCRIPT, "trial")


def attempt(runtime: Runtime, progress: Progress | None = None) -> str | None:
    """Smoke-test a seemingly usable runtime with a one-node cluster; return the reason for failure, or None."""
    try:
        if runtime.kind == "docker":
            _in_containers(runtime, progress)
        else:
            _live(runtime, progress)
    except (RuntimeFailed, HostError, StateError, local_base.BaseFailed, OSError) as failure:
        return f"a node could not be started or powered off: {failure}"
    return None


def _live(runtime: Runtime, progress: Progress | None) -> None:
    cluster = runtime.up(TOPOLOGY, command=PROGRAM, progress=progress)
    try:
        node = cluster.nodes[NODE]
        process = node.process()
        if process is None:
            raise RuntimeFailed("the node exited unexpectedly")
        place = {"cgroup": node.cgroup(), "data": node.data_mount()}
        cluster.host.call("power_off", nodes=[{"pid": process.pid, "started": process.started, **place}])
        cluster.wait_dead([NODE], timeout_s=10)
    finally:
        cluster.down()


def _in_containers(runtime: Any, progress: Progress | None) -> None:
    """Run the one-node smoke test on Docker with a temporary image, which is removed afterwards."""
    from cluster.runtime.docker import DockerRuntime

    tag = f"{SHELL_ONLY}{os.getpid()}"
    import_image(runtime.api, tag)
    try:
        _live(DockerRuntime(runtime.api, node_image=tag), progress)
    finally:
        with contextlib.suppress(OSError):  # what went wrong before is what counts
            runtime.api.remove_image(tag, force=True)


def import_image(api: Any, tag: str) -> None:
    """Give the engine an image that holds this machine's shell, ``sleep`` and what they load."""
    sleep = shutil.which("sleep", path=local_base.SYSTEM_PATH)
    if sleep is None:
        raise local_base.BaseFailed("'sleep' is not installed")
    with tempfile.TemporaryFile() as file:
        local_base.pack_programs(file, {"/bin/sh": Path("/bin/sh"), "/bin/sleep": Path(sleep)})
        local_base.import_image(api, file, tag)
