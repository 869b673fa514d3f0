"""The run directory of standalone canaries, reused across restarts.

It has the layout of a game day's, so the same tools read it. Its size is bounded.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable, Iterable, Sequence
from contextlib import AbstractContextManager, ExitStack, nullcontext, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Literal, Protocol

import msgspec

from blackstart._shared.files import replace_file
from blackstart._shared.locks import locked
from blackstart.errors import InputError
from canaries.alarms.evaluation import ZONE
from canaries.alarms.findings import FindingRule, Found
from canaries.checks.fleet import CanaryFleet
from canaries.history.series import copy_database
from canaries.history.timeline import moments_of, record_moments
from canaries.model.config import Endpoint
from canaries.model.host import THIS_HOST, Host
from canaries.monitor.backlog import DISK_ERRORS, Backlog
from canaries.notify.file import NotifyFile
from canaries.notify.notices import Present
from canaries.notify.spare import Spare
from canaries.notify.store import FILE as OUTBOX
from canaries.sources.routers import NO_ROUTERS, RouterMetrics
from loadgen.fleet import Credentials, Launcher
from reports.rundir import Event, EventLog, Plan, Probe, RunDir, read_events
from reports.rundir.events import as_emit, decode_event, events_of, times_of, unchecked
from reports.rundir.tail import Tail
from reports.rundir.vocabulary import Times
from reports.rundir.vocabulary.alarms import AlarmEvent
from reports.rundir.vocabulary.game_days import Ended

KEEP_BYTES = 16 << 20
"""Probe log size per canary, about 60,000 probes. The series keeps the windows of earlier weeks."""
Remembered = Literal["alarm", "monitor-incident", "unverified", "fault", "notify"]
NEEDED = {
    "alarm": {"name", "state"},
    "monitor-incident": {"name", "state", "began"},
    "unverified": {"name", "last_failure"},
    "fault": {"name", "state", "fault_kind", "targets"},
    "notify": {"receiver", "result", "notices"},
}
"""Events that are reloaded after a restart, and their required fields."""
REMEMBERED_BYTES = 64 << 20
"""How much of the event log is read back after a restart."""
EVENTS_BYTES = 2 << 20
"""The event log is rotated at this size, or at twice that of what still holds; one old file is kept."""


class TargetObserver(Protocol):
    """The interface for setting up, observing and cleaning up the cluster or endpoints that canaries monitor."""

    def prepare(self, table: str) -> Sequence[Endpoint]:
        """Set up the canaries' table and return the endpoints to probe. Raises user-facing errors."""

    def watch(self, fleet: CanaryFleet) -> None:
        """Start observing the target once the canaries run. :meth:`look` is then called several times a second."""

    def look(self, probes: Sequence[Probe]) -> None:
        """Poll the target and process the probes since the last call. Must not block."""

    def findings(self, now_s: float) -> Found:
        """Which of the target's ``findings`` hold. It is asked every second, and must not block."""

    def faults(self) -> Sequence[str]:
        """The names of those that are active in the target. Must not block."""

    def close(self) -> None:
        """Clean up, even if the canaries never started; idempotent."""


class Use(Protocol):
    """The monitor's use of a cluster."""

    def told(self) -> str | None:
        """The message left by whoever removed the cluster; None while it exists."""


@dataclass(frozen=True, slots=True)
class MonitorTarget:
    """The cluster or endpoints that canaries monitor. ``id`` names the run directory, reused after a restart."""

    id: str
    name: str
    """Display name, for messages."""
    canaries: tuple[str, ...]
    """One process each, in the zone of this name."""
    endpoints: tuple[Endpoint, ...]
    """As the canaries reach them."""
    credentials: Credentials
    launcher: Launcher
    plan: Plan
    observer: Callable[[CanaryRun], TargetObserver]
    each: str = ZONE
    """What the endpoints' names stand for: ``zone``, or ``endpoint`` if each is a database of its own."""
    registered: Callable[[], AbstractContextManager[Use | None]] = nullcontext
    """Makes this process known as a user of a cluster, for other commands to see."""
    routers: RouterMetrics = NO_ROUTERS
    findings: Sequence[FindingRule] = ()
    """The alarms on what its observer finds."""

    @property
    def label(self) -> str:
        """The label ``watched``. It is the name at the first start: receivers route by it, and IDs contain it."""
        return str(self.plan.extra.get("watched", self.name))


class EventListener(Protocol):
    """Receives every event of a canary run. Must not block."""

    def hear(self, event: Event) -> None:
        """Receive a logged event."""

    def follow(self, present: Present) -> None:
        """Receive what the monitor knows now, which also shows that alarms are still being evaluated."""

    def close(self) -> None:
        """Shut the listener down when the canaries end. Events emitted until this returns are still logged."""


class CanaryRun:
    """Owns the locked directory and event log of standalone canaries. ``again`` is the command to restart them."""

    _before: RunDir | None = None
    """The newest directory for the same target from before the last reboot."""

    def __init__(self, watched: MonitorTarget, out: Path, again: str = "", host: Host = THIS_HOST) -> None:
        self.watched = watched
        self.host = host
        self.owns_tables = False
        """Whether the directory records tables that these canaries created and that still exist."""
        self.fresh = False
        """Whether the directory was just created."""
        self.warnings: list[str] = []
        self.run = self._directory(out)
        self.backlog = Backlog(self.run.path, host)
        self._standing_bytes = 0
        self._lock = ExitStack()
        self._lock_directory()
        self._events = remember(self.run.events)
        self.log = EventLog(self.run.events, self.run.start_boot_s)
        self.first = self.fresh and self._before is None
        """Whether it is fresh and has no predecessor from before a reboot."""
        if self.fresh and self._before is not None:
            earlier = remember(self._before.events)
            self._events = [self._take_over(event) for event in (*open_incidents(earlier), *unfinished(earlier))]
        self.firing: set[str] = set()
        """Alarms that were firing when the previous canaries ended."""
        for event in events_of(AlarmEvent, self._events):
            (self.firing.add if event["state"] == "fired" else self.firing.discard)(event["name"])
        self._told: dict[str, tuple[str, ...]] = {}
        self.listener: EventListener | None = None
        self.receivers: NotifyFile | None = None
        """The notify file that is in force, if there is one."""
        self.update_plan(watched.plan)
        self.emit("run", state="begin", playbook="canaries", cluster=watched.id, again=again)

    @as_emit
    def emit(self, event: str, **fields: Any) -> None:
        """Append to the event log; thread-safe."""
        written = unchecked({**self._times(self.host.wall_s()), "event": event, **fields})
        self.backlog.write(partial(self._log, written))
        if moments := list(moments_of(written)):
            self.backlog.write(partial(record_moments, self.run.canaries, moments))
        if event == "alarm":
            self._told.pop(fields["name"], None)
        if self.listener is not None:
            self.listener.hear(written)

    def note_receipt(self, alarm: str, receiver: str) -> None:
        self._told[alarm] = tuple(sorted({*self.receivers_of(alarm), receiver}))

    def receivers_of(self, alarm: str) -> tuple[str, ...]:
        """Those that have accepted the message of an alarm that fires."""
        return self._told.get(alarm, ())

    def update_plan(self, plan: Plan) -> None:
        """Record what is watched now."""

        def update() -> None:
            stored = self.run.read_plan()
            current = msgspec.structs.replace(stored, title=plan.title, extra=stored.extra | plan.extra)
            if current != stored:
                _store_plan(self.run, current)

        self.backlog.write(update)

    def judged(self, present: Present) -> None:
        """Tell the listener what the monitor knows, after each look at the alarms."""
        if self.listener is not None:
            self.listener.follow(present)

    def remembered(self, *kinds: Remembered) -> list[Event]:
        """Return the events of the given kinds that earlier canary runs logged in this run directory."""
        return [event for event in self._events if event["event"] in kinds]

    def unfinished_alarms(self) -> dict[str, AlarmEvent]:
        """The last event of each alarm that earlier canaries left firing, by name."""
        return {event["name"]: event for event in events_of(AlarmEvent, unfinished(self.remembered("alarm")))}

    def restore(self, event: AlarmEvent) -> None:
        """Log again that an alarm of the earlier canaries has fired or cleared."""
        self._events.append(self._take_over(event))
        (self.firing.add if event["state"] == "fired" else self.firing.discard)(event["name"])

    def close(self, ended: Ended) -> None:
        """Log the end of the run and unlock."""
        if self.listener is not None:
            self.listener.close()
        self.emit("run", state="end", ended=ended, reason="")
        self.backlog.close()
        self.log.close()
        self._lock.close()

    def discard(self) -> None:
        """Close after a failed start, and remove the directory if it was just created."""
        self.close("error")
        if self.fresh and not self.owns_tables:
            shutil.rmtree(self.run.path, ignore_errors=True)

    def _directory(self, out: Path) -> RunDir:
        """Open the run directory that this target's canaries have used since the host booted, or create one."""
        suffix = f"-canaries-{self.watched.id}"
        for path in sorted(out.glob(f"*{suffix}"), reverse=True):
            try:
                found = RunDir.open(path)
                if found.read_plan().extra.get("boot_id") == self.host.boot_id():
                    return found
                self._before = self._before or found
            except Exception:
                continue  # not ours, or damaged: a new one does no harm
        path = (out / f"{self._now():%Y%m%dT%H%M%SZ}{suffix}").resolve()
        is_new = not path.exists()
        try:
            return self._create(path)
        except DISK_ERRORS as error:
            if is_new:
                shutil.rmtree(path, ignore_errors=True)
            problem = f"cannot make {path}: {getattr(error, 'strerror', error)}"
            if self._before is None:
                raise InputError(problem, hint="Choose another place with --out.") from error
        effect = "the live page has the clock from before the reboot; make room, and restart the canaries"
        self.warnings.append(f"{problem}. Alarms go on in {self._before.path}, but {effect}")
        return self._before

    def _create(self, path: Path) -> RunDir:
        run, plan = RunDir(path, self.host.now_s()), self.watched.plan
        path.mkdir(mode=0o700, parents=True, exist_ok=True)  # it has the beginnings of answers
        run.canaries.mkdir(exist_ok=True)
        if self._before is not None and self._before.path != path:
            _inherit(self._before, run)
        started = self._now().isoformat(timespec="seconds")
        extra = {**plan.extra, "boot_id": self.host.boot_id()}
        # Last, since a directory with a plan takes the place of its predecessor.
        _store_plan(run, msgspec.structs.replace(plan, started=started, start_boot_s=run.start_boot_s, extra=extra))
        self.fresh = True
        return run

    def _lock_directory(self) -> None:
        """Lock the directory, so that no two runs of canaries write it."""
        try:
            self._lock.enter_context(locked(self.run.path / ".lock", create=True, wait=False))
        except BlockingIOError as error:
            raise InputError(
                f"canaries watch {self.watched.name} already, into {self.run.path}",
                hint="`blackstart dashboard` shows them; use another --out to start more.",
            ) from error
        except OSError as error:
            raise InputError(f"cannot lock {self.run.path}: {error.strerror}", hint="Use another --out.") from error

    def _log(self, event: Event) -> None:
        self._rotate()
        self.log.write(event)

    def _rotate(self) -> None:
        """Rotate a full log, carrying over the current state so that readers need no other file."""
        path = self.run.events
        if not path.exists() or path.stat().st_size < max(EVENTS_BYTES, 2 * self._standing_bytes):
            return
        carried = msgspec.json.Encoder().encode_lines(standing(read_events(path)[0]))
        self._standing_bytes = len(carried)
        shutil.copyfile(path, path.with_suffix(".1.jsonl"))  # a crash must not find the log missing
        replace_file(path, carried)
        self.log.close()
        self.log = EventLog(path, self.run.start_boot_s)

    def _take_over(self, event: Event) -> Event:
        """Log an event of the past, keeping its wall-clock time."""
        copy = unchecked({**event, **self._times(event["wall"])})
        self.backlog.write(partial(self._log, copy))
        return copy

    def _times(self, wall_s: float) -> Times:
        return times_of(self.run.start_boot_s, wall_s - self.host.wall_of(0.0), wall_s)

    def _now(self) -> datetime:
        return datetime.fromtimestamp(self.host.wall_s(), UTC)


def _store_plan(run: RunDir, plan: Plan) -> None:
    """Synced, since a directory without its plan is not continued."""
    replace_file(run.plan, msgspec.json.format(msgspec.json.encode(plan)) + b"\n", sync=True)


def _inherit(before: RunDir, run: RunDir) -> None:
    """Carry history, waiting notifications and the list of tables to remove across a reboot."""
    for database in before.canaries.glob("*.sqlite"):
        copy_database(database, run.canaries / database.name)
    for path in (before.canaries / "endpoints.json", Spare(before.canaries / OUTBOX).path):
        with suppress(FileNotFoundError):
            shutil.copy(path, run.canaries)


def remember(path: Path) -> list[Event]:
    """Read the alarm, notification and fault events at the end of a log, in order."""
    events = []
    tail = Tail(path, REMEMBERED_BYTES)
    for line in tail.lines(2 * REMEMBERED_BYTES):
        try:
            event = decode_event(line)
        except msgspec.DecodeError:
            continue
        needed = NEEDED.get(event.get("event", ""))
        if needed is not None and needed <= event.keys():
            events.append(event)
    tail.close()
    return events


def unfinished(events: Iterable[Event]) -> list[Event]:
    """Select the alarm and notification events of alarms that fired and never cleared."""
    on: dict[str, list[Event]] = {}
    for event in events:
        if event["event"] == "alarm":
            held = [earlier for earlier in on.pop(event["name"], ()) if earlier.get("held")]
            if event["state"] == "fired":
                on[event["name"]] = [*held[:1], event]
        if event["event"] == "unverified" and event["name"] in on:
            on[event["name"]].append(event)
        if event["event"] == "notify":
            for notice in event.get("notices", ()):
                if notice["alarm"] in on:
                    on[notice["alarm"]].append(event | {"notices": [notice]})
    return [event for about in on.values() for event in about]


def open_incidents(events: Iterable[Event]) -> list[Event]:
    """Select the last event of each incident that is not over."""
    last = {event["name"]: event for event in events if event["event"] == "monitor-incident"}
    return [event for event in last.values() if event["state"] != "over"]


def standing(events: list[Event]) -> list[Event]:
    """Reduce an event log to the current state: the latest event of each subject that has not ended, by time."""
    last: dict[tuple[Any, ...], Event] = {}
    for event in events:
        kind = event.get("event")
        if kind not in ("alarm", "notify", "note", "unverified"):
            last[kind, event.get("group") or event.get("node") or event.get("name")] = event
    for event in unfinished(event for event in events if event.get("event") in NEEDED):
        last[event["event"], *(str(event.get(key)) for key in ("name", "held", "receiver", "result", "notices"))] = (
            event
        )
    standing = (event for event in last.values() if event.get("state") not in ("healed", "over"))
    return sorted(standing, key=lambda event: event["t"])
