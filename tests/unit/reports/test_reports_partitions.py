"""What a fault did to single partitions: each has its own way back, and none is told that nobody recorded."""

from __future__ import annotations

import random
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from blackstart._shared.phrases import seconds
from cluster.core.keys import encode_hash
from cluster.gameday.reports.partitions import KEPT, NEVER, UNKNOWN, with_chains, write_outages
from reports.conclude import conclude
from reports.judges import metrics
from reports.judges.comparing.figures import FIGURES_BY_KEY
from reports.judges.expectations import Measurements, grade
from reports.judges.stray_outages import stray_outages
from reports.judges.words import recovery_wording, wording
from reports.rundir import Event, FaultRecord, Operation, Plan, PlannedFault, Recovery, Step, Verdict
from tests.helpers.report_runs import FAULT, HEAL, Shape, make_run
from tests.helpers.report_synth import MS, operation

DARK = FaultRecord(name="dark", kind="power-off", targets=["b1"], injected_s=10.0, healed_s=30.0)
KEYS = {half: next(f"k{n}" for n in range(99) if (encode_hash("S", f"k{n}")[0] >= 128) == half) for half in (0, 1)}
"""A key in either half of the key space."""


def copies(t: float, group: str, full: bool, whole: bool, **more: Any) -> Event:
    return {"t": t, "event": "copies", "group": group, "full": full, "whole": whole, **more}


def partition(number: int) -> Event:
    start, end = (("", "80"), ("80", ""))[number]
    return {"t": 0.0, "event": "partition", "group": f"g{number}", "table": "t", "number": number, "start": start,
            "end": end}  # fmt: skip


def writes(key: str, silent: tuple[float, float]) -> list[Operation]:
    """One each tenth of a second for 40 s, answered at once but for a time in which none is."""
    due = [n * 100 * MS for n in range(400)]
    lost = [silent[0] * 1e9 <= t < silent[1] * 1e9 for t in due]
    return [operation("put", n, t, None if lost[n] else t + MS, key=key) for n, t in enumerate(due)]


def chain_of(events: list[Event], load: list[Operation] = []) -> Recovery:  # noqa: B006 (never changed)
    (recovery,) = with_chains([Recovery(fault="dark", redundancy_s=99.0)], [DARK], events, load, 0)
    return recovery


def told_of(recovery: Recovery) -> str:
    (line,) = recovery_wording.chains(Verdict(verdict="passed", recovery=[recovery]))
    return line


def again(after_s: float) -> Step:
    return Step(state="again", after_s=pytest.approx(after_s, abs=0.01))


def test_each_partition_has_its_own_way_back() -> None:
    """In one the leader was lost, and writes stopped; the other only lacked a copy."""
    events = [partition(0), partition(1)]
    for group, three in (("g0", 12.0), ("g1", 12.5)):
        events += [copies(1, group, True, True), copies(10.9, group, False, False), copies(three, group, True, False),
                   copies(30.4, group, True, True)]  # fmt: skip
    recovery = chain_of(events, [*writes(KEYS[0], (10.0, 11.5)), *writes(KEYS[1], (0, 0))])
    worst, typical = recovery.worst, recovery.typical
    assert worst is not None
    assert typical is not None
    assert (worst.partition, worst.writes, worst.copies, worst.whole) == ("", again(1.5), again(2.5), again(20.4))
    assert (typical.partition, typical.detected, typical.writes) == ("t/1", again(0.9), KEPT)
    assert (recovery.struck, recovery.redundancy_s, recovery.redundancy_after_heal_s) == (2, 2.5, 0.0)
    assert (recovery.whole_s, recovery.whole_after_heal_s) == (20.4, pytest.approx(0.4))
    told = "dark → detected 0.9 s → writes back 1.5 s → three durable copies 2.5 s → fully replicated 20.4 s"
    assert told_of(recovery) == f"{told} (each the worst of 2 partitions)"


@pytest.mark.parametrize("half", [0, 1])
def test_a_transaction_is_a_write_of_the_partitions_of_its_items(half: int) -> None:
    def transactions(key: str, silent: tuple[float, float]) -> list[Operation]:
        return [replace(it, op="twrite", key="", value=f'[["add", "{key}", 1]]') for it in writes(key, silent)]

    events = [partition(0), partition(1), copies(1, f"g{half}", True, True), copies(10.9, f"g{half}", False, False)]
    load = [*transactions(KEYS[half], (10.0, 11.5)), *transactions(KEYS[1 - half], (0, 0))]
    assert chain_of(events, load).worst.writes == again(1.5)


def test_what_never_came_back_is_said_and_not_measured() -> None:
    events = [partition(0), copies(1, "g0", True, True), copies(11, "g0", False, False)]
    recovery = chain_of(events, writes(KEYS[0], (10.0, 99.0)))
    assert recovery.worst is not None
    assert (recovery.worst.writes, recovery.worst.copies, recovery.redundancy_s) == (NEVER, NEVER, None)
    assert "writes not back → fewer than three durable copies to the end → under-replicated to the end" in told_of(
        recovery
    )


def test_a_voter_that_catches_up_is_no_lost_copy() -> None:
    """Else three copies would seem to be back before the fault was even noticed."""
    blip = [copies(10.2, "g0", False, False, behind=True), copies(10.5, "g0", True, True)]
    assert chain_of([copies(1, "g0", True, True), *blip]).struck == 0
    lost = [copies(11, "g0", False, False), copies(13, "g0", True, True)]
    worst = chain_of([copies(1, "g0", True, True), *blip, *lost]).worst
    assert worst is not None
    assert (worst.detected, worst.copies, worst.writes) == (again(1.0), again(3.0), UNKNOWN)


def test_a_partition_is_not_fully_replicated_before_it_has_three_copies() -> None:
    events = [copies(1, "g0", True, True), copies(11, "g0", True, False), copies(14.2, "g0", True, True)]
    recovery = chain_of([*events, copies(14.3, "g0", False, False), copies(14.5, "g0", True, True)])
    assert (recovery.redundancy_s, recovery.whole_s) == (4.5, 4.5)
    assert recovery.detected_s == 1.0


def test_nor_are_all_partitions_if_an_earlier_fault_hides_when_the_slowest_was() -> None:
    faults = [FaultRecord(name="earlier", kind="power-off", injected_s=2.0, healed_s=35.0), DARK]
    events = [copies(3, "g0", True, False), copies(11, "g0", False, False), copies(14.5, "g0", True, False)]
    events += [copies(11, "g1", False, False), copies(14.2, "g1", True, True), copies(36, "g0", True, True)]
    (recovery,) = with_chains([Recovery(fault="dark")], faults, events, [], 0)
    assert (recovery.redundancy_s, recovery.whole_s) == (4.5, 4.5)


def test_other_troubles_are_not_put_down_to_a_fault() -> None:
    later = [copies(1, "g0", True, True), copies(35, "g0", False, False), copies(36, "g0", True, True)]
    recovery = chain_of([partition(0), *later], writes(KEYS[0], (35, 36)))
    assert (recovery.struck, recovery.worst) == (0, None)
    assert told_of(recovery) == "dark: no partition lost a copy or stopped taking writes."


def test_what_another_fault_did_is_not_put_down_to_one_that_lasts() -> None:
    """A zone was drained in peace; its machines were stopped 10 s later."""
    drained = FaultRecord(name="drained", kind="drain", injected_s=5.0, healed_s=40.0)
    stopped = FaultRecord(name="stopped", kind="power-off", injected_s=15.0, healed_s=30.0)
    events = [partition(0), copies(1, "g0", True, True), copies(16, "g0", False, False), copies(17, "g0", True, True)]
    recoveries = [Recovery(fault=fault.name) for fault in (drained, stopped)]
    assert [r.struck for r in with_chains(recoveries, [drained, stopped], events, [], 0)] == [0, 1]


def test_a_second_fault_is_told_from_the_first() -> None:
    """A zone is dark, and log replicas stand in; then a node fails that holds only one of the partitions."""
    second = FaultRecord(name="second", kind="power-off", injected_s=20.0, healed_s=25.0)
    events = [partition(0), partition(1)]
    for group in ("g0", "g1"):
        events += [copies(1, group, True, True), copies(11, group, False, False), copies(12, group, True, False)]
    events += [copies(21, "g0", False, False), copies(22, "g0", True, False)]
    events += [copies(31, group, True, True) for group in ("g0", "g1")]
    _, recovery = with_chains([Recovery(fault=f.name) for f in (DARK, second)], [DARK, second], events, [], 0)
    assert recovery.worst is not None
    assert (recovery.struck, recovery.worst.partition, recovery.worst.detected) == (1, "t/0", again(1.0))


@pytest.mark.parametrize(
    ("target", "injected_s", "is_blamed"),
    [("identity-a", 8.0, False), ("a1", 8.0, True), ("router-a", 9.9, True)],
    ids=["it has no replica", "it has a replica", "both begin together"],
)
def test_a_fault_just_before_the_loss_of_a_replica_shares_the_blame_only_if_it_may_be_a_cause(
    target, injected_s, is_blamed
):
    faults = [FaultRecord(name="first", kind="power-off", targets=[target], injected_s=injected_s, healed_s=15.0), DARK]
    placed = {"t": 1.0, "event": "replicas", "group": "g0", "voters": ["a1", "b1", "c1"], "logs": []}
    noticed = {"t": 11.0, "event": "redundancy", "full": False}
    events = [partition(0), placed, copies(1, "g0", True, True), copies(11, "g0", False, False), noticed]
    events.append(copies(12, "g0", True, True))
    load = writes(KEYS[0], (10.1, 11.5))
    first, second = with_chains(metrics.recoveries(faults, events, load, 0), faults, events, load, 0)
    figures = first.detected_s, first.writes_stopped_s, first.redundancy_s
    assert [figure is not None for figure in figures] == [is_blamed] * 3
    assert (second.detected_s, second.redundancy_s) == (1.0, 2.0)


@pytest.mark.parametrize("kind", ["api-fault", "bit-rot"])
def test_a_later_fault_that_is_blamed_for_no_copy_does_not_take_the_blame_away(kind):
    first = FaultRecord(name="first", kind="partition", targets=["router-a"], injected_s=8.0, healed_s=15.0)
    faults = [first, replace(DARK, kind=kind)]
    placed = {"t": 1.0, "event": "replicas", "group": "g0", "voters": ["a1", "b1", "c1"], "logs": []}
    events = [partition(0), placed, copies(1, "g0", True, True), copies(11, "g0", False, False)]
    (recovery,) = with_chains([Recovery(fault="first")], faults, events, [], 0)
    assert recovery.worst.copies == NEVER


def test_the_control_plane_counts_but_is_no_typical_partition() -> None:
    events = [partition(0), copies(1, "g0", True, True), copies(1, "system", True, True)]
    for group, back in (("g0", 12), ("system", 13)):
        events += [copies(11, group, False, False), copies(back, group, True, True)]
    recovery = chain_of(events)
    assert recovery.worst is not None
    assert recovery.typical is not None
    assert (recovery.worst.copies, recovery.redundancy_s, recovery.typical.partition) == (again(3.0), 3.0, "t/0")


def test_slow_answers_have_no_part_in_a_cut_that_lasts_longer() -> None:
    """A zone is cut off for 40 s; meanwhile a router answers slowly for ten."""
    cut = FaultRecord(name="cut", kind="partition", injected_s=5.0, healed_s=45.0)
    slow = FaultRecord(name="slow", kind="api-fault", injected_s=12.0, healed_s=22.0)
    events = [partition(0), copies(1, "g0", True, True), copies(6, "g0", False, False), copies(7, "g0", True, False),
              copies(45.2, "g0", True, True)]  # fmt: skip
    load = [each for each in writes(KEYS[0], (5.0, 6.5)) if not 20.4 <= each.intended_ns / 1e9 < 20.9]
    late = operation("put", 900, 20_400 * MS, 20_900 * MS, key=KEYS[0])
    faults = [cut, slow]
    first, second = with_chains([Recovery(fault=fault.name) for fault in faults], faults, events, [*load, late], 0)
    assert first.worst is not None
    assert (first.worst.writes, first.worst.copies, first.worst.whole) == (again(1.5), again(2.0), again(40.2))
    assert second.worst is not None
    assert (second.worst.writes.after_s, second.worst.writes.lost_s) == (0.5, 8.4)
    assert (second.worst.detected, second.worst.copies, second.worst.whole) == (UNKNOWN, KEPT, KEPT)
    assert (second.writes_stopped_s, second.redundancy_lost, second.whole_s) == (0.5, False, None)


def test_a_promise_binds_the_fault_that_took_the_replicas() -> None:
    """A node fails for a moment while a zone is dark: only the zone's return makes the partition whole again."""
    second = FaultRecord(name="second", kind="power-off", injected_s=20.0, healed_s=25.0)
    answers = FaultRecord(name="answers", kind="api-fault", injected_s=21.0, healed_s=24.0)
    faults = [DARK, second, answers]
    events = [partition(0), copies(1, "g0", True, True), copies(11, "g0", False, False), copies(12, "g0", True, False),
              copies(21, "g0", False, False), copies(22, "g0", True, False)]  # fmt: skip
    plan = Plan(
        playbook="p",
        faults=[PlannedFault(name=fault.name, kind=fault.kind, targets=[], at_s=0.0) for fault in faults],
        expect={"recovery": {"whole": 30, "detect": 5}},
    )

    def graded(*more: Event) -> dict[str, str]:
        recoveries = with_chains(metrics.recoveries(faults, events, [], 0), faults, [*events, *more], [], 0)
        return {promise.name: promise.result for promise in grade(plan, Measurements((), faults, recoveries))}

    back = graded(copies(31, "g0", True, True))
    assert back == {
        "recovery.whole (dark)": "ok",
        "recovery.whole (second)": "skipped",
        "recovery.whole (answers)": "ok",
        "recovery.detect (dark)": "ok",
        "recovery.detect (second)": "ok",
    }
    assert graded()["recovery.whole (dark)"] == "failed", "three durable copies are not three storage replicas"


@pytest.mark.excuse("earlier-fault")
@pytest.mark.parametrize(("lost_s", "result"), [(11, "skipped"), (35, "unknown")])
def test_an_earlier_fault_excuses_only_what_it_was_graded_for(lost_s: float, result: str) -> None:
    """Copies go missing while the zone is dark, or after it has come back; either way before the second fault."""
    faults = [DARK, FaultRecord(name="second", kind="power-off", injected_s=40.0, healed_s=45.0)]
    events = [partition(0), copies(1, "g0", True, True), copies(lost_s, "g0", True, False)]
    events.append(copies(41, "g0", False, False))
    recoveries = with_chains(metrics.recoveries(faults, events, [], 0), faults, events, [], 0)
    plan = Plan(playbook="p", expect={"recovery": {"whole": 30}})
    _, second = grade(plan, Measurements((), faults, recoveries))
    assert (second.result, bool(second.excused)) == (result, result == "skipped")


@pytest.mark.parametrize("seed", range(40))
def test_chain_verdict_and_headline_say_the_same(seed: int) -> None:
    """Of made-up runs whose faults overlap, and whose partitions come back at different times."""
    rng = random.Random(seed)
    kinds = rng.choices(["power-off", "partition", "api-fault"], k=3)
    faults = []
    for number, kind in enumerate(kinds):
        begin = rng.uniform(3, 25)
        healed = begin + rng.uniform(1, 12)
        faults.append(FaultRecord(name=f"f{number}", kind=kind, injected_s=begin, healed_s=healed))
    events, load = [partition(0), partition(1)], []
    for group in ("g0", "g1", "system"):
        t = 1.0
        events.append(copies(t, group, True, True))
        while (t := t + rng.uniform(1, 15)) < 38:
            back, whole = t + rng.uniform(0.3, 4), t + rng.uniform(4, 9)
            events += [copies(t, group, False, False), copies(back, group, True, False)]
            if rng.random() < 0.9:
                events.append(copies(whole, group, True, True))
            t = whole
    for half in (0, 1):
        begin = rng.uniform(2, 35)
        load += writes(KEYS[half], (begin, begin + rng.uniform(0.1, 8)))
    events.sort(key=lambda event: event["t"])
    load.sort(key=lambda each: each.intended_ns)
    recoveries = with_chains(metrics.recoveries(faults, events, load, 0), faults, events, load, 0)
    verdict = Verdict(verdict="passed", faults=faults, recovery=recoveries)
    for recovery, line in zip([r for r in recoveries if r.worst], recovery_wording.chains(verdict), strict=False):
        worst, typical = recovery.worst, recovery.typical
        assert worst is not None
        assert typical is not None
        assert (worst.copies.after_s, worst.whole.after_s) == (recovery.redundancy_s, recovery.whole_s)
        assert worst.whole.after_s is None or worst.whole.after_s >= (worst.copies.after_s or 0.0)
        if worst.writes != NEVER:
            assert worst.writes.after_s == recovery.writes_stopped_s
        for name in ("detected", "writes", "copies", "whole"):
            most, other = getattr(worst, name), getattr(typical, name)
            assert most == NEVER or (most.after_s or 0.0) >= (other.after_s or 0.0), "worse than the worst"
        if next(fault.kind for fault in faults if fault.name == recovery.fault) == "api-fault":
            assert (worst.copies, worst.whole, recovery.redundancy_lost) == (KEPT, KEPT, False)
        if recovery.redundancy_s is not None:
            assert f"three durable copies {seconds(recovery.redundancy_s)}" in line
    headline = wording.headline("It passed.", verdict, Plan(playbook="p"))
    longest = max((r.redundancy_s for r in recoveries if r.redundancy_s is not None), default=None)
    if longest is None or any(
        "fewer than three durable copies to the end" in line for line in recovery_wording.chains(verdict)
    ):
        assert "three disks" not in headline
    else:
        assert f"on three disks again within {seconds(longest)}" in headline


@pytest.mark.long
def test_a_run_from_before_partitions_were_recorded_says_what_it_said(tmp_path: Path) -> None:
    old, new = (conclude(make_run(tmp_path / name, Shape(rate=120, old=name == "old"))) for name in ("old", "new"))
    assert (old.recovery[0].struck, old.recovery[0].worst) == (None, None)
    assert old.recovery[0].redundancy_s == new.recovery[0].redundancy_s == pytest.approx(HEAL + 4.9 - FAULT, abs=0.01)
    assert any("detected after 0.9 s" in why for why in old.why)
    pages = {name: next((tmp_path / name).glob("*/report.html")).read_text() for name in ("old", "new")}
    assert ("the cluster as a whole" in pages["old"], "Longest without writes" in pages["old"]) == (True, True)
    assert ('<figure class="chain"' in pages["new"], "Longest without writes" in pages["new"]) == (True, False)


@pytest.mark.parametrize(("previous", "detected_s"), [("b1", 2.0), (None, None)])
def test_the_first_leader_of_a_new_table_does_not_detect_a_fault(previous, detected_s):
    events = [{"t": 12.0, "event": "leader", "group": "g0", "node": "a1", "previous": previous}]
    assert metrics.recoveries([DARK], events, [], 0)[0].detected_s == detected_s


MEMDS = FaultRecord(name="memds", kind="pause", targets=["memds-a"], injected_s=5.0, healed_s=30.0)
BLINK = FaultRecord(name="blink", kind="pause", targets=["a1"], injected_s=7.0, healed_s=7.2)


def with_outage(load: list[Operation], faults: list[FaultRecord]) -> Verdict:
    placed = {"t": 1.0, "event": "replicas", "group": "g0", "voters": ["a1", "b1", "c1"], "logs": []}
    events = [partition(0), placed, copies(1, "g0", True, True)]
    recoveries = with_chains(metrics.recoveries(faults, events, load, 0), faults, events, load, 0)
    stray = stray_outages(write_outages(events, load, 0, 4), faults, recoveries, load, 0)
    return Verdict(verdict="passed", faults=faults, recovery=recoveries, stray_outages=stray)


@pytest.mark.parametrize(
    ("silent", "told", "denied"),
    [
        ((10, 22), "for 12.0 s from 10.0 s on, during 'memds'", "blink"),
        ((32, 36), "for 4.0 s from 32.0 s on, outside any fault", "memds and blink"),
    ],
)
def test_an_outage_that_no_fault_gets_is_reported(silent, told, denied):
    verdict = with_outage(writes(KEYS[0], silent), [MEMDS, BLINK])
    details = wording.details(verdict)
    assert f"Writes stopped {told}; the cause is not known." in details
    assert [line.partition(":")[0] for line in details if "or stopped taking writes" in line] == [denied]
    assert FIGURES_BY_KEY["writes"].read(verdict).number == pytest.approx(silent[1] - silent[0], abs=0.01)
    assert verdict.longest_without_writes() == (pytest.approx(silent[1] - silent[0], abs=0.01), "")


def test_an_outage_that_a_fault_gets_is_not_reported_twice():
    verdict = with_outage(writes(KEYS[0], (10, 22)), [MEMDS])
    assert (verdict.recovery[0].writes_stopped_s, verdict.stray_outages) == (pytest.approx(12, abs=0.01), [])


def test_a_load_that_sends_no_write_for_a_while_has_no_outage():
    load = [write for write in writes(KEYS[0], (32, 36)) if write.outcome == "ok"]
    gaps = metrics.write_gaps(load, 0, 1)
    assert max(end - begin for begin, end in gaps) > 4
    assert stray_outages({"": gaps}, [MEMDS], [], load, 0) == []
