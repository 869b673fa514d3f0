"""Reads the latest result of a container's Docker ``HEALTHCHECK``, or runs it without awaiting its interval."""

from __future__ import annotations

import time
from concurrent.futures import Future
from datetime import datetime
from typing import Any

from blackstart.machine import HealthCheck
from chaos.machines.docker.commands import begin_command
from chaos.machines.docker.sharing import Inspected
from chaos.machines.errors import RuntimeFailed

DEFAULTS_S = {"StartPeriod": 0.0, "Interval": 30.0, "Timeout": 30.0}
"""Docker's defaults for a health check."""
NO_EXIT = -1
"""The exit code that Docker records for a check that has not ended, or not begun."""
SHELL = ("/bin/sh", "-c")


def health_of(container: Inspected) -> HealthCheck | None:
    """A container's latest ``HEALTHCHECK`` result; None if it has no health check."""
    if not command_of(container):
        return None
    delay_s = sum(_seconds(container, setting) for setting in DEFAULTS_S)
    health = container["State"].get("Health") or {}
    if not health.get("Log"):
        return HealthCheck("its container's health check has no result yet", 0.0, delay_s)
    status, last = health["Status"], health["Log"][-1]
    began_wall_s = datetime.fromisoformat(last["Start"]).timestamp()
    trouble = ""
    if status != "healthy":
        trouble = f"Docker reports it as {status}, and {_exited(last['ExitCode'])}"
    elif last["ExitCode"]:  # the status stays 'healthy' until several checks in a row have failed
        trouble = _exited(last["ExitCode"])
    took_s = datetime.fromisoformat(last["End"]).timestamp() - began_wall_s
    has_timed_out = last["ExitCode"] == NO_EXIT and took_s >= _seconds(container, "Timeout")
    return HealthCheck(trouble, began_wall_s, delay_s, has_timed_out)


def _exited(code: int) -> str:
    return f"its last health check exited with {code}"


def command_of(container: Inspected) -> list[str]:
    """The command of a container's health check; empty if it has none."""
    config = container["Config"]
    form, *words = (config.get("Healthcheck") or {}).get("Test") or ["NONE"]
    if form == "NONE":
        return []
    if form == "CMD-SHELL":
        return [*(config.get("Shell") or SHELL), *words]
    return words


def _seconds(container: Inspected, setting: str) -> float:
    nanoseconds: int = container["Config"]["Healthcheck"].get(setting) or 0
    return nanoseconds / 1e9 or DEFAULTS_S[setting]


class OnDemandCheck:
    """Runs one container's health check while its health is in doubt, and at no other time.

    A shorter interval would be simpler, but a check that hangs during a fault can block a worker that the application
    needs. ``pause_s`` is the least time after the container's start, and between two runs.
    """

    def __init__(self, api: Any, pause_s: float) -> None:
        self._api = api
        self._pause_s = pause_s
        self._running: Future[tuple[int, str]] | None = None
        self._began_wall_s = 0.0
        self._next_wall_s = 0.0
        self._latest = HealthCheck("", 0.0, 0.0)

    def result(self, container: Inspected, since_wall_s: float = 0.0, *, may_run: bool = True) -> HealthCheck | None:
        """The latest result, Docker's or ours. Without a success since ``since_wall_s``, a check is begun."""
        latest = health_of(container)
        if latest is None:
            return None
        timeout_s = _seconds(container, "Timeout")
        self._collect(timeout_s)
        started_wall_s = datetime.fromisoformat(container["State"]["StartedAt"]).timestamp()
        if self._latest.began_wall_s > max(latest.began_wall_s, started_wall_s):
            latest = self._latest
        is_in_doubt = bool(latest.trouble) or latest.began_wall_s < since_wall_s
        is_due = self._running is None and time.time() >= max(self._next_wall_s, started_wall_s + self._pause_s)
        if may_run and is_in_doubt and is_due:
            self._began_wall_s = time.time()
            self._running = begin_command(self._api, container["Id"], command_of(container))
        return latest._replace(delay_s=self._pause_s + timeout_s)

    def _collect(self, timeout_s: float) -> None:
        """Take the result of the running check, if it has ended or is overdue."""
        if self._running is None:
            return
        took_s = time.time() - self._began_wall_s
        if not self._running.done() and took_s < timeout_s:
            return
        has_timed_out = False
        try:
            code, _ = self._running.result(0)
            trouble = _exited(code) if code else ""
        except TimeoutError:
            trouble = f"its last health check took more than {timeout_s:g} s"
            has_timed_out = True
        except RuntimeFailed as error:
            trouble = f"its health check cannot be run: {error}"
        self._latest = HealthCheck(trouble, self._began_wall_s, 0.0, has_timed_out)
        self._running = None
        # An expensive check must leave processor time to the service that it waits for.
        self._next_wall_s = self._began_wall_s + max(self._pause_s, min(2 * took_s, took_s + timeout_s / 4))
