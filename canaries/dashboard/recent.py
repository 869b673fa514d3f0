"""Aggregates the last seconds of canary probes, from which the dashboard takes all its current values. Pure."""

from __future__ import annotations

from typing import NamedTuple

from canaries.alarms.availability import Window
from canaries.dashboard.seconds import ProbeSecond
from canaries.dashboard.state import PageState
from canaries.dashboard.words import (
    FileSigns,
    over,
    silence,
)
from reports.render.picture.recent import RecentProbes


class Lately(NamedTuple):
    """Probe counts of the most recent seconds. Pending probes are missing, so the last second is incomplete."""

    window: Window
    seconds: list[ProbeSecond]
    said: str
    """Which time that is, after the words "in the last"."""
    probes: RecentProbes
    """The same probes, for the picture of the zones."""


def lately_of(state: PageState, seen: FileSigns) -> Lately:
    """Sum the recent probe counts in a window that ends now, or at the last probe if the canaries have stopped."""
    stopped = ""
    if silence(state, seen) is not None:
        stopped = "on record"
    elif state.canaries_ended or over(state):
        stopped = "of the run"
    recent = RecentProbes(state.seconds, seen.now_s, state.window_s, stopped)
    window = Window(recent.begin_s, recent.end_s)
    seconds = [state.seconds[number] for number in recent.numbers]
    for az, by_canary in recent.counts.items():
        for canary, (sent, good) in by_canary.items():
            window.put((canary, az, ""), sent, good)
    return Lately(window, seconds, recent.said, recent)
