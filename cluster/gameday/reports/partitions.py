"""Recovery of each partition, from a fault until the partition was fully replicated again.

The figures of a whole database hide how it is for a key: one partition may take no writes for two seconds while the
others go on. So each partition has a chain of its own (:class:`~reports.rundir.Chain`), and a fault's row has the
worst of each step, and by the typical partition. The figures of a :class:`~reports.rundir.Recovery` are those of the
worst steps, so that all that is said of a fault agrees. Runs of versions that did not record partitions have no chains.
A locustfile's requests name no key, so each of its tables has one chain more, which has only the step of writes.

An outage that began earlier, while another fault was active, belongs to that fault. If it is unclear when a partition
would have recovered without the other fault, the step is unknown.
"""

from __future__ import annotations

import math
from bisect import bisect_right
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from typing import Literal, NamedTuple

import msgspec

from cluster.core.keys import encode_hash
from cluster.gameday.reports.table_outages import table_outages
from reports.judges.metrics import ANSWERS_ONLY, WITHOUT_RECOVERY, is_good, write_gaps
from reports.rundir import Chain, Event, FaultRecord, Operation, Recovery, Step
from reports.rundir.events import is_a
from reports.rundir.history import CHANGES, keys_of
from reports.rundir.vocabulary.database import CopiesEvent, PartitionEvent, ReplicasEvent, SplitEvent
from reports.rundir.vocabulary.game_days import LeaderEvent

STOPPED_S = 0.25
"""Writes that wait no longer than this have not stopped."""
CATCHING_UP_S = 1.0
"""A voter that answers may be behind for so long without its partition having lost a copy."""

SHOWS_WITHIN_S = 5.0
"""A second fault that starts more than this long after the first is blamed for new outages."""

TOGETHER_S = 1.0
"""The same holds after this time for a partition whose replicas only the second fault strikes."""

IN_FLIGHT_S = 1.0
"""Writes that a fault hits may have been due so long before it."""

WHOLE_TABLE = "the table {}"

KEPT, NEVER, UNKNOWN = Step(state="kept"), Step(state="never"), Step()


class PartitionRange(NamedTuple):
    """A partition's table, replication group and key range. An empty ``end`` means the end of the key space."""

    group: str
    table: str
    number: int
    start: bytes
    end: bytes
    until_s: float = math.inf
    """When it was seen to be split."""

    def holds(self, key: bytes) -> bool:
        return self.start <= key and (not self.end or key < self.end)

    @property
    def name(self) -> str:
        return f"{self.table}/{self.number}"

    @property
    def keys(self) -> str:
        """The partition's range of key hashes as text: ``hashes 0000 to 7fff``."""
        begin, end = (edge.hex()[:4] for edge in (self.start, self.end))
        return f"hashes {begin or '0000'} to {end or 'ffff'}"


class RunSpan(NamedTuple):
    """An interval in seconds of the run; ``end`` is infinite if it outlasted the run."""

    begin: float
    end: float


@dataclass(slots=True)
class RecordedPartition:
    """One partition's recorded timeline: when it was under-replicated, changed leader or accepted no writes."""

    short: list[RunSpan] = field(default_factory=list)
    """Fewer than three durable copies."""
    lacking: list[RunSpan] = field(default_factory=list)
    """Without one of its storage replicas."""
    stopped: list[RunSpan] = field(default_factory=list)
    """Writes were due, and none succeeded."""
    led: list[float] = field(default_factory=list)
    """Changes of its leader."""
    due: list[float] = field(default_factory=list)
    """When writes were to be sent."""
    holders: list[tuple[float, frozenset[str]]] = field(default_factory=list)
    """The nodes of its replicas from each time on. Earlier releases did not record them."""

    def has_replica_struck_by(self, fault: FaultRecord) -> bool:
        earlier = [nodes for since_s, nodes in self.holders if since_s <= (fault.injected_s or 0.0)]
        return bool(earlier) and not earlier[-1].isdisjoint(fault.targets)


def places(events: Iterable[Event]) -> dict[str, PartitionRange]:
    """Read each partition's table and key range from the run's events, by group name."""
    found, ended = {}, {}
    for event in events:
        if is_a(event, SplitEvent):
            ended[event.get("group")] = event["t"]
        elif is_a(event, PartitionEvent):
            start, end = (bytes.fromhex(str(event.get(name, ""))) for name in ("start", "end"))
            group = str(event.get("group"))
            found[group] = PartitionRange(group, str(event.get("table")), int(event.get("number", 0)), start, end)
    return {group: place._replace(until_s=ended.get(group, math.inf)) for group, place in found.items()}


def place_finder(known: Mapping[str, PartitionRange]) -> Callable[[str, str, float], PartitionRange | None]:
    """Return a function that finds the partition for a table, key and run time, or None if none was recorded."""
    tables: dict[str, list[PartitionRange]] = {}
    for place in sorted(known.values(), key=lambda place: place.start):
        if place.until_s == math.inf:
            tables.setdefault(place.table, []).append(place)
    parents = sorted((place for place in known.values() if place.until_s < math.inf), key=lambda place: place.until_s)
    starts = {table: [place.start for place in parts] for table, parts in tables.items()}

    @cache
    def holders(table: str, key: str) -> list[PartitionRange]:
        if table not in tables:
            return []
        hashed = encode_hash("S", key)
        last = tables[table][max(bisect_right(starts[table], hashed) - 1, 0)]
        return [*(place for place in parents if place.table == table and place.holds(hashed)), last]

    return lambda table, key, t: next((place for place in holders(table, key) if t < place.until_s), None)


def name_of(group: str, known: Mapping[str, PartitionRange]) -> str:
    """The display name of a replication group's partition in reports."""
    place = known.get(group)
    if group.startswith("system@"):
        return f"the control plane of {group.partition('@')[2]}"
    return place.name if place is not None else "the control plane" if group == "system" else group


def with_chains(
    recoveries: Sequence[Recovery],
    faults: Sequence[FaultRecord],
    events: Sequence[Event],
    load: Sequence[Operation],
    start_ns: int,
) -> list[Recovery]:
    """Add per-partition recovery times to each fault's recovery record, if the run recorded them."""
    if not any(is_a(event, CopiesEvent) for event in events):
        return list(recoveries)
    known = places(events)
    found = recorded_partitions(events, load, start_ns, known)
    tables = _recorded_tables(load, start_ns)
    by_name = {fault.name: fault for fault in faults}
    return [_with_chains(recovery, by_name[recovery.fault], faults, found, tables, known) for recovery in recoveries]


class FaultWindow(NamedTuple):
    """The period in which new outages are attributed to a fault."""

    begin: float
    until: float
    earlier: float
    """When the first of the faults before it began; infinite where there was none."""

    def owns(self, stretch: RunSpan, slack_s: float = 0.0) -> bool:
        """Whether to blame an outage on this fault: it began in its window, or overlaps it and predates all faults."""
        if stretch.end <= self.begin or stretch.begin > self.until:
            return False
        return stretch.begin >= self.begin - slack_s or stretch.begin < self.earlier

    def ending_by(self, moment_s: float) -> FaultWindow:
        return self._replace(until=min(self.until, moment_s))


def _window(fault: FaultRecord, others: Iterable[FaultRecord]) -> FaultWindow:
    begin, healed = fault.injected_s or 0.0, math.inf if fault.healed_s is None else fault.healed_s
    begun = [other.injected_s for other in others if other.injected_s is not None]
    until = min([healed, *(other for other in begun if other > begin + SHOWS_WITHIN_S)])
    return FaultWindow(begin, until, min((other for other in begun if other < begin), default=math.inf))


def _soon_after(fault: FaultRecord, faults: Iterable[FaultRecord]) -> list[FaultRecord]:
    """The faults of nodes that begin after a fault, but too soon to end its window."""
    begin = fault.injected_s or 0.0
    of_nodes = (other for other in faults if other.kind not in ANSWERS_ONLY and other.kind not in WITHOUT_RECOVERY)
    return [other for other in of_nodes if TOGETHER_S < (other.injected_s or 0.0) - begin <= SHOWS_WITHIN_S]


def _superseded_s(fault: FaultRecord, later: Iterable[FaultRecord], partition: RecordedPartition) -> float:
    """When a later fault strikes a replica of a partition that this fault has spared; infinite if none does."""
    if partition.has_replica_struck_by(fault):
        return math.inf
    striking = filter(partition.has_replica_struck_by, later)
    return min((other.injected_s or 0.0 for other in striking), default=math.inf)


def _with_chains(
    recovery: Recovery,
    fault: FaultRecord,
    faults: Sequence[FaultRecord],
    found: Mapping[str, RecordedPartition],
    tables: Mapping[str, RecordedPartition],
    known: Mapping[str, PartitionRange],
) -> Recovery:
    answers = _window(fault, faults)
    nodes = None
    if fault.kind not in ANSWERS_ONLY:
        nodes = _window(fault, [other for other in faults if other.kind not in ANSWERS_ONLY])
    later = _soon_after(fault, faults)
    ends_s = {group: _superseded_s(fault, later, it) for group, it in found.items()}
    struck = (
        _chain(group, name_of(group, known), found[group], nodes and nodes.ending_by(end_s), answers.ending_by(end_s))
        for group, end_s in sorted(ends_s.items())
    )
    chains = sorted((chain for chain in struck if chain is not None), key=_badness)
    of_tables = (_chain("", WHOLE_TABLE.format(table), it, None, answers) for table, it in tables.items())
    # Of chains that are equally bad, the last is named.
    with_tables = [*filter(None, of_tables), *chains]
    worst = _worst(with_tables)
    # Clients feel nothing of the control plane's own partition: it is no example of what they met.
    shown = [chain for chain in chains if chain.group in known] or chains
    # Of tables whose partitions were not recorded, only the whole key space tells.
    placed = bool(tables) or any(it.due for it in found.values())
    stopped_s = _stopped_s(worst, [*found.values(), *tables.values()], answers)
    copies_s, whole_s = worst.copies.after_s, worst.whole.after_s
    detected_s = worst.detected.after_s
    if worst.detected == UNKNOWN:
        is_own = answers.begin + (recovery.detected_s or 0.0) <= min(ends_s.values())
        detected_s = recovery.detected_s if is_own else None
    return msgspec.structs.replace(
        recovery,
        struck=len(chains),
        worst=worst if with_tables else None,
        typical=shown[(len(shown) - 1) // 2] if shown else None,
        detected_s=detected_s,
        writes_stopped_s=stopped_s if placed else recovery.writes_stopped_s,
        table=_slowest_table(with_tables, _tables_to_name(found, tables, known)),
        redundancy_lost=worst.copies.state in ("again", "never"),
        redundancy_s=copies_s,
        redundancy_after_heal_s=_after_heal(copies_s, fault),
        whole_s=whole_s,
        whole_after_heal_s=_after_heal(whole_s, fault),
    )


def _worst(chains: Sequence[Chain]) -> Chain:
    """Combine partitions' recoveries into the worst time of each step; named if one partition was worst in all."""
    names = ("detected", "writes", "copies", "whole")
    steps = {name: max((getattr(chain, name) for chain in chains), key=_lateness, default=UNKNOWN) for name in names}
    if _lateness(steps["whole"]) < _lateness(steps["copies"]) and steps["whole"] != UNKNOWN:
        # The partition with the worst copies was whole no sooner, although an earlier fault hides when.
        steps["whole"] = UNKNOWN if steps["whole"] == KEPT else steps["copies"]
    for chain in reversed(chains):
        if all(getattr(chain, name) == step for name, step in steps.items()):
            return chain
    return Chain(group="", partition="", **steps)


def _lateness(step: Step) -> tuple[int, float]:
    return ("unknown", "kept", "again", "never").index(step.state), step.after_s or 0.0


def _stopped_s(worst: Chain, partitions: Iterable[RecordedPartition], window: FaultWindow) -> float | None:
    """A fault's longest write outage in seconds; if writes never resumed, it lasts until the last scheduled one."""
    if worst.writes != NEVER:
        return worst.writes.after_s
    lost = [_bounded(stopped, it) for it in partitions if (stopped := _stopped(it, window)) is not None]
    return round(max(end - begin for begin, end in lost), 3)


def _bounded(stopped: RunSpan, it: RecordedPartition) -> RunSpan:
    return stopped._replace(end=it.due[-1]) if stopped.end == math.inf else stopped


def _tables_to_name(
    found: Mapping[str, RecordedPartition], tables: Collection[str], known: Mapping[str, PartitionRange]
) -> dict[str, str]:
    """The tables in use, by the names of their chains. Where the built-in load writes to one alone, none is named."""
    in_use = {known[group].name: known[group].table for group, it in found.items() if it.due}
    if not tables and len(set(in_use.values())) == 1:
        return {}
    return in_use | {WHOLE_TABLE.format(table): table for table in tables}


def _slowest_table(chains: Sequence[Chain], tables: Mapping[str, str]) -> str:
    stopped = [chain for chain in chains if chain.writes not in (KEPT, UNKNOWN)]
    slowest = max(reversed(stopped), key=lambda chain: _lateness(chain.writes), default=None)
    return "" if slowest is None else tables.get(slowest.partition, "")


def _after_heal(after_s: float | None, fault: FaultRecord) -> float | None:
    if after_s is None or fault.healed_s is None or fault.injected_s is None:
        return None
    return round(max(0.0, fault.injected_s + after_s - fault.healed_s), 3)


def _badness(chain: Chain) -> tuple[float, float, float, str]:
    """Sort key: time until writes resumed, then until three copies, then until full replication."""
    writes, copies, whole = (
        math.inf if step == NEVER else step.after_s or 0.0 for step in (chain.writes, chain.copies, chain.whole)
    )
    return writes, copies, whole, chain.partition


def _chain(
    group: str, name: str, it: RecordedPartition, nodes: FaultWindow | None, answers: FaultWindow
) -> Chain | None:
    """One partition's recovery from a fault; None if it was unaffected. ``nodes`` is the fault's window among faults of
    nodes, ``answers`` among all faults."""
    short = lacking = None
    if nodes is not None:
        short, lacking = _struck(it.short, nodes), _struck(it.lacking, nodes)
    if short is not None and lacking is not None:
        # Replicas that come back and then fall behind were not fully replicated in between.
        around = (each.end for each in it.lacking if each.begin <= short.begin < each.end)
        lacking = lacking._replace(end=max([lacking.end, *around]))
    stopped = _stopped(it, answers, short)
    began = [
        stretch for stretch in (short, lacking) if stretch is not None and nodes is not None and nodes.owns(stretch)
    ]
    # One that lacked a storage replica before, and nothing else now, was not struck by this fault.
    if stopped is None and (not began or (short is None and began[0].begin < answers.begin)):
        return None
    begin = answers.begin
    seen = [stretch.begin for stretch in began if stretch.begin >= begin]
    if nodes is not None:
        over = min(nodes.until, max(s.end for s in (*began, stopped) if s is not None))
        seen += [t for t in it.led if begin <= t <= over]
    asked = any(begin <= t < answers.until for t in it.due[bisect_right(it.due, begin) - 1 :][:2])
    return Chain(
        group=group,
        partition=name,
        detected=_again(min(seen), begin) if seen else UNKNOWN,
        writes=_back(stopped, begin) if stopped is not None else KEPT if asked else UNKNOWN,
        copies=_restored(short, nodes),
        whole=_restored(lacking, nodes),
    )


def _struck(stretches: Iterable[RunSpan], window: FaultWindow) -> RunSpan | None:
    """The first outage that the fault caused, or else the first that overlaps it."""
    met = [stretch for stretch in stretches if stretch.end > window.begin and stretch.begin <= window.until]
    return next(filter(window.owns, met), met[0] if met else None)


def _restored(lost: RunSpan | None, window: FaultWindow | None) -> Step:
    if lost is None or window is None:
        return KEPT
    return _again(lost.end, window.begin) if window.owns(lost) else UNKNOWN


def _stopped(it: RecordedPartition, window: FaultWindow, short: RunSpan | None = None) -> RunSpan | None:
    """A partition's longest write outage that is attributed to a fault, or None."""
    # What stops writes once all copies are back is something else.
    until = window.until if short is None else min(window.until, short.end)
    owned = (s for s in it.stopped if window.owns(s, IN_FLIGHT_S) and s.begin < until)
    return max(owned, key=lambda s: s.end - s.begin, default=None)


def _again(moment: float, begin: float) -> Step:
    return NEVER if moment == math.inf else Step(state="again", after_s=round(moment - begin, 3))


def _back(stopped: RunSpan, begin: float) -> Step:
    """How long writes took to come back, counted from when they stopped."""
    step = _again(stopped.end, stopped.begin)
    return step if step == NEVER else msgspec.structs.replace(step, lost_s=round(max(0.0, stopped.begin - begin), 3))


def write_outages(
    events: Sequence[Event], load: Sequence[Operation], start_ns: int, slices: int
) -> dict[str, list[tuple[float, float]]]:
    """Every time without an acknowledged write, whatever its cause, by table. It is measured by partition, or where the
    run recorded none, by slice of the key space. One that never ended lasts until the last scheduled write."""
    known = places(events)
    found, tables = recorded_partitions(events, load, start_ns, known), _recorded_tables(load, start_ns)
    names = _tables_to_name(found, tables, known)
    in_use = [(names.get(known[group].name, ""), it) for group, it in found.items() if it.due]
    outages = {} if in_use else {"": write_gaps(load, start_ns, slices)}
    for table, it in (*in_use, *tables.items()):
        outages.setdefault(table, []).extend(_bounded(stopped, it) for stopped in it.stopped)
    return outages


# --- what the run recorded --------------------------------------------------------------------------------------------


def recorded_partitions(
    events: Sequence[Event], load: Sequence[Operation], start_ns: int, known: Mapping[str, PartitionRange]
) -> dict[str, RecordedPartition]:
    """The timeline of each replication group, by its name."""
    found: dict[str, RecordedPartition] = {}
    states: dict[str, list[CopiesEvent]] = {}
    for event in events:
        if is_a(event, CopiesEvent):
            states.setdefault(str(event.get("group")), []).append(event)
        elif is_a(event, SplitEvent):  # what it lacked, its children lack from here on
            ended = CopiesEvent(
                t=event["t"], group=str(event.get("group")), full=True, whole=True, behind=False, why=""
            )
            states.setdefault(str(event.get("group")), []).append(ended)
        elif is_a(event, LeaderEvent) and event.get("node") != event.get("previous"):
            found.setdefault(str(event.get("group")), RecordedPartition()).led.append(event["t"])
        elif is_a(event, ReplicasEvent):
            holders = frozenset([*event["voters"], *event["logs"]])
            found.setdefault(str(event.get("group")), RecordedPartition()).holders.append((event["t"], holders))
    for group, said in states.items():
        it = found.setdefault(group, RecordedPartition())
        it.short, it.lacking = (_stretches(said, what) for what in ("full", "whole"))
    for group, writes in _writes(load, known, start_ns).items():
        it = found.setdefault(group, RecordedPartition())
        it.due = sorted((write.intended_ns - start_ns) / 1e9 for write in writes)
        good = sorted((write.ended_ns - start_ns) / 1e9 for write in writes if is_good(write))
        it.stopped = _stops(it.due, good)
    return found


def _recorded_tables(load: Sequence[Operation], start_ns: int) -> dict[str, RecordedPartition]:
    """The timeline of each table that a locustfile writes to, as if it were one partition."""
    tables = {}
    for table, outages in table_outages(load, start_ns).items():
        stopped = [RunSpan(it.begin_s, it.end_s if it.ended else math.inf) for it in outages]
        tables[table] = RecordedPartition(stopped=stopped, due=[it.end_s for it in outages])
    return tables


def _stretches(said: Sequence[CopiesEvent], what: Literal["full", "whole"]) -> list[RunSpan]:
    """The periods in which a group's events did not report it ``full`` (or ``whole``), ignoring brief catch-ups."""
    found, begin, behind = [], None, True
    for event in said:
        if not event.get(what):
            begin = event["t"] if begin is None else begin
            behind = behind and bool(event.get("behind"))
        elif begin is not None:
            if not behind or event["t"] - begin > CATCHING_UP_S:
                found.append(RunSpan(begin, event["t"]))
            begin, behind = None, True
    return found if begin is None else [*found, RunSpan(begin, math.inf)]


def _writes(
    load: Iterable[Operation], known: Mapping[str, PartitionRange], start_ns: int
) -> dict[str, list[Operation]]:
    """Group the load's writes by replication group; a transaction is listed under each group that it touches."""
    place_of = place_finder(known)
    found: dict[str, list[Operation]] = {}
    for operation in load:
        t = (operation.intended_ns - start_ns) / 1e9
        places = [place_of(operation.table, key, t) for key in keys_of(operation)] if operation.op in CHANGES else []
        for group in sorted({place.group for place in places if place is not None}):
            found.setdefault(group, []).append(operation)
    return found


def _stops(due: Sequence[float], good: Sequence[float]) -> list[RunSpan]:
    """Find write outages: periods from a scheduled write on in which none succeeded. Both lists must be sorted."""
    found = []
    for before, after in zip((-math.inf, *good), (*good, math.inf), strict=True):
        first = bisect_right(due, before)
        if first == len(due) or due[first] >= after:
            continue
        # One that was sent just before the end of the load tells nothing by having no answer.
        if min(after, due[-1]) - due[first] >= STOPPED_S:
            found.append(RunSpan(due[first], after))
    return found
