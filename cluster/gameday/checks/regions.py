"""Checks that all regions hold the same items once writes have stopped, and that each item's last write won.

A write is *beaten* by an acknowledged one that replaced its very value, or that was sent after it had ended, by more
than the regions' clocks may differ. No beaten write may be what an item ends with. Nor may a strong read, or a write
that reports its predecessor, see one through the router that has acknowledged the winner. Between regions nothing more
is promised, so this check stands in for those of durability and linearizability.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence
from itertools import chain

from msgspec.structs import replace

from blackstart._shared.phrases import counted, listed
from blackstart.excuses import Excuse
from cluster.gameday.checks.stream import unrecorded
from reports.judges.checkers.evidence import Check, History, conclude, describe, finding, item_text
from reports.rundir import CheckResult, Finding, Operation, RunDir
from reports.rundir.regions import RegionItems

NAME = "regions"
SKEW_S = 0.25
"""By how much the clocks of two regions may differ while no fault is about clocks."""


def check_run(run: RunDir, history: History) -> CheckResult:
    plan = run.read_plan()
    clocks_agree = not any("clock" in fault.kind for fault in plan.faults)
    planned = sorted({node.region for node in plan.nodes if node.role == "storage" and node.region})
    return check(history, run.read_regions(), clocks_agree=clocks_agree, planned=planned)


def check(
    history: History, read: RegionItems | None, *, clocks_agree: bool = True, planned: Sequence[str] = ()
) -> CheckResult:
    """Check that all regions hold the same items and that each item's last write won. Without ``clocks_agree``, a write
    supersedes only the value that it replaced. The regions in ``planned`` must have been read."""
    if read is None:
        return CheckResult(name=NAME, result="unknown", why="the regions were not read: the run ended too early")
    held = {region: items for region, items in read.regions.items() if items is not None}
    doubts = [
        f"{region} could not be read" for region in dict.fromkeys((*read.regions, *planned)) if region not in held
    ]
    doubts += [] if read.regions else ["no region was read"]
    loaded = {key: found for (table, key), found in history.by_item.items() if table == read.table}
    findings: list[Finding] = []
    skew_ns = SKEW_S * 1e9 if clocks_agree else math.inf
    reordered = 0
    for key in sorted({*loaded, *(key for items in held.values() for key in items)}):
        ends = {region: items.get(key) for region, items in held.items()}
        if len(set(ends.values())) > 1:
            findings.append(_unequal(read, key, ends))
        elif key in loaded and not doubts:
            (end,) = set(ends.values())
            if _Item(loaded[key], 0.0, history.start_ns).first_wrong(end) is None:
                continue
            if wrong := _Item(loaded[key], skew_ns, history.start_ns).first_wrong(end):
                findings.append(wrong)
            else:
                reordered += 1
    writes = sum(each.is_write and each.outcome == "ok" for found in loaded.values() for each in found)
    doubts += unrecorded(history, read.table, (key for items in held.values() for key in items))
    result = conclude(
        NAME,
        history,
        writes,
        findings,
        unsure="; ".join(doubts),
        fine=f"{listed(list(held))} are equal, and the last of {writes} acknowledged writes won on each of "
        f"{counted(len(loaded), 'item', 'items')}",
        bad=lambda n: f"the regions are wrong about {counted(n, 'item', 'items')}: {findings[0]['what']}",
    )
    if not reordered:
        return result
    what = f"an earlier write won over a later one on {counted(reordered, 'item')}"
    return replace(result, excused=[Excuse.CLOCK_SKEW.of(what)])


def _unequal(read: RegionItems, key: str, ends: Mapping[str, str | None]) -> Finding:
    told = listed([f"{item_text(value)} in {region}" for region, value in ends.items()])
    return {"what": f"after {read.waited_s:g} s without writes, {key} is {told}", "table": read.table, "key": key}


class _Item:
    """Checks one item's reads and final value in all regions against last-writer-wins."""

    def __init__(self, operations: Sequence[Operation], skew_ns: float, start_ns: int) -> None:
        self._skew_ns = skew_ns
        self._start_ns = start_ns
        self._first = operations[0]
        self._sights = [each for each in operations if each.observes]
        writes = [each for each in operations if each.is_write and each.outcome != "fail"]
        self._acknowledged = sorted((each for each in writes if each.outcome == "ok"), key=lambda each: each.ended_ns)
        self._by_value: dict[str | None, list[Operation]] = {}
        for write in writes:
            self._by_value.setdefault(write.value, []).append(write)
        self._seen_ns = {each.observed: each.ended_ns for each in sorted(self._sights, key=lambda each: -each.ended_ns)}

    def _beats(self, winner: Operation, value: str | None, before_ns: float = math.inf) -> bool:
        """Whether ``winner`` supersedes every write of ``value`` sent before ``before_ns``, under last-writer-wins."""
        if value is not None and winner.observed == value:
            return True
        # A write without an answer was over when somebody had seen it.
        seen_ns = self._seen_ns.get(value, math.inf) if value is not None else math.inf
        rivals = (each for each in self._by_value.get(value, ()) if each.invoked_ns < before_ns)
        return all(min(each.ended_ns, seen_ns) + self._skew_ns < winner.invoked_ns for each in rivals)

    def first_wrong(self, end: str | None) -> Finding | None:
        """The first violation, if the item ends with the value ``end``."""
        return next(chain(self.wrong_end(end), self.wrong_sights()), None)

    def wrong_end(self, value: str | None) -> Iterator[Finding]:
        if value is not None and value not in self._by_value:
            yield finding(f"{self._first.key} ends as {value!r}, which was never written", self._first, self._start_ns)
        winner = next((write for write in reversed(self._acknowledged) if self._beats(write, value)), None)
        if winner is not None:
            what = f"{winner.key} ends as {item_text(value)}, although {describe(winner)} came later"
            yield finding(what, winner, self._start_ns)

    def wrong_sights(self) -> Iterator[Finding]:
        through: dict[str, list[Operation]] = {}
        for write in self._acknowledged:
            through.setdefault(write.endpoint, []).append(write)
        for sight in self._sights:
            what = f"{describe(sight)} saw {item_text(sight.observed)}"
            writes = through.get(sight.endpoint, []) if sight.op != "eget" else []
            done = bisect_left(writes, sight.invoked_ns, key=lambda each: each.ended_ns)
            if sight.observed is not None and sight.observed not in self._by_value:
                yield finding(f"{what}, which was never written", sight, self._start_ns)
            elif done and self._beats(winner := writes[done - 1], sight.observed, sight.ended_ns):
                what += f", although its router had acknowledged the later {describe(winner)}"
                yield finding(what, sight, self._start_ns, [winner])


CHECK = Check(
    check_run,
    title="The regions converged",
    meaning="After the writes stopped, every region had the same items, and no write won against a later one.",
    failure="regions differ, or an older write won",
    proof="the regions ended equal, each item with its last write",
    validates="replicated write",
)
