"""Start, find and stop a cluster's supervisor."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Final

import msgspec

from blackstart._shared.home import write_private
from chaos.machines import state_dir
from cluster.runtime.embedded import end_process, started_at
from cluster.runtime.shift import Shift, write_shift

RECORD: Final = "keeper.json"
LOG: Final = "keeper.log"
GAME_DAYS: Final = "game-days"
END_S: Final = 30.0


class Keeper(msgspec.Struct, frozen=True):
    """A cluster's supervisor process, a session leader. ``urls`` are those of its observers."""

    pid: int
    started: str
    urls: dict[str, str]

    def running(self) -> bool:
        return bool(self.started) and started_at(self.pid) == self.started

    def has_started(self, pid: int) -> bool:
        """Whether a process is in the supervisor's session."""
        try:
            return os.getsid(pid) == self.pid
        except OSError:
            return False


def directory_of(cluster_id: str) -> Path:
    """The directory for the supervisor's log and its observers' files."""
    return state_dir.clusters() / cluster_id / "keeper"


def shift_file_of(cluster_id: str) -> Path:
    """It exists from the supervisor's start."""
    return directory_of(cluster_id) / "shift.json"


def keeper_of(cluster_id: str) -> Keeper | None:
    """The cluster's running supervisor, if any."""
    try:
        found = msgspec.json.decode((directory_of(cluster_id) / RECORD).read_bytes(), type=Keeper)
    except (OSError, msgspec.MsgspecError):
        return None
    return found if found.running() else None


def start_keeper(cluster_id: str, commands: Mapping[str, list[str]], urls: Mapping[str, str]) -> Keeper:
    """Start the supervisor. ``commands`` are those of its programs, which end in the reverse order."""
    directory = directory_of(cluster_id)
    directory.mkdir(exist_ok=True)
    write_shift(shift_file_of(cluster_id), Shift())
    with (directory / LOG).open("ab") as log:
        child = subprocess.Popen(
            [sys.executable, "-m", "cluster.supervisor", cluster_id, json.dumps(commands)],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True,
        )  # fmt: skip
    made = Keeper(child.pid, started_at(child.pid), dict(urls))
    write_private(directory / RECORD, msgspec.json.encode(made))
    return made


def end_keeper(cluster_id: str) -> None:
    """Stop a cluster's supervisor, if any, and its observers."""
    if (found := keeper_of(cluster_id)) is not None:
        end_process(found.pid, lambda: not found.running(), END_S)
