"""Stops a container, and tells whether it has heeded its stop signal."""

from __future__ import annotations

import signal
from typing import Any

from chaos.machines.docker.sharing import Inspected

KILLED = 128 + signal.SIGKILL


def stop_or_kill(api: Any, container: Inspected) -> bool:
    """Returns whether Docker had to kill it after its grace period. SIGKILL as its stop signal is a choice."""
    api.stop(container["Id"])
    state = api.inspect_container(container["Id"])["State"]
    is_chosen = str(container["Config"].get("StopSignal")).upper().removeprefix("SIG") in ("KILL", "9")
    return state["ExitCode"] == KILLED and not (is_chosen or state["OOMKilled"])
