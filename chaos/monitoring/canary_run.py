"""The directory of canaries that are left running: one for as long as they last, and across restarts.

It has the form of a run's, so that whatever reads runs reads it, too; it is bounded.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

import msgspec

from blackstart.errors import InputError
from canaries.alarms import ZONE
from canaries.config import Endpoint
from canaries.series import copy_database
from chaos.nemesis.journal import host_boot_id
from chaos.systems.dynamo.releases.watchers import announce
from cluster.runtime.state import clusters
from reports.rundir import EventLog, Plan, Probe, RunDir, read_events
from reports.rundir.clock import boot_s
from reports.rundir.tail import Tail

if TYPE_CHECKING:
    from canaries.fleet import CanaryFleet
    from loadgen.fleet import Credentials, Launcher

KEEP_BYTES = 16 << 20
"""Of every canary's probes, some 60,000: the series has the windows of the weeks before."""
NEEDED = {
    "alarm": {"name", "state"},
    "fault": {"name", "state", "fault_kind", "targets"},
    "notify": {"receiver", "result", "notices"},
}
"""Events that are remembered, and the fields without which they say nothing."""
REMEMBERED_BYTES = 4 << 20
"""How much of the event log is read back after a restart."""
EVENTS_BYTES = REMEMBERED_BYTES // 2
"""An event log of this size is moved aside, in the place of the one before."""


class Companion(Protocol):
    """Does beside the canaries what is particular to that which they watch."""

    def prepare(self, table: str) -> Sequence[Endpoint]:
        """Make ready what the canaries need; the endpoints as they are to be tried. Raises errors for users."""

    def watch(self, fleet: CanaryFleet) -> None:
        """The canaries are there: from now on :meth:`look` is called several times a second."""

    def look(self, probes: Sequence[Probe]) -> None:
        """Take a look, and note what the canaries met since the last one; it must not wait for anybody."""

    def close(self) -> None:
        """The canaries have ended, or never began; idempotent."""


@dataclass(frozen=True, slots=True)
class MonitorTarget:
    """``id`` names the directory: canaries that are started on the same again go on in it."""

    id: str
    name: str
    """For a person, in a sentence."""
    canaries: tuple[str, ...]
    """One process each, in the zone of this name."""
    endpoints: tuple[Endpoint, ...]
    """As the canaries reach them."""
    credentials: Credentials
    launcher: Launcher
    plan: Plan
    companion: Callable[[CanaryRun], Companion]
    each: str = ZONE
    """What the endpoints' names stand for: ``zone``, or ``endpoint`` where each is a database of its own."""


class EventListener(Protocol):
    """Hears of everything that is told in a canary run; it must not wait for anybody."""

    def hear(self, event: dict[str, Any]) -> None:
        """An event, as it was written."""

    def alive(self) -> None:
        """The canaries are being judged."""

    def close(self) -> None:
        """The canaries have ended; what is told until this returns is still written."""


class CanaryRun:
    """The directory and its event log. ``again`` is the command that starts the same canaries."""

    _before: RunDir | None = None
    """The newest directory of canaries on the same, from before this machine was started again."""

    def __init__(self, watched: MonitorTarget, out: Path, again: str = "") -> None:
        self.watched = watched
        self.fresh = False
        """Nobody has watched into this directory before."""
        self.run = self._directory(out)
        self._lock = self._locked()
        announce(clusters() / watched.id, self.run.path)
        self._events = remember(self.run.events)
        self.log = EventLog(self.run.events, self.run.start_boot_s)
        self.first = self.fresh and self._before is None
        """Nor into another one, before this machine was started again."""
        if self.fresh and self._before is not None:
            self._inherit(self._before)
            self._events = [self._take_over(event) for event in unfinished(remember(self._before.events))]
        self.firing: set[str] = set()
        """Alarms that were on when earlier canaries on the same ended."""
        for event in self.remembered("alarm"):
            (self.firing.add if event["state"] == "fired" else self.firing.discard)(event["name"])
        self._writing = threading.Lock()
        self.listener: EventListener | None = None
        self.emit("run", state="begin", playbook="canaries", cluster=watched.id, again=again)

    def emit(self, event: str, **fields: Any) -> None:
        """Append to the event log; several threads do."""
        with self._writing:
            self._rotate()
            written = self.log.append(event, **fields)
        if self.listener is not None:
            self.listener.hear(written)

    def judged(self) -> None:
        """Whoever judges the canaries calls this several times a second."""
        if self.listener is not None:
            self.listener.alive()

    def remembered(self, *kinds: str) -> list[dict[str, Any]]:
        """Events of these kinds that earlier canaries told in this directory, as far as they were read back."""
        return [event for event in self._events if event["event"] in kinds]

    def close(self, ended: str) -> None:
        """Say that nobody watches any more."""
        if self.listener is not None:
            self.listener.close()
        self.emit("run", state="end", ended=ended, reason="")
        self.log.close()
        os.close(self._lock)

    def discard(self) -> None:
        """Nothing could be watched: leave no directory that says otherwise, unless there was one before."""
        self.close("error")
        if self.fresh:
            shutil.rmtree(self.run.path, ignore_errors=True)

    def _directory(self, out: Path) -> RunDir:
        """The directory that earlier canaries on the same used, or a new one."""
        suffix = f"-canaries-{self.watched.id}"
        for path in sorted(out.glob(f"*{suffix}"), reverse=True):
            try:
                found = RunDir.open(path)
                if found.read_plan().extra.get("boot_id") == host_boot_id():
                    return found
                self._before = self._before or found
            except Exception:
                continue  # not ours, or damaged: a new one does no harm
        path = (out / f"{datetime.now(UTC):%Y%m%dT%H%M%SZ}{suffix}").resolve()
        try:
            (path / "canaries").mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise InputError(
                f"cannot make {path}: {error.strerror}", hint="Choose another place with --out."
            ) from error
        run = RunDir(path, boot_s())
        plan = self.watched.plan
        run.write_plan(
            msgspec.structs.replace(
                plan,
                started=datetime.now(UTC).isoformat(timespec="seconds"),
                start_boot_s=run.start_boot_s,
                extra={**plan.extra, "boot_id": host_boot_id()},
            )
        )
        self.fresh = True
        return run

    def _locked(self) -> int:
        """Hold the directory, so that no two runs of canaries write it."""
        descriptor = os.open(self.run.path / ".lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            os.close(descriptor)
            raise InputError(
                f"canaries watch {self.watched.name} already, into {self.run.path}",
                hint="`blackstart dashboard` shows them; another --out takes canaries of its own.",
            ) from error
        return descriptor

    def _rotate(self) -> None:
        """Begin the log anew when it is full, with what still holds: readers need no other file."""
        path = self.run.events
        if not path.exists() or path.stat().st_size < EVENTS_BYTES:
            return
        draft = path.with_suffix(".new")
        draft.write_bytes(msgspec.json.Encoder().encode_lines(standing(read_events(path)[0])))
        shutil.copyfile(path, path.with_suffix(".1.jsonl"))  # a crash must not find the log missing
        draft.replace(path)
        self.log.close()
        self.log = EventLog(path, self.run.start_boot_s)

    def _inherit(self, before: RunDir) -> None:
        """A month's budget outlasts a reboot, and so does the duty to remove the tables that were made."""
        for database in before.canaries.glob("*.sqlite"):
            copy_database(database, self.run.canaries / database.name)
        with suppress(FileNotFoundError):
            shutil.copy(before.canaries / "endpoints.json", self.run.canaries)

    def _take_over(self, event: dict[str, Any]) -> dict[str, Any]:
        """Write an event of an earlier directory into this one, as of when it happened by the wall clock."""
        told = {key: value for key, value in event.items() if key not in ("event", "t", "boot", "wall")}
        return self.log.append(event["event"], wall_s=event["wall"], **told)


def remember(path: Path) -> list[dict[str, Any]]:
    """What earlier canaries told of alarms, of who heard of them, and of faults, by time."""
    events = []
    tail = Tail(path, REMEMBERED_BYTES)
    for line in tail.lines(2 * REMEMBERED_BYTES):
        try:
            event = msgspec.json.decode(line, type=dict[str, Any])
        except msgspec.DecodeError:
            continue
        needed = NEEDED.get(event.get("event", ""))
        if needed is not None and needed <= event.keys():
            events.append(event)
    tail.close()
    return events


def unfinished(events: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    """Of these events, those about alarms that never cleared."""
    on: dict[str, list[dict[str, Any]]] = {}
    for event in events:
        if event["event"] == "alarm":
            on.pop(event["name"], None)
            if event["state"] == "fired":
                on[event["name"]] = [event]
        for notice in event.get("notices", ()):
            if notice["alarm"] in on:
                on[notice["alarm"]].append({**event, "notices": [notice]})
    return [event for about in on.values() for event in about]


def standing(events: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Of these events, by time, those that say how things are now: the last word on each thing that is not over."""
    last: dict[tuple[Any, ...], dict[str, Any]] = {}
    for event in events:
        kind = event.get("event")
        if kind not in ("alarm", "notify", "note"):
            last[kind, event.get("group") or event.get("node") or event.get("name")] = event
    for event in unfinished(event for event in events if event.get("event") in NEEDED):
        last[event["event"], *(str(event.get(key)) for key in ("name", "receiver", "result", "notices"))] = event
    return sorted((event for event in last.values() if event.get("state") != "healed"), key=lambda event: event["t"])


def wall_of(boot: float) -> float:
    """A moment on the boot clock as Unix seconds."""
    return time.time() - (boot_s() - boot)
