"""Plays a stored run back into the picture's state, and takes the picture at chosen moments. Pure."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

from reports.judges.judge import Evidence
from reports.judges.words.wording import declared_zones
from reports.render.picture.recent import CanarySecond, RecentProbes
from reports.render.picture.state import HISTORY_S, MALFORMED, SystemState
from reports.render.picture.zones import NodeChip, Picture, ZoneCard
from reports.rundir import Event, Probe

STEPS_MAX: Final = 1200
"""Of a longer run, not every second has a frame."""
CHANGES_MAX: Final = 1200
CHANGES: Final = {
    "fault": ("injected", "healed"),
    "corruption": ("injected", "repaired", "gone"),
    "alarm": ("fired", "cleared"),
    "alert": ("firing",),
}
"""The states of events that get a frame of their own, since they may be over before the next step."""


class Frame(NamedTuple):
    """The picture at one moment of a run, with the faults and alarms of that moment."""

    at_s: float
    zones: list[ZoneCard]
    regional: list[NodeChip]
    """The nodes that are in none of these zones."""
    lately: str
    faults: list[str]
    alarms: list[str] | None
    """Those that fire; None once the canaries have ended."""
    groups: int
    groups_below: int
    """The replication groups that have fewer than three durable replicas."""

    @property
    def nodes(self) -> list[NodeChip]:
        return [*(node for zone in self.zones for rack in zone.racks for node in rack.nodes), *self.regional]

    @property
    def harm(self) -> tuple[int, ...]:
        """How much is broken, the weightiest first."""
        broken = sum(bool(node.word) for node in self.nodes)
        failing_zones = sum(zone.tone == "bad" for zone in self.zones)
        return broken, len(self.faults), len(self.alarms or ()), self.groups_below, failing_zones


def changes_s(events: Sequence[Event], begin_s: float, end_s: float) -> list[float]:
    """The moments at which a fault, damage or an alarm began or ended. Of too many, an even sample."""
    times_s = set()
    for event in events:
        if event.get("state") in CHANGES.get(str(event.get("event")), ()) and begin_s <= event["t"] <= end_s:
            times_s.add(event["t"])
    stride = max(1, math.ceil(len(times_s) / CHANGES_MAX))
    return sorted(times_s)[::stride]


def steps_s(begin_s: float, end_s: float) -> list[float]:
    """Evenly spaced whole seconds, and the end."""
    step_s = max(1, math.ceil((end_s - begin_s) / STEPS_MAX))
    return [*range(math.ceil(begin_s), math.ceil(end_s), step_s), end_s]


def frames(evidence: Evidence, events: Sequence[Event], moments_s: Sequence[float]) -> Iterator[Frame]:
    """A frame for each of the ascending moments, made of only what had been recorded by then."""
    playback = _Playback(evidence, events)
    for at_s in moments_s:
        playback.advance(at_s)
        yield playback.frame(at_s)


def most_telling(shown: Sequence[Frame]) -> int:
    """The index of the frame in which most is broken. Of equal ones the middle one, when the canaries have seen it."""
    harms = [frame.harm for frame in shown]
    worst = max(harms)
    indices = [index for index, harm in enumerate(harms) if harm == worst]
    return indices[len(indices) // 2]


class _Playback:
    def __init__(self, evidence: Evidence, events: Sequence[Event]) -> None:
        self._start_boot_s = evidence.run.start_boot_s
        self._state = SystemState(plan=evidence.plan)
        self._seconds: dict[int, CanarySecond] = {}
        self._events = deque(events)
        self._probes = deque(sorted(evidence.probes, key=self._recorded_s))
        zones = declared_zones(self._state.nodes)
        self._zones = sorted(zones | {probe.endpoint_az for probe in evidence.probes})

    def _recorded_s(self, probe: Probe) -> float:
        """A probe is on record only once it has been answered or given up."""
        return probe.boot - self._start_boot_s + probe.ms / 1000

    def advance(self, to_s: float) -> None:
        while self._events and self._events[0]["t"] <= to_s:
            event = self._events.popleft()
            with suppress(*MALFORMED):  # as on the live page
                self._state.apply(event["t"], event)
        while self._probes and self._recorded_s(self._probes[0]) <= to_s:
            self._take(self._probes.popleft())

    def _take(self, probe: Probe) -> None:
        sent_s = probe.boot - self._start_boot_s
        self._state.take_answer(sent_s, probe)
        self._seconds.setdefault(int(sent_s), CanarySecond()).count(probe)
        if len(self._seconds) > HISTORY_S + 1:
            del self._seconds[next(iter(self._seconds))]

    def frame(self, at_s: float) -> Frame:
        state = self._state
        stopped, alarms = "of the run", None
        if not state.canaries_ended:
            stopped, alarms = "", [alarm.name for alarm in state.firing()]
        recent = RecentProbes(self._seconds, at_s, state.window_s, stopped)
        picture = Picture(state, recent, at_s)
        groups = groups_below = 0
        if state.redundancy:
            _, groups, groups_below = state.redundancy[-1]
        return Frame(
            at_s,
            [picture.zone(az) for az in self._zones],
            [picture.node(node) for node in state.nodes if node.az not in self._zones],
            recent.said,
            [fault.name for fault in state.active_faults()],
            alarms,
            groups,
            groups_below,
        )
