"""Computes a run's request rates, latency, availability and recovery from each fault, from its history and events.

An operation is *good* when it succeeded or its condition rightly failed; availability is the share of good ones among
all that were sent. The final reads (``final``) are part of no figure. Latency counts from the intended send time, so
that a client that had to wait for a stuck one does not hide the wait (coordinated omission).
"""

from __future__ import annotations

import math
import re
from bisect import bisect
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from blackstart._shared.aws import partition_hash
from blackstart._shared.phrases import distinct
from blackstart.history import NEVER_NS
from reports.judges.harm.work import is_work
from reports.rundir import (
    Availability,
    Event,
    FaultRecord,
    LoadSummary,
    Operation,
    Recovery,
    locust,
)
from reports.rundir.events import events_of, is_a
from reports.rundir.history import CHANGES, JOURNEYS
from reports.rundir.vocabulary.database import RedundancyEvent
from reports.rundir.vocabulary.game_days import FaultEvent, LeaderEvent, PodsEvent

SLICES = 4
"""Slices of the key space in which "time without writes" is measured; a new table has this many partitions, of equal
shares of the hash space, so one stuck partition shows even while the others serve."""


SLOW_S = 0.25
"""Latency above which even a good answer is slow."""

ANSWERS_ONLY = frozenset({"api-fault", "surge", "restore"})
"""Kinds of faults that hit nothing but answers to clients: no partition loses a copy or a leader by them."""

WITHOUT_RECOVERY = frozenset({"bit-rot", "deploy", "restore", "restore-backup", "upgrade"})
"""Kinds of faults that have checks of their own in place of a recovery time."""


@dataclass(slots=True)
class Second:
    """Outcome counts and latencies of the operations that were scheduled in one second of the run."""

    sent: int = 0
    good: int = 0
    failed: int = 0
    unknown: int = 0
    skipped: int = 0
    latencies_ms: list[float] = field(default_factory=list)
    by_az: dict[str, list[int]] = field(default_factory=dict)
    """Zone: [sent, good]."""
    prompt: int = 0
    """Good, and not slow."""


def percentile(values: Sequence[float], share: float) -> float | None:
    """The nearest-rank percentile of ``values``; None if there are none. Sorts a copy."""
    if not values:
        return None
    ordered = sorted(values)
    return ordered[max(0, math.ceil(share * len(ordered)) - 1)]


def load_operations(operations: Iterable[Operation]) -> list[Operation]:
    """The operations that the load sent, without the final verification reads."""
    of_this_run = (operation for operation in operations if not operation.is_earlier)
    return [operation for operation in of_this_run if not operation.is_final and operation.table != JOURNEYS]


def declared_writes(operations: Iterable[Operation]) -> list[Operation]:
    """The writes of journeys, and those that a locustfile declares."""
    of_load = (operation for operation in operations if not (operation.is_earlier or operation.is_final))
    return [operation for operation in of_load if operation.table == JOURNEYS and operation.op in CHANGES]


def is_good(operation: Operation) -> bool:
    """Whether an operation counts as available: it succeeded, failed its condition, or was cancelled."""
    return operation.outcome == "ok" or operation.condition_failed or operation.cancelled


def is_slow(operation: Operation) -> bool:
    """Whether an operation took longer than :data:`SLOW_S`, counted from its scheduled time."""
    return operation.answered_ns - operation.intended_ns > SLOW_S * 1e9


def timeline(operations: Sequence[Operation], skipped: Mapping[int, int], start_ns: int) -> list[Second]:
    """Aggregate the load's operations into per-second statistics, from second 0 to the last, without gaps."""
    seconds: list[Second] = []
    for operation in operations:
        second = _at(seconds, max(0, (operation.intended_ns - start_ns) // 1_000_000_000))
        zone = second.by_az.setdefault(operation.az, [0, 0])
        second.sent += 1
        zone[0] += 1
        if is_good(operation):
            second.good += 1
            second.prompt += not is_slow(operation)
            zone[1] += 1
        elif operation.outcome == "unknown":
            second.unknown += 1
        else:
            second.failed += 1
        if operation.answered_ns != NEVER_NS:
            second.latencies_ms.append((operation.answered_ns - operation.intended_ns) / 1e6)
    for number, count in skipped.items():
        if number >= 0:
            _at(seconds, number).skipped += count
    return seconds


def _at(seconds: list[Second], number: int) -> Second:
    while len(seconds) <= number:
        seconds.append(Second())
    return seconds[number]


def read_load_statistics(directory: Path, start_boot_s: float) -> tuple[int, int, dict[int, int]]:
    """Read ``load/*.jsonl``; return the totals of sent and successful operations, and the skipped ones by second.

    A line's ``boot`` places it; ``second`` counts from the beginning of the load. Lines without ``second`` are no
    windows (the totals at the end, which would count everything twice).
    """
    sent = ok = 0
    skipped: dict[int, int] = {}
    for file in sorted(directory.glob("*.jsonl")) if directory.is_dir() else []:
        for line in file.read_bytes().splitlines():
            try:
                entry = msgspec.json.decode(line, type=_LoadLine)
            except msgspec.DecodeError:
                continue  # totals, or a torn last line
            sent, ok = sent + entry.sent, ok + entry.ok
            if entry.skipped:
                second = int(entry.boot - start_boot_s)
                skipped[second] = skipped.get(second, 0) + entry.skipped
    return sent, ok, skipped


class _LoadLine(msgspec.Struct):
    second: float
    boot: float
    sent: int = 0
    ok: int = 0
    skipped: int = 0


def summarise(operations: Sequence[Operation], skipped: int) -> LoadSummary:
    """Totals of the load; rates are over the time from the first to the last intended arrival."""
    if not operations:
        return LoadSummary(skipped=skipped)
    intended = [operation.intended_ns for operation in operations]
    duration_s = max((max(intended) - min(intended)) / 1e9, 1.0)
    good = sum(1 for operation in operations if is_good(operation))
    latencies = [(o.answered_ns - o.intended_ns) / 1e6 for o in operations if o.answered_ns != NEVER_NS]
    unknown = sum(1 for operation in operations if operation.outcome == "unknown")
    return LoadSummary(
        operations=len(operations),
        acknowledged_writes=sum(1 for o in operations if o.outcome == "ok" and o.op in CHANGES),
        failed=len(operations) - good - unknown,
        timed_out=sum(1 for operation in operations if _timed_out(operation)),
        overdue=sum(1 for operation in operations if operation.outcome == "fail" and is_work(operation.key)),
        unknown=unknown,
        skipped=skipped,
        offered_per_second=round((len(operations) + skipped) / duration_s, 1),
        per_second=round(good / duration_s, 1),
        p50_ms=_rounded(percentile(latencies, 0.5)),
        p99_ms=_rounded(percentile(latencies, 0.99)),
        max_ms=_rounded(max(latencies, default=None)),
        of_locustfile=sum(1 for operation in operations if locust.is_its_table(operation.table)),
        writes_of_locustfile=sum(1 for o in operations if o.outcome == "ok" and locust.is_write(o)),
    )


def _timed_out(operation: Operation) -> bool:
    """Whether an operation failed for want of a connection in time. Each database's driver has its own words for it."""
    if operation.outcome != "fail" or is_good(operation):
        return False
    return re.search("timeout|timed out", operation.error or "", re.IGNORECASE) is not None


def _rounded(value: float | None) -> float | None:
    return None if value is None else round(value, 3)


def availability(
    operations: Sequence[Operation], faults: Sequence[FaultRecord] = (), start_ns: int = 0
) -> Availability:
    """Compute the success rate overall, during faults, and by zone, endpoint and operation type that had requests."""
    counts: dict[tuple[str, str], list[int]] = {}
    for operation in operations:
        good = is_good(operation)
        for key in (("", ""), ("az", operation.az), ("endpoint", operation.endpoint), ("op", operation.op)):
            count = counts.setdefault(key, [0, 0])
            count[0] += 1
            count[1] += good
    shares = {key: round(good / sent, 6) for key, (sent, good) in sorted(counts.items())}

    def by(kind: str) -> dict[str, float]:
        return {name: share for (what, name), share in shares.items() if what == kind and name}

    during = _during_faults(faults, operations, start_ns)
    good_during = sum(map(is_good, during))
    return Availability(
        overall=shares.get(("", "")),
        by_az=by("az"),
        by_endpoint=by("endpoint"),
        by_operation=by("op"),
        during_faults=round(good_during / len(during), 6) if during else None,
        sent_during_faults=len(during),
        failed_during_faults=len(during) - good_during,
    )


def _during_faults(faults: Sequence[FaultRecord], operations: Sequence[Operation], start_ns: int) -> list[Operation]:
    """The operations that were due while any fault was active."""
    active = [fault for fault in faults if fault.injected_s is not None]
    injected = sorted(start_ns + (fault.injected_s or 0.0) * 1e9 for fault in active)
    healed = sorted(start_ns + fault.healed_s * 1e9 for fault in active if fault.healed_s is not None)
    return [o for o in operations if bisect(injected, o.intended_ns) > bisect(healed, o.intended_ns)]


def fault_records(events: Iterable[Event]) -> list[FaultRecord]:
    """Build a record of each fault from its ``fault`` events, in order of first mention. One that comes after another
    of the same name was healed is a fault of its own."""
    stories: dict[str, dict[str, object]] = {}
    names: dict[str, str] = {}
    in_place_s: dict[str, float] = {}
    is_on_pods = False
    for event in events:
        is_on_pods |= is_a(event, PodsEvent)
        if not is_a(event, FaultEvent):
            continue
        told, state = str(event.get("name", "?")), event.get("state")
        name = names.get(told, told)
        if state == "injecting" and "healed_s" in stories.get(name, {}):
            name = distinct(told, stories)
        names[told] = name
        story = stories.setdefault(name, {"name": name, "kind": str(event.get("fault_kind", "?")), "targets": []})
        if event.get("targets"):
            story["targets"] = [str(target) for target in event["targets"]]
        if state in ("injecting", "injected"):
            # the effect begins somewhere between the two; what the cluster did counts from the earlier
            story.setdefault("injected_s", event["t"])
            story.setdefault("effect", "not-confirmed")
            in_place_s[name] = event["t"]
        elif state == "healing" and is_on_pods and name in in_place_s:
            story.setdefault("lasted_s", round(event["t"] - in_place_s[name], 3))
        elif state == "healed":
            story["healed_s"] = event["t"]
        if state in ("confirmed", "not-confirmed", "mismatch", "skipped"):
            story["effect"] = state
            story["hits"] = event.get("hits")
        if event.get("detail"):
            story["detail"] = str(event["detail"])
    return [msgspec.convert(story, FaultRecord) for story in stories.values()]


def recoveries(
    faults: Sequence[FaultRecord],
    events: Sequence[Event],
    operations: Sequence[Operation],
    start_ns: int,
    slices: int = SLICES,
) -> list[Recovery]:
    """Recovery times of each injected fault, except disk corruption, deployments and restores."""
    gaps = write_gaps(operations, start_ns, slices)
    struck = [fault for fault in faults if fault.injected_s is not None and fault.kind not in WITHOUT_RECOVERY]
    return [_recovery(fault, events, gaps) for fault in struck]


def _recovery(fault: FaultRecord, events: Sequence[Event], gaps: Sequence[tuple[float, float]]) -> Recovery:
    injected = fault.injected_s or 0.0
    healed = fault.healed_s
    until = math.inf if healed is None else healed
    # A gap that begins after the revert belongs to another fault.
    stopped = [end - begin for begin, end in gaps if end > injected and begin < until]
    writes_stopped_s = _rounded(max(stopped, default=None))
    if fault.kind in ANSWERS_ONLY:
        return Recovery(fault=fault.name, writes_stopped_s=writes_stopped_s, redundancy_lost=False)
    detected = next((e["t"] for e in events if injected <= e["t"] <= until and _shows_trouble(e)), None)
    below = _short_of_replicas(events, injected, until)
    restored = None if below is None else next((e["t"] for e in events if e["t"] >= below and _is_full(e)), None)
    whole = None if below is None else next((e["t"] for e in events if e["t"] >= below and _is_whole(e)), None)
    return Recovery(
        fault=fault.name,
        detected_s=_since(detected, injected),
        writes_stopped_s=writes_stopped_s,
        redundancy_s=_since(restored, injected),
        redundancy_after_heal_s=_after(restored, healed),
        redundancy_lost=below is not None if any(is_a(e, RedundancyEvent) for e in events) else None,
        whole_s=_since(whole, injected),
        whole_after_heal_s=_after(whole, healed),
    )


def _after(moment: float | None, healed: float | None) -> float | None:
    return None if moment is None or healed is None else _rounded(max(0.0, moment - healed))


def _is_full(event: Event) -> bool:
    return is_a(event, RedundancyEvent) and bool(event.get("full"))


def _is_whole(event: Event) -> bool:
    return is_a(event, RedundancyEvent) and _is_full(event) and bool(event.get("whole", True))


def _short_of_replicas(events: Sequence[Event], injected: float, until: float) -> float | None:
    """The first time from ``injected`` to ``until`` at which a group was under-replicated, or None. That is
    ``injected`` itself if an earlier fault had already left a group so."""
    said = [e for e in events_of(RedundancyEvent, events) if e["t"] <= until]
    before = [e for e in said if e["t"] < injected]
    if before and not _is_full(before[-1]):
        return injected
    return next((e["t"] for e in said if e["t"] >= injected and not _is_full(e)), None)


def _shows_trouble(event: Event) -> bool:
    if is_a(event, RedundancyEvent):
        return not event.get("full")
    # A group that had no leader is new, or was in trouble before.
    return is_a(event, LeaderEvent) and event.get("previous") not in (None, event.get("node"))


def _since(moment: float | None, origin: float) -> float | None:
    return None if moment is None else _rounded(moment - origin)


def write_gaps(operations: Sequence[Operation], start_ns: int, slices: int) -> list[tuple[float, float]]:
    """Times without an acknowledged write, as (from, to) in seconds of the run, in each slice of the key space.

    From the first attempt, between two acknowledgements, and from the last one to the end of the load.
    Only those of 0.1 s or more; shorter ones are the ordinary distance between arrivals.
    """
    ends: dict[tuple[str, int], list[int]] = {}
    slice_of: dict[tuple[str, str], tuple[str, int]] = {}
    last_ns = 0
    for operation in operations:
        if operation.op not in CHANGES:
            continue
        last_ns = max(last_ns, operation.intended_ns)
        item = (operation.table, operation.key)
        place = slice_of.get(item)
        if place is None:
            place = slice_of[item] = (operation.table, key_slice(operation.key, slices))
            ends.setdefault(place, [operation.intended_ns])
        if operation.outcome == "ok":
            ends[place].append(operation.ended_ns)
    gaps: list[tuple[float, float]] = []
    for moments in ends.values():
        moments.sort()
        moments.append(max(last_ns, moments[-1]))
        before = moments[0]
        for moment in moments:
            if moment - before >= 100_000_000:
                gaps.append(((before - start_ns) / 1e9, (moment - start_ns) / 1e9))
            before = moment
    return gaps


def key_slice(key: str, slices: int) -> int:
    """Which of ``slices`` parts of the key space holds a key. Partitions begin at whole values of the first byte."""
    first_byte = partition_hash.slice_of(key, 256)
    return first_byte * slices >> 8
