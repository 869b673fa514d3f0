"""Aggregates the last seconds of canary probes, from which the dashboard takes all its current values. Pure."""

from __future__ import annotations

import math
from typing import Final, NamedTuple

from canaries.alarms.availability import Window
from canaries.dashboard.seconds import ProbeSecond
from canaries.dashboard.state import PageState
from canaries.dashboard.words import (
    FileSigns,
    over,
    silence,
)
from reports.phrases import span

WINDOW_S: Final = 10.0
"""Over which the page's figures are taken, unless the canaries' own windows are longer."""


class Lately(NamedTuple):
    """Probe counts of the most recent seconds. Pending probes are missing, so the last second is incomplete."""

    window: Window
    seconds: list[ProbeSecond]
    said: str
    """Which time that is, after the words "in the last"."""


def lately_of(state: PageState, seen: FileSigns) -> Lately:
    """Sum the recent probe counts in a window that ends now, or at the last probe if the canaries have stopped."""
    probed = [number for number, second in state.seconds.items() if second.probes]
    past = (
        " on record"
        if silence(state, seen) is not None
        else " of the run"
        if state.canaries_ended or over(state)
        else ""
    )
    end_s = max(probed) + 1.0 if past and probed else seen.now_s
    # Canaries that try something once a minute have nothing to show for most stretches of ten seconds.
    length_s = max(WINDOW_S, min(state.window_s, end_s - min(probed, default=0)))
    window = Window(end_s - length_s, end_s)
    seconds = [state.seconds[number] for number in probed if math.floor(window.begin_s) <= number <= math.ceil(end_s)]
    for second in seconds:
        for pair, (sent, good) in second.probes.items():
            window.put((*pair, ""), sent, good)
    return Lately(window, seconds, span(length_s).removesuffix(" 00 s") + past)
