"""The frames of a report's replay, and the rows over which a timeline spreads its faults."""

from __future__ import annotations

import json
import random
from itertools import pairwise
from pathlib import Path

import pytest

from cluster.gameday.view import ClusterView
from cluster.gameday.watch import Memory, tell
from reports.judges.judge import Evidence, gather, judge
from reports.render.lanes import ROWS_MAX, Bar, packed
from reports.render.page import render
from reports.render.picture.frames import changes_s, frames, most_telling
from reports.render.picture.zones import NodeChip
from reports.rundir import Event, NodeInfo, Plan, Probe, RunDir
from reports.rundir.probes import ProbeLog
from tests.helpers.moments import frames_in
from tests.helpers.report_runs import nodes


def recorded(folder: Path, events: list[Event], plan: Plan | None = None) -> RunDir:
    run = RunDir.create(folder, "day", 1)
    run.write_plan(plan or Plan(playbook="day", nodes=nodes()))
    run.events.write_text("".join(json.dumps(event) + "\n" for event in events))
    return run


def fault(kind: str, targets: list[str], begin_s: float, end_s: float, name: str = "") -> list[Event]:
    common = {"event": "fault", "name": name or f"{kind} at {begin_s}", "fault_kind": kind, "targets": targets}
    return [common | {"t": begin_s, "state": "injected"}, common | {"t": end_s, "state": "healed"}]


def damage(node: str, **states_s: float) -> list[Event]:
    return [{"event": "corruption", "id": node, "node": node, "state": state, "t": t} for state, t in states_s.items()]


def chips(evidence: Evidence, name: str, moments_s: list[float]) -> list[NodeChip]:
    return [node for frame in frames(evidence, evidence.events, moments_s) for node in frame.nodes if node.name == name]


def report_of(run: RunDir) -> str:
    evidence = gather(run)
    return render(evidence, judge(evidence, ended="completed"))


def test_each_disk_is_damaged_until_its_own_repair_also_without_power(tmp_path: Path) -> None:
    events = [
        *fault("bit-rot", ["storage-a1", "storage-b1"], 1, 9),
        *damage("storage-a1", injected=1, found=2, repaired=9),
        *damage("storage-b1", injected=1, gone=3),
        *fault("power-off", ["storage-a1"], 4, 6),
    ]
    evidence = gather(recorded(tmp_path, events))
    shown = [(chip.word, chip.is_damaged) for chip in chips(evidence, "storage-a1", [0, 2, 5, 7, 9])]
    assert shown == [("", False), ("damaged", True), ("dark", True), ("damaged", True), ("", False)]
    assert [chip.is_damaged for chip in chips(evidence, "storage-b1", [2, 3])] == [True, False]


def test_without_a_ledger_a_disk_is_damaged_while_its_fault_lasts(tmp_path: Path) -> None:
    evidence = gather(recorded(tmp_path, fault("bit-rot", ["storage-a1"], 1, 9)))
    assert [chip.is_damaged for chip in chips(evidence, "storage-a1", [0, 5, 9])] == [False, True, False]


def test_replicas_are_shown_where_the_watcher_saw_them_until_their_table_is_deleted(tmp_path: Path) -> None:
    replica = {"group": "g", "leader": True, "voters": ["storage-a1", "storage-b1"], "commit": 1}
    answers = {"storage-a1": {"replicas": [replica]}, "storage-a2": {"log_replicas": [{"group": "g", "commit": 1}]}}
    held = Memory(voters=2).digest(answers, dict.fromkeys(answers, "storage"))
    empty = ClusterView(held.answering, ())
    events: list[Event] = []
    tell(lambda event, **fields: events.append({"t": 1, "event": event, **fields}), empty, held)
    tell(lambda event, **fields: events.append({"t": 2, "event": event, **fields}), held, empty)
    evidence = gather(recorded(tmp_path, events))
    assert [(chip.replicas, chip.leads) for chip in chips(evidence, "storage-a1", [1, 2])] == [(1, 1), (0, 0)]
    assert [(chip.replicas, chip.log_replicas) for chip in chips(evidence, "storage-a2", [1, 2])] == [(0, 1), (0, 0)]


def test_the_still_is_from_the_middle_of_the_worst_time(tmp_path: Path) -> None:
    events = [*fault("power-off", ["router-a"], 1, 30), *fault("partition", ["storage-a1"], 10, 15)]
    evidence = gather(recorded(tmp_path, events))
    assert most_telling(list(frames(evidence, evidence.events, range(40)))) == 12


def test_a_fault_between_two_seconds_has_a_frame(tmp_path: Path) -> None:
    shown = frames_in(report_of(recorded(tmp_path, fault("power-off", ["router-a"], 3.2, 3.3))))
    assert [at_s for at_s, frame in shown.items() if 'class="node dark"' in frame] == [3.2]


def test_a_malformed_event_is_passed_over(tmp_path: Path) -> None:
    events = [{"t": 1, "event": "replicas", "state": []}, *fault("power-off", ["router-a"], 2, 4)]
    assert changes_s(events, 0, 10) == [2, 4]
    assert [chip.word for chip in chips(gather(recorded(tmp_path, events)), "router-a", [3])] == ["dark"]


def test_a_users_nodes_are_drawn_without_zones_and_their_names_stay_text(tmp_path: Path) -> None:
    name = "</script><img>"
    own = [NodeInfo(name=node, role="db", az=node) for node in (name, "db-2")]
    plan = Plan(playbook="day", runtime="targets", nodes=own, extra={"targets": "t.yaml"})
    report = report_of(recorded(tmp_path, fault("pause", [name], 2, 4, name), plan))
    frame = frames_in(report)[3]
    assert "&lt;/script&gt;&lt;img&gt; <em>frozen</em>" in frame
    assert "<img>" not in report + frame
    assert "zone-card" not in frame


def test_a_run_without_nodes_has_no_replay(tmp_path: Path) -> None:
    assert 'id="replay"' not in report_of(recorded(tmp_path, [], Plan(playbook="day")))


@pytest.mark.long
def test_the_report_of_an_hour_with_a_fault_every_ten_seconds_is_small(tmp_path: Path) -> None:
    chance = random.Random(1)
    names = [node.name for node in nodes() if node.role != "client"]
    events = [event for t in range(0, 3600, 10) for event in fault("power-off", [chance.choice(names)], t + 0.5, t + 8)]
    run = recorded(tmp_path, events)
    log = ProbeLog(run.canaries / "a.jsonl")
    for t in range(3600):
        for az in "abc":
            boot, ms = run.start_boot_s + t, chance.uniform(1, 50)
            log.append(Probe(boot=boot, az="a", endpoint=az, endpoint_az=az, op="get", key="k", outcome="ok", ms=ms))
    log.close()
    report = report_of(run)
    assert max(frames_in(report)) >= 3600
    assert len(report.encode()) < 5_000_000


@pytest.mark.parametrize("count", [1, 4, 12, 400])
def test_every_bar_is_drawn_and_no_label_reaches_into_anything(count: int) -> None:
    chance = random.Random(count)
    bars = [Bar("fault", chance.uniform(0, 90), chance.choice([0, 1, 10]), f"storage-{n}") for n in range(count)]
    rows = packed("faults", "fault", bars)
    assert len(rows) <= ROWS_MAX
    drawn = [bar for row in rows for bar in row.bars]
    assert sorted(bar.tip or bar.label for bar in drawn if bar.kind == "fault") == sorted(bar.label for bar in bars)
    labels = [bar.label for bar in drawn if bar.label]
    if count == 400:
        assert labels == []
        return
    assert len(labels) == count
    for row in rows:
        for first, second in pairwise(sorted(row.bars, key=lambda bar: (round(bar.left, 1), bar.width))):
            assert first.right <= second.left + 0.02


def test_a_dark_zone_is_not_green_while_its_probes_are_still_waiting(tmp_path: Path) -> None:
    dark = [node.name for node in nodes() if node.az == "a"]
    evidence = gather(recorded(tmp_path, fault("power-off", dark, 5, 9)))
    probe = {"az": "b", "endpoint": "u", "op": "get", "key": "k", "outcome": "ok", "ms": 2}
    for az in "ab":
        evidence.probes += [Probe(**probe, endpoint_az=az, boot=evidence.run.start_boot_s + at) for at in range(5)]
    shown = [[zone.tone for zone in frame.zones[:2]] for frame in frames(evidence, evidence.events, [4.5, 5.5])]
    assert shown == [["good", "good"], ["none", "good"]]
