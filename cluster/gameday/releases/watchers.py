"""Connects a deployment to standalone canaries: it reads their alarms and reports to their live page."""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Final

import msgspec

from canaries.history.whereabouts import announced, is_running
from reports.rundir import RunDir
from reports.rundir.events import as_emit, decode_event, is_a
from reports.rundir.tail import Tail
from reports.rundir.vocabulary.alarms import AlarmEvent, UnverifiedEvent
from reports.rundir.vocabulary.database import DeploymentStep

READ_BYTES: Final = 4 << 20
STOPPED: Final = "canaries-stopped"
"""Alarm raised when the canaries have stopped, since a bad release would go undetected."""
UNHEEDED: Final = ("cluster", "job")


class Watchers:
    """Follows, for a deployment, the alarms of the canaries that were running when this object was created."""

    def __init__(self, state_dir: Path) -> None:
        self.runs = list(map(RunDir.open, announced(state_dir)))
        self._tails = [Tail(run.events, READ_BYTES) for run in self.runs]
        self._on: dict[tuple[int, str], bool] = {}

    def firing(self) -> list[str]:
        """The names of the alarms that are currently firing. One that is unverified says nothing about a release.

        Nor do those on nodes and copies: a deployment causes them, and judges the nodes itself. Nor does a game day
        that has failed.
        """
        for at, tail in enumerate(self._tails):
            for line in tail.lines(READ_BYTES):
                with contextlib.suppress(msgspec.DecodeError):  # torn by canaries that were killed
                    event = decode_event(line)
                    if is_a(event, AlarmEvent):
                        self._on[at, event["name"]] = event["state"] == "fired" and event.get("topic") not in UNHEEDED
                    elif is_a(event, UnverifiedEvent):
                        self._on[at, event["name"]] = event["last_failure"] is None
        stopped = [] if all(map(is_running, (run.path for run in self.runs))) else [STOPPED]
        return [name for (_, name), on in self._on.items() if on] + stopped

    def tell(self, told: DeploymentStep) -> None:
        for run in self.runs:
            with contextlib.suppress(OSError), run.event_log() as log:  # a page must not hold a deployment up
                as_emit(log.append)("deployment", name=f"deployment {told['number']}", **told)

    def close(self) -> None:
        for tail in self._tails:
            tail.close()
