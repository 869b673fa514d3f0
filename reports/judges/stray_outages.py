"""Finds the outages of writes that no fault's recovery shows, so that they are reported all the same. Pure."""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from reports.judges.metrics import is_good, is_slow
from reports.judges.pressure import Period
from reports.rundir import Chain, FaultRecord, Operation, Recovery, Step
from reports.rundir.history import CHANGES, REQUEST
from reports.rundir.verdict import Outage

OUTAGE_MIN_S = 1.0
"""Splits and moves of replicas hold writes up for less."""
ROUNDING_S = 0.002


def stray_outages(
    gaps: Mapping[str, Sequence[Period]],
    faults: Sequence[FaultRecord],
    recoveries: Sequence[Recovery],
    load: Sequence[Operation],
    start_ns: int,
) -> list[Outage]:
    """Those from the first fault on, by time. ``gaps`` are by table; of several at once, the longest stands for all."""
    injected = [fault for fault in faults if fault.injected_s is not None]
    stopped_s = {recovery.fault: recovery.writes_stopped_s or 0.0 for recovery in recoveries}
    first_s = min((fault.injected_s or 0.0 for fault in injected), default=math.inf)
    troubles_s = sorted(_troubles_s(load, start_ns))
    long = [(end - begin, begin, end, table) for table, own in gaps.items() for begin, end in own]
    outages: list[Outage] = []
    for lasted_s, begin_s, end_s, table in sorted((it for it in long if it[0] >= OUTAGE_MIN_S), reverse=True):
        active = [fault.name for fault in injected if _overlaps(fault, begin_s, end_s)]
        is_shown = any(stopped_s.get(name, 0.0) + ROUNDING_S >= lasted_s for name in active)
        is_listed = any(it.began_s < end_s and begin_s < it.began_s + it.lasted_s for it in outages)
        was_idle = bisect_left(troubles_s, begin_s) == bisect_left(troubles_s, end_s)
        if end_s > first_s and not (is_shown or is_listed or was_idle):
            outages.append(Outage(began_s=round(begin_s, 3), lasted_s=round(lasted_s, 3), table=table, faults=active))
    return sorted(outages, key=lambda outage: outage.began_s)


def _troubles_s(load: Sequence[Operation], start_ns: int) -> Iterator[float]:
    """When those requests were due that failed or waited, and that may have been writes."""
    for operation in load:
        if (operation.op in CHANGES or operation.op == REQUEST) and (not is_good(operation) or is_slow(operation)):
            yield (operation.intended_ns - start_ns) / 1e9


def _overlaps(fault: FaultRecord, begin_s: float, end_s: float) -> bool:
    return (fault.injected_s or 0.0) < end_s and (fault.healed_s is None or begin_s <= fault.healed_s)


def without_denial(recovery: Recovery, outages: Sequence[Outage]) -> Recovery:
    """Of a fault that was active during such an outage, nobody can say that writes never stopped."""
    if not any(recovery.fault in outage.faults for outage in outages):
        return recovery
    return replace(recovery, worst=_in_doubt(recovery.worst), typical=_in_doubt(recovery.typical))


def _in_doubt(chain: Chain | None) -> Chain | None:
    return replace(chain, writes=Step()) if chain is not None and chain.writes.state == "kept" else chain
