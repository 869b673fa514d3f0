"""``events.jsonl``: the one timeline of a run, a JSON object a line.

:mod:`reports.rundir.vocabulary` has the events and their fields. A new one also joins :data:`Event` and :class:`Emit`.
Unknown events and fields are kept and shown, never refused: the vocabulary grows.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Callable, Iterable, Mapping
from functools import cache
from pathlib import Path
from typing import Any, Literal, Protocol, TypeGuard, TypeVar, Unpack, cast, get_args, get_type_hints, overload

import msgspec

from blackstart._shared import timekeeping
from blackstart._shared.masking.known import KNOWN
from reports.rundir.clock import boot_ns
from reports.rundir.vocabulary import Times, alarms, database, drills, game_days

Event = (
    game_days.RunEvent
    | game_days.PhaseEvent
    | game_days.FaultEvent
    | game_days.CorruptionEvent
    | game_days.NodeStateEvent
    | game_days.LeaderEvent
    | game_days.PodsEvent
    | game_days.PodChangeEvent
    | game_days.LoadEvent
    | game_days.ProbeEvent
    | game_days.NoteEvent
    | game_days.PageEvent
    | game_days.SectionEvent
    | game_days.SummaryEvent
    | drills.LobbyEvent
    | drills.IncidentEvent
    | drills.DeadlineEvent
    | drills.AwaitedEvent
    | drills.RemainsEvent
    | drills.StepEvent
    | drills.RestartEvent
    | alarms.CanariesEvent
    | alarms.CanaryEvent
    | alarms.WindowEvent
    | alarms.AlarmEvent
    | alarms.UnverifiedEvent
    | alarms.MonitorIncidentEvent
    | alarms.CustomersEvent
    | alarms.ServedEvent
    | alarms.NotifyEvent
    | alarms.AlertsEvent
    | alarms.AlertEvent
    | database.RedundancyEvent
    | database.CopiesEvent
    | database.ReplicasEvent
    | database.PartitionEvent
    | database.SplitEvent
    | database.HeatEvent
    | database.NodeAddedEvent
    | database.DrainedEvent
    | database.FullDisksEvent
    | database.ShiftEvent
    | database.AdmissionEvent
    | database.DeploymentEvent
    | database.VerifiedEvent
    | database.ReplicaDamageEvent
    | database.ArchiveDamageEvent
    | database.ArchiveRepairedEvent
)
"""A line of the timeline. Comparing ``event["event"]`` narrows it; so does :func:`is_a`."""
OneEvent = TypeVar("OneEvent", bound=Event)
Reader = TypeVar("Reader")


class Emit(Protocol):
    """``emit(event, **fields)`` writes an event to the run's timeline."""

    @overload
    def __call__(self, event: Literal["run"], /, **fields: Unpack[game_days.RunEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["phase"], /, **fields: Unpack[game_days.PhaseEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["fault"], /, **fields: Unpack[game_days.FaultEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["corruption"], /, **fields: Unpack[game_days.CorruptionEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["node"], /, **fields: Unpack[game_days.NodeStateEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["leader"], /, **fields: Unpack[game_days.LeaderEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["pods"], /, **fields: Unpack[game_days.PodsEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["pod"], /, **fields: Unpack[game_days.PodChangeEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["load"], /, **fields: Unpack[game_days.LoadEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["probe"], /, **fields: Unpack[game_days.ProbeEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["note"], /, **fields: Unpack[game_days.NoteEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["page"], /, **fields: Unpack[game_days.PageEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["section"], /, **fields: Unpack[game_days.SectionEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["summary"], /, **fields: Unpack[game_days.SummaryEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["lobby"], /, **fields: Unpack[drills.LobbyEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["incident"], /, **fields: Unpack[drills.IncidentEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["deadline"], /, **fields: Unpack[drills.DeadlineEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["awaited"], /, **fields: Unpack[drills.AwaitedEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["remains"], /, **fields: Unpack[drills.RemainsEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["step"], /, **fields: Unpack[drills.StepEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["restart"], /, **fields: Unpack[drills.RestartEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["canaries"], /, **fields: Unpack[alarms.CanariesEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["canary"], /, **fields: Unpack[alarms.CanaryEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["window"], /, **fields: Unpack[alarms.WindowEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["alarm"], /, **fields: Unpack[alarms.AlarmEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["unverified"], /, **fields: Unpack[alarms.UnverifiedEvent]) -> object: ...
    @overload
    def __call__(
        self, event: Literal["monitor-incident"], /, **fields: Unpack[alarms.MonitorIncidentEvent]
    ) -> object: ...
    @overload
    def __call__(self, event: Literal["customers"], /, **fields: Unpack[alarms.CustomersEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["served"], /, **fields: Unpack[alarms.ServedEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["notify"], /, **fields: Unpack[alarms.NotifyEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["alerts"], /, **fields: Unpack[alarms.AlertsEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["alert"], /, **fields: Unpack[alarms.AlertEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["redundancy"], /, **fields: Unpack[database.RedundancyEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["copies"], /, **fields: Unpack[database.CopiesEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["replicas"], /, **fields: Unpack[database.ReplicasEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["partition"], /, **fields: Unpack[database.PartitionEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["split"], /, **fields: Unpack[database.SplitEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["heat"], /, **fields: Unpack[database.HeatEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["node-added"], /, **fields: Unpack[database.NodeAddedEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["drained"], /, **fields: Unpack[database.DrainedEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["full-disks"], /, **fields: Unpack[database.FullDisksEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["shift"], /, **fields: Unpack[database.ShiftEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["admission"], /, **fields: Unpack[database.AdmissionEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["deployment"], /, **fields: Unpack[database.DeploymentEvent]) -> object: ...
    @overload
    def __call__(self, event: Literal["verified"], /, **fields: Unpack[database.VerifiedEvent]) -> object: ...
    @overload
    def __call__(
        self, event: Literal["replica-damage"], /, **fields: Unpack[database.ReplicaDamageEvent]
    ) -> object: ...
    @overload
    def __call__(
        self, event: Literal["archive-damage"], /, **fields: Unpack[database.ArchiveDamageEvent]
    ) -> object: ...
    @overload
    def __call__(
        self, event: Literal["archive-repaired"], /, **fields: Unpack[database.ArchiveRepairedEvent]
    ) -> object: ...


PHASES: tuple[game_days.Phase, ...] = get_args(game_days.Phase)
UNSEEN = "while nobody watched"
"""The detail of a fault that was healed at some time between two runs of canaries."""
_encode = msgspec.json.Encoder().encode
_decode = msgspec.json.Decoder(dict[str, Any]).decode


def unchecked(line: Mapping[str, object]) -> Event:
    """Take a line for an event as it is: one that was stored, or whose fields :class:`Emit` has vouched for."""
    return cast(Event, line)


def decode_event(line: bytes | str) -> Event:
    """Any JSON object will do. Raises :class:`msgspec.DecodeError`."""
    return unchecked(_decode(line))


def as_emit(write: Callable[..., object]) -> Emit:
    """Decorates a function or method that takes any event, so that the type checker checks its callers."""
    return write


@cache  # on first use, since the load's drivers import this module and read no event
def _names() -> dict[type, str]:
    return {kind: get_args(get_type_hints(kind)["event"])[0] for kind in get_args(Event)}


def is_a(event: Event, kind: type[OneEvent]) -> TypeGuard[OneEvent]:
    """Unlike a comparison of ``event["event"]``, this bears a stored line that has no name."""
    return event.get("event") == _names()[kind]


def events_of(kind: type[OneEvent], events: Iterable[Event]) -> list[OneEvent]:
    return [event for event in events if is_a(event, kind)]


def handling(
    kind: type[OneEvent], handler: Callable[[Reader, float, OneEvent], None]
) -> tuple[str, Callable[[Reader, float, Any], None]]:
    """An item of a table of methods by the event's name. The type checker sees to it that the two belong together."""
    return _names()[kind], handler


def times_of(start_boot_s: float, boot_s: float | None = None, wall_s: float | None = None) -> Times:
    """The three times with which an event begins. By default it happens now."""
    now = boot_ns() / 1e9
    boot = now if boot_s is None else boot_s
    wall = timekeeping.wall_s() - (now - boot) if wall_s is None else wall_s
    return {"t": round(boot - start_boot_s, 6), "boot": round(boot, 6), "wall": round(wall, 6)}


class EventLog:
    """Appends events; each is one ``write`` in append mode, so threads and processes may share the file.

    ``start_boot_s`` is the boot-clock second at which the run began (``t`` = 0); :class:`reports.rundir.RunDir` fills
    it in. ``append`` returns the event as written, so that live displays need not read it back.
    """

    def __init__(self, path: str | os.PathLike[str], start_boot_s: float) -> None:
        self.path = Path(path)
        self.start_boot_s = start_boot_s
        self._fd = os.open(self.path, os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC, 0o644)
        self._unended = False
        size = os.fstat(self._fd).st_size
        if size and os.pread(self._fd, 1, size - 1) != b"\n":
            self._unended = True  # a predecessor was killed in the middle of a line

    def append(self, event: str, *, boot_s: float | None = None, wall_s: float | None = None, **fields: Any) -> Event:
        """Write one event that happened now, or at ``boot_s`` on the boot clock.

        A simulated run gives ``wall_s``, too, so that nothing of this machine's clocks is in its events.
        """
        return self.write(unchecked({**times_of(self.start_boot_s, boot_s, wall_s), "event": event, **fields}))

    def write(self, line: Event) -> Event:
        """Write an event that has its times, without secrets."""
        text = _encode(line).decode()
        if (masked := KNOWN.mask_json(text)) != text:
            line = decode_event(masked)
        data = masked.encode() + b"\n"
        if self._unended:
            data = b"\n" + data
        self._unended = os.write(self._fd, data) < len(data)
        if self._unended:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), str(self.path))
        return line

    def close(self) -> None:
        """Close the file; idempotent."""
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1

    def __enter__(self) -> EventLog:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def read_events(path: str | os.PathLike[str]) -> tuple[list[Event], list[str]]:
    """All events by time, and a sentence for each line that could not be read (a torn last line is one of them).

    A missing file is an empty timeline.
    """
    where = Path(path)
    if not where.exists():
        return [], []
    events: list[Event] = []
    problems: list[str] = []
    for number, line in enumerate(where.read_bytes().split(b"\n"), 1):
        if not line.strip():
            continue
        try:
            events.append(decode_event(line))
        except msgspec.DecodeError as error:
            problems.append(f"{where.name} line {number}: {error}")
    events.sort(key=_time_of)
    return events, problems


def _time_of(event: Event) -> float:
    t = event.get("t", event.get("boot", 0.0))
    return float(t) if isinstance(t, int | float) else 0.0
