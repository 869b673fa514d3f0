"""Decides which fault an alarm is about, so that its delay is counted from that one. Pure.

It goes by when the alarm's condition began, not by when it fired: a later fault must not make a late alarm prompt.
"""

from __future__ import annotations

from collections.abc import Sequence

from reports.judges.pressure import Period
from reports.rundir import FaultRecord


def by_windows(faults: Sequence[FaultRecord], bad_windows: Sequence[Period], fired_s: float) -> FaultRecord | None:
    """The fault with which the bad windows began that led to the firing. Without any, as :func:`by_moment`."""
    earlier = sorted((window for window in bad_windows if window[0] < fired_s), reverse=True)
    if not earlier:
        return by_moment(faults, fired_s)
    begin_s, end_s = earlier[0]
    for window in earlier[1:]:
        # One good window between two bad ones does not keep an alarm from firing.
        if round((begin_s - window[1]) / (end_s - begin_s)) > 1:
            break
        begin_s, end_s = window
    active = _active(faults, begin_s, min(end_s, fired_s))
    new = [fault for fault in active if _injected_s(fault) >= begin_s]
    if new:
        return min(new, key=_injected_s)
    return max(active, key=_injected_s, default=_last_ended(faults, begin_s))


def by_moment(faults: Sequence[FaultRecord], onset_s: float) -> FaultRecord | None:
    """The oldest fault that was active at a moment, since nothing tells them apart; or else the last that had ended."""
    return min(_active(faults, onset_s, onset_s), key=_injected_s, default=_last_ended(faults, onset_s))


def _active(faults: Sequence[FaultRecord], begin_s: float, end_s: float) -> list[FaultRecord]:
    begun = [fault for fault in faults if fault.injected_s is not None and fault.injected_s <= end_s]
    return [fault for fault in begun if fault.healed_s is None or fault.healed_s >= begin_s]


def _last_ended(faults: Sequence[FaultRecord], at_s: float) -> FaultRecord | None:
    ended = [fault for fault in _active(faults, 0.0, at_s) if fault.healed_s is not None]
    return max(ended, key=lambda fault: fault.healed_s or 0.0, default=None)


def _injected_s(fault: FaultRecord) -> float:
    return fault.injected_s or 0.0
