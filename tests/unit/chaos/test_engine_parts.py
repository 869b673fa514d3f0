"""The parts of the engine that need no cluster: the view, steady state, stopping, the display, leftovers, plants."""

from __future__ import annotations

import io
import os
import re
import signal
import threading
import time
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml
from rich.console import Console

from blackstart.errors import InputError, PlatformError
from chaos.commands.following.live import Display, ScreenState, spark
from chaos.commands.show import show_plan
from chaos.engine import records
from chaos.engine.realtime import RealClock
from chaos.engine.steady import Monitor
from chaos.engine.stop import Stopped, StopRequest, signals
from chaos.engine.system import Parts, Targets
from chaos.engine.view import EMPTY, View
from chaos.nemesis.leftovers import OwnerMarks, collect, difference, set_apart
from chaos.playbook import parse
from chaos.playbook.probes import holds
from cluster.gameday.evidence.scrub import GIVING_WAY, scrub
from cluster.gameday.planning.prepare import prepare
from cluster.gameday.plants import catalogue, find_plant
from cluster.gameday.view import ClusterView
from cluster.gameday.watch import CREATION_ROUNDS, ROUNDS, Memory, Watcher, tell
from tests.helpers.in_process.monitoring import second

ROLES = {"storage-a1": "storage", "storage-b1": "storage", "storage-c1": "storage", "autoadmin-a": "autoadmin"}
VOTERS = ["storage-a1", "storage-b1", "storage-c1"]


def replica(
    group: str = "g", *, leader: bool = False, ballot: int = 1, commit: int = 10, **more: Any
) -> dict[str, Any]:
    return {"group": group, "replica": 1, "leader": leader, "ballot": [ballot, 1], "commit": commit, "voters": VOTERS,
            "learners": [], **more}  # fmt: skip


def answers(**replicas: dict[str, Any]) -> dict[str, dict[str, Any]]:
    return {f"storage-{name}": {"replicas": [value]} for name, value in replicas.items()}


def test_a_group_is_full_with_a_leader_and_three_current_voters() -> None:
    memory = Memory()
    view = memory.digest(answers(a1=replica(leader=True), b1=replica(), c1=replica()), ROLES)
    assert view.redundancy == 1.0
    assert view.group_views()[0].leader == "storage-a1"


@pytest.mark.parametrize(
    ("second", "why"),
    [
        (answers(a1=replica(leader=True), b1=replica()), "storage-c1 does not answer"),
        (answers(a1=replica(), b1=replica(), c1=replica()), "no leader"),
        (answers(a1=replica(leader=True), b1=replica(), c1=replica(commit=3)), "storage-c1 is behind"),
        (answers(a1=replica(leader=True, voters=VOTERS[:2]), b1=replica(), c1=replica()), "2 voters"),
        ({}, "no member answers"),
    ],
)
def test_what_a_group_may_lack(second: dict[str, Any], why: str) -> None:
    memory = Memory()
    memory.digest(answers(a1=replica(leader=True), b1=replica(), c1=replica()), ROLES)
    view = memory.digest(second, ROLES)
    assert [group.why for group in view.groups] == [why]
    assert view.below == 1


def test_log_replicas_make_a_group_redundant_but_not_whole() -> None:
    """With zone b dark, one stands in each of the others: three durable voters, and the fourth may lag."""
    memory = Memory()
    memory.digest(answers(a1=replica(leader=True), b1=replica(), c1=replica()), ROLES)
    voters = {"voters": ["storage-a1", "storage-c1"], "log_replicas": ["storage-a2", "storage-c2"]}
    said = answers(a1=replica(leader=True, **voters), c1=replica(**voters))
    assert memory.digest(said, ROLES).below == 1, "nobody has heard from them"
    said["storage-a2"] = {"log_replicas": [{"group": "g", "replica": 1 << 33, "commit": 10}]}
    said["storage-c2"] = {"log_replicas": [{"group": "g", "replica": 1 << 33 | 1, "commit": 2}]}
    view = memory.digest(said, ROLES)
    assert (view.below, view.lacking, view.whole) == (0, 1, False)
    said["storage-a2"] = said["storage-c2"]
    assert memory.digest(said, ROLES).below == 1, "both are behind"


def test_a_voter_may_be_behind_for_a_moment_but_not_for_long_and_never_silent() -> None:
    nodes = {name: SimpleNamespace(name=name, role=role, az=name[-2]) for name, role in ROLES.items()}
    said = {name: {"replicas": [replica(leader=name == VOTERS[0])]} for name in VOTERS}
    control: Any = SimpleNamespace(call=lambda node, *_: said.get(node))
    cluster: Any = SimpleNamespace(nodes=nodes)
    watcher = Watcher(cluster, control, lambda *_, **__: None)
    watcher.poll()
    well, late = said[VOTERS[2]], {"replicas": [replica(commit=3)]}
    said[VOTERS[2]] = late
    assert (watcher.poll().redundancy, watcher.redundancy) == (0.0, 1.0)
    for _ in range(ROUNDS):
        watcher.poll()
    assert watcher.redundancy == 0.0, "it stays behind"
    said[VOTERS[2]] = well
    watcher.poll()
    assert watcher.redundancy == 1.0
    del said[VOTERS[2]]
    watcher.poll()
    assert watcher.redundancy == 0.0, "it does not answer"
    watcher.close()


def test_a_deleted_tables_group_is_forgotten_and_a_lost_one_is_not() -> None:
    memory = Memory()
    memory.digest(answers(a1=replica(leader=True), b1=replica(), c1=replica()), ROLES)
    (name,) = memory.known
    memory.digest({}, ROLES)
    memory.forget_deleted({name})
    assert memory.digest({}, ROLES).below == 1  # the control plane lists it: it is missed
    memory.forget_deleted({"another"})
    assert memory.digest({}, ROLES).groups == ()
    back = memory.digest(answers(a1=replica(leader=True), b1=replica(), c1=replica()), ROLES)
    memory.forget_deleted(set())
    assert len(back.groups) == len(memory.known) == 1  # somebody reports it: it is there


@pytest.mark.parametrize(("status", "groups"), [("DELETING", []), (None, []), ("ACTIVE", ["g"])])
def test_a_replica_that_vanishes_is_missed_unless_its_table_is_deleted(status: str | None, groups: list[str]) -> None:
    nodes = {name: SimpleNamespace(name=name, role=role, az=name[-2]) for name, role in ROLES.items()}
    said = {name: {"replicas": [replica(leader=name == VOTERS[0])]} for name in VOTERS}
    said["autoadmin-a"] = {"replicas": []}
    placed = {"tables": [{"name": "t", "status": "ACTIVE", "partitions": [{"group": "g"}]}]}
    control: Any = SimpleNamespace(call=lambda node, method, *_: placed if method == "map" else said.get(node))
    cluster: Any = SimpleNamespace(nodes=nodes)
    with closing(Watcher(cluster, control, lambda *_, **__: None)) as watcher:
        assert all(watcher.poll().whole for _ in range(2))
        placed["tables"] = [table | {"status": status} for table in placed["tables"] if status]
        for voter in VOTERS:
            said[voter] = {"replicas": []}
            assert [group.view.group for group in watcher.poll().groups if not group.full] == groups


def test_the_deletion_of_a_table_ends_its_shortage() -> None:
    told = []
    short = Memory().digest(answers(a1=replica(leader=True), b1=replica()), ROLES)
    tell(lambda event, **fields: told.append((event, fields)), short, ClusterView(short.answering, ()))
    assert [(it["group"], it["whole"]) for event, it in told if event == "copies"] == [("g", True)]


def with_new_group(memory: Memory, name: str = "new", **fields: Any) -> View:
    said = answers(a1=replica(leader=True), b1=replica(), c1=replica())
    said["storage-a1"]["replicas"].append(replica(name, **fields))
    return memory.digest(said, ROLES)


def test_a_new_group_lacks_redundancy_once_it_has_entries_or_is_overdue() -> None:
    written, stuck = Memory(), Memory()
    for memory in (written, stuck):
        memory.digest(answers(a1=replica(leader=True), b1=replica(), c1=replica()), ROLES)
        assert with_new_group(memory, commit=0).whole
    assert [with_new_group(written, commit=1).below for _ in range(2)] == [0, 1]
    below = [with_new_group(stuck, commit=0).below for _ in range(CREATION_ROUNDS + 1)]
    assert below == [0] * (CREATION_ROUNDS - 1) + [1, 1]


def test_a_splits_child_and_a_group_of_the_first_round_are_not_new() -> None:
    assert with_new_group(Memory(), commit=0).below == 1
    memory = Memory()
    with_new_group(memory, "parent", children=["left", "right"])
    assert with_new_group(memory, "left", commit=0).below == 1


def test_the_leader_of_the_highest_ballot_is_believed() -> None:
    view = Memory().digest(answers(a1=replica(leader=True, ballot=1), b1=replica(leader=True, ballot=2)), ROLES)
    assert view.group_views()[0].leader == "storage-b1"


def test_groups_on_autoadmin_nodes_are_the_system_group() -> None:
    view = Memory().digest({"autoadmin-a": {"replicas": [replica("system", leader=True)]}}, ROLES)
    assert view.group_views()[0].table == "system"


@pytest.mark.parametrize(
    ("value", "tolerance", "expected"),
    [(1.0, ">= 0.999", True), (0.99, ">= 0.999", False), (None, ">= 0", False), (0.4, "<0.5", True), (3, "== 3", True)],
)
def test_tolerances(value: float | None, tolerance: str, expected: bool) -> None:
    assert holds(value, tolerance) is expected


STOP = """
title: x
targets: {b: {select: az=b}}
safety: {stop-conditions: [{name: too-bad, query: availability, when: "< 0.5", for: 0s}]}
method: [{action: power-off, targets: b, for: 1s}]
"""


def monitor(share: float, stop: StopRequest) -> Monitor:
    line = {"second": 0, "boot": 0.0, **second(ok=round(share * 100), failed=round((1 - share) * 100)).line()}
    load: Any = SimpleNamespace(recent=lambda seconds: [line], died=lambda: None)
    watch = SimpleNamespace(view=EMPTY)
    parts = Parts(Targets((), watch, None), load)  # type: ignore[arg-type]
    return Monitor(parse(STOP, "x"), parts, RealClock(stop), lambda *_, **__: None, stop)


def test_a_stop_condition_aborts_and_only_when_it_holds() -> None:
    fine, bad = StopRequest(), StopRequest()
    monitor(0.9, fine).look()
    assert not fine.requested
    monitor(0.1, bad).look()
    assert (bad.ended, "too-bad" in bad.reason) == ("aborted", True)


@pytest.mark.parametrize(("firing", "aborted"), [([], False), (["cfa-zone-b"], False), (["cfa-zone-a"], True)])
def test_only_the_alarm_that_a_stop_condition_names_aborts(firing: list[str], aborted: bool) -> None:
    stop = StopRequest()
    it = monitor(0.1, stop)
    it.playbook = parse(STOP.replace('query: availability, when: "< 0.5"', "alarm: cfa-zone-a"), "x")
    it.is_firing = Parts(None, None, SimpleNamespace(firing=lambda: firing)).is_firing
    it.look()
    assert (stop.requested, "the alarm cfa-zone-a was on" in stop.reason) == (aborted, aborted)


@pytest.mark.parametrize(
    ("fields", "more", "said"),
    [
        ("query: availability", "", "has 'query' and 'when', or 'alarm'"),
        ("alarm: cfa-zone-a, when: '< 1'", "", "has 'query' and 'when', or 'alarm'"),
        ("alarm: zone-a", "", "is not an alarm"),
        ("alarm: cfa-zone-a", "canaries: {enabled: false}", "only canaries raise the alarm"),
        ("alarm: cfa-zone-x", "", "there is no zone x"),
    ],
)
def test_a_stop_condition_that_cannot_work_is_refused(tmp_path, fields: str, more: str, said: str) -> None:
    (tmp_path / "x.yaml").write_text(STOP.replace('query: availability, when: "< 0.5"', fields) + more)
    with pytest.raises(InputError, match=said):
        prepare(str(tmp_path / "x.yaml"))


def test_the_plan_shows_stop_conditions(tmp_path, capsys) -> None:
    (tmp_path / "x.yaml").write_text(STOP)
    show_plan(prepare(str(tmp_path / "x.yaml")))
    assert "stops if  availability < 0.5 for " in capsys.readouterr().out


def test_the_first_reason_to_stop_counts_and_a_second_ctrl_c_hurries() -> None:
    stop = StopRequest()
    with signals(stop):
        os.kill(os.getpid(), signal.SIGINT)
        assert stop.wait(5)
        assert (stop.ended, stop.hurry.is_set()) == ("interrupted", False)
        os.kill(os.getpid(), signal.SIGTERM)
        assert stop.hurry.wait(5)
    stop.request("error", "later")
    assert stop.ended == "interrupted"
    with pytest.raises(Stopped):
        stop.sleep(60)


def test_the_display_tells_what_matters_and_survives_what_it_does_not_know() -> None:
    state = ScreenState()
    assert state.take({"t": 1.0, "event": "phase", "phase": "deploy", "state": "begin"}) == "phase: deploy"
    fault = {"t": 2.0, "event": "fault", "name": "x", "fault_kind": "partition", "targets": ["a"], "state": "confirmed",
             "detail": "silence"}  # fmt: skip
    assert state.take(fault) == "x: confirmed (silence)"
    stood_in = {"t": 2.0, "event": "redundancy", "groups": 2, "below": 0, "full": True, "whole": False}
    assert state.take(stood_in) == "every partition has three copies, but some lack a storage replica"
    assert state.take(stood_in | {"whole": True}) == "every partition has three copies"
    assert state.take(stood_in | {"below": 2, "full": False}) == "partitions with fewer than three copies: 2 of 2"
    assert state.take({"t": 2.0, "event": "something new"}) is None
    assert spark([0, 5, 10]) == "▁▅█"
    assert spark([0, 0]) == "▁▁"


def test_the_live_picture_draws(tmp_path: Path) -> None:
    console = Console(force_terminal=True, width=120, record=True, file=(tmp_path / "out").open("w"))
    display = Display(prepare("az-power-off"), console)
    display.take({"t": 1.0, "event": "load", "az": "a", "ok": 80, "unknown": 2, "p99_ms": 12.0})
    display.take({"t": 1.0, "event": "redundancy", "full": False, "groups": 5, "below": 2})
    display.take({"t": 1.0, "event": "fault", "name": "dark", "targets": list("abcdef"), "state": "injected"})
    console.print(display.picture())
    text = console.export_text()
    for wanted in ("zone a", "80 ok/s", "2 unanswered", "three copies: 2 of 5", "dark", "and 2 more"):
        assert wanted in text
    widest = max(len(line.rstrip()) for line in text.splitlines())
    assert widest <= 120 - len("^C^C"), "a terminal would wrap these lines when somebody ends the run"


def test_redundancy_is_one_changing_line_and_is_not_repeated_in_a_file() -> None:
    console = Console(file=(out := io.StringIO()), width=120)
    display = Display(prepare("az-power-off"), console)
    for below in (2, 1, 1, 1):
        display.take({"t": 1.0, "event": "redundancy", "full": False, "groups": 5, "below": below})
    assert re.findall(r"\d of 5", out.getvalue()) == ["2 of 5", "1 of 5"]
    with console.capture() as panel:
        console.print(display.picture())
    assert re.findall(r"\d of 5", panel.get()) == ["1 of 5"]


@pytest.mark.parametrize("is_terminal", [False, True])
def test_a_page_is_told_in_one_line_that_can_be_copied(is_terminal: bool) -> None:
    out, url = io.StringIO(), f"http://127.0.0.1:8089/[a]?token={'x' * 80}"
    console = Console(file=out, width=60, force_terminal=is_terminal, color_system=None, _environ={"TERM": "xterm"})
    with Display(prepare("az-power-off"), console) as display:
        display.take({"t": 1.0, "event": "page", "name": "Locust", "url": url})
    assert f"Locust: {url}\n" in out.getvalue()


def test_a_dumb_terminal_gets_lines() -> None:
    out = io.StringIO()
    with Display(prepare("az-power-off"), Console(file=out, force_terminal=True, _environ={"TERM": "dumb"})) as display:
        display.take({"t": 1.0, "event": "phase", "phase": "deploy", "state": "begin"})
    assert out.getvalue() == "    1.0s  phase: deploy\n"


def test_a_simulation_without_events_says_how_far_it_is(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chaos.commands.following.live.SILENT_S", 0.01)
    out = io.StringIO()
    with Display(prepare("az-power-off"), Console(file=out, width=120)) as display:
        display.take({"t": 49.0, "event": "phase", "phase": "quiesce", "state": "begin"})
        display.simulated = lambda: 77.0
        deadline = time.monotonic() + 30
        while "77.0s  still simulating: quiesce" not in out.getvalue() and time.monotonic() < deadline:
            time.sleep(0.01)
    assert "77.0s  still simulating: quiesce" in out.getvalue()


def test_marks_tell_our_things_from_others() -> None:
    marks = OwnerMarks("bs123456", ("198.18.7.",))
    assert marks.ours("veth bs123456-ab")
    assert marks.ours("ip daddr 198.18.7.16 accept")
    assert not marks.ours("veth bs654321-ab")
    assert marks.foreign("table bridge bs654321_f0")
    assert not marks.foreign("table bridge bs123456_f0")


def test_only_rules_and_qdiscs_that_bear_our_marks_are_left_behind(monkeypatch: pytest.MonkeyPatch) -> None:
    def look(rules: str, *devices: str) -> dict[str, list[str]]:
        monkeypatch.setattr("chaos.nemesis.leftovers.qdiscs", lambda: [f"{it} noqueue 0: {{}}" for it in devices])
        return collect(OwnerMarks("bs123456", ("198.18.7.",)), run=lambda argv: rules)[0]

    nat = "table ip nat {\n\tchain C {\n\t\tip daddr 10.0.0.1 counter packets 1 bytes 2 accept\n\t}\n}\n"
    others = "table ip raw {\n\tchain PREROUTING {\n\t}\n}\ntable bridge libvirt {\n\tchain C {\n\t}\n}\n"
    ours = "table bridge bs123456_f0 {\n\tset cut {\n\t\telements = { 1.1.1.1 timeout 15s expires 3s }\n\t}\n}\n"
    before = look(nat, "eth0")
    assert difference(before, look(nat + others, "docker0")) == []
    assert difference(before, look(nat.replace("10.0.0.1", "198.18.7.16") + ours, "bs123456-1")) == [
        "left behind: nft: table bridge bs123456_f0",
        "left behind: nft: table bridge bs123456_f0: elements = { 1.1.1.1 timeout 15s }",
        "left behind: nft: table bridge bs123456_f0: set cut {",
        "left behind: nft: table ip nat: ip daddr 198.18.7.16 counter accept",
        "left behind: qdiscs: bs123456-1 noqueue 0: {}",
    ]
    assert difference({"nft": ["a"]}, {"nft": []}) == ["gone: nft: a"]


def test_this_machine_can_be_looked_at_and_a_process_of_ours_is_found() -> None:
    snapshot, errors = collect(OwnerMarks("bs000000"))
    assert errors == []
    assert {"qdiscs", "mounts", "loop devices", "namespaces", "cgroups", "processes"} <= snapshot.keys()
    assert snapshot["processes"] == []
    assert collect(OwnerMarks("bs000000", ("lo ",)))[0]["qdiscs"]


def test_an_unreadable_kind_is_said_and_not_passed_over(monkeypatch: pytest.MonkeyPatch) -> None:
    def broken() -> list[str]:
        raise OSError("no such luck")

    monkeypatch.setattr("chaos.nemesis.leftovers.mounts", broken)
    snapshot, errors = collect(OwnerMarks("bs000000"))
    assert "mounts" not in snapshot
    assert errors == ["mounts: no such luck"]


def test_a_resolved_playbook_plays_again() -> None:
    prepared = prepare("leader-partition", seed=99)
    text = records.resolved_playbook(prepared)
    again = parse(text, "resolved")
    assert again.seed == 99
    assert again.model_copy(update={"seed": prepared.playbook.seed}) == prepared.playbook
    assert yaml.safe_load(text)["method"][0]["for"] == "15s"


class Nodes:
    """A cluster of three replicas of one group; ``odd`` has another digest, ``mute`` no answer."""

    def __init__(self, odd: str = "", mute: str = "", leader: bool = True) -> None:
        self.odd, self.mute, self.leader = odd, mute, leader

    def call(self, node: str, method: str, params: Any = None, timeout_s: float = 2.0) -> Any:
        if node == self.mute:
            raise OSError(f"{node} is silent")
        if method == "scrub-leaves":
            return []
        if method == "map":
            return {"tables": [{"name": "load", "partitions": [{"group": "g"}]}]}
        if method == "status":
            return {"replicas": [replica(leader=self.leader and node == "storage-a1")]}
        if method == "barrier":
            return {"slot": 7}
        return {"digest": "odd" if node == self.odd else "same", "items": 3, "bytes": 9, "slot": 7, "corrupt": []}


def scrubbed(nodes: Nodes) -> Any:
    cluster: Any = SimpleNamespace(nodes={name: SimpleNamespace(az=name[-2]) for name in ROLES})
    return scrub(cluster, nodes, EMPTY, ROLES, lambda: None).groups[0]


def test_the_scrub_asks_every_replica_at_one_barrier() -> None:
    group = scrubbed(Nodes(odd="storage-b1"))
    assert (group.group, group.table, group.slot, group.expected) == ("g", "load", 7, 3)
    assert [(r.node, r.digest) for r in group.replicas] == [
        ("storage-a1", "same"),
        ("storage-b1", "odd"),
        ("storage-c1", "same"),
    ]


def test_a_replica_that_cannot_be_scrubbed_is_in_the_result() -> None:
    group = scrubbed(Nodes(mute="storage-c1"))
    assert [(r.node, r.digest is None) for r in group.replicas][2] == ("storage-c1", True)
    assert "silent" in group.replicas[2].error


def test_a_group_without_a_leader_has_an_error(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("cluster.gameday.evidence.scrub.RETRY_S", 0.0)
    assert scrubbed(Nodes(leader=False)).error == "no leader"


class ManyGroups(Nodes):
    """500 groups on disks that hold 8 GB."""

    def __init__(self) -> None:
        super().__init__()
        self.calls: list[tuple[str, float]] = []

    def call(self, node: str, method: str, params: Any = None, timeout_s: float = 2.0) -> Any:
        self.calls.append((method, timeout_s))
        groups = [f"g{number}" for number in range(500)]
        if method == "map":
            return {"tables": [{"name": "load", "partitions": [{"group": group} for group in groups]}]}
        if method == "status":
            replicas = [replica(group, leader=node == "storage-a1") for group in groups]
            return {"replicas": replicas, "disk_bytes": 10**10, "disk_free_bytes": 2 * 10**9}
        if method == "scrub-disk":
            return {"bytes": 1, "seconds": 1, "bad": 0}
        return super().call(node, method, params, timeout_s)

    def scrub(self, check: Any = lambda: None, **more: Any) -> Any:
        cluster: Any = SimpleNamespace(nodes={name: SimpleNamespace(az=name[-2]) for name in ROLES})
        return scrub(cluster, self, EMPTY, ROLES, check, **more)


def test_a_large_scrub_shows_progress_and_does_not_list_all_replicas_for_each_group() -> None:
    nodes, shown = ManyGroups(), []
    done = nodes.scrub(disks=True, progress=shown.append)
    assert [len(group.replicas) for group in done.groups] == [3] * 500
    assert shown[3:5] == ["reading disk 4 of 4", "comparing partition 1 of 500"]
    assert shown[-1] == "comparing partition 500 of 500"
    assert sum(method == "status" for method, _ in nodes.calls) < 100
    assert {timeout_s for method, timeout_s in nodes.calls if method == "scrub-disk"} == {120 + 9 * 2000}


def test_at_full_speed_no_disk_waits_for_another() -> None:
    together = threading.Barrier(4)

    class Waiting(ManyGroups):
        def call(self, node: str, method: str, params: Any = None, timeout_s: float = 2.0) -> Any:
            if method == "scrub-disk":
                together.wait(10)
            return super().call(node, method, params, timeout_s)

    assert [disk.error for disk in Waiting().scrub(disks=True).disks] == [None] * 4


def test_a_scrub_that_gives_way_rests_after_a_burst_and_allows_disks_more_time(monkeypatch) -> None:
    nodes, rests = ManyGroups(), []
    monkeypatch.setattr("time.sleep", rests.append)
    nodes.scrub(disks=True, pace=GIVING_WAY)
    assert len(rests) == 500 - 16
    assert 0 < max(rests) <= 0.5
    assert {timeout_s for method, timeout_s in nodes.calls if method == "scrub-disk"} == {5 * (120 + 2000)}


def test_a_scrub_that_is_stopped_begins_no_further_groups() -> None:
    nodes, stopped = ManyGroups(), threading.Event()
    call = nodes.call

    def stop() -> None:
        stopped.set()
        raise Stopped("by the user")

    def once_stopped(node: str, method: str, *given: Any) -> Any:
        assert method != "barrier" or stopped.wait(30)
        return call(node, method, *given)

    nodes.call = once_stopped
    with pytest.raises(Stopped):
        nodes.scrub(stop)
    assert sum(method == "barrier" for method, _ in nodes.calls) < 500


def test_the_shipped_catalogue_is_true() -> None:
    from chaos.playbook import load
    from cluster.gameday.plants import DIRECTORY
    from reports.judges.checkers.registry import checks
    from tests.helpers.places import PLAYBOOKS

    shop = (PLAYBOOKS / "locustfiles/shop.py").read_text()
    for plant in catalogue():
        assert plant.caught_by in checks() or f"@check\n    def {plant.caught_by}(" in shop
        load(plant.playbook)
        source = next(DIRECTORY.rglob(f"{plant.name.replace('-', '_')}.py")).read_text()
        assert "def install(" in source


def test_the_catalogue_of_plants(tmp_path: Path) -> None:
    with pytest.raises(PlatformError, match="cannot be read"):
        catalogue(tmp_path)
    (tmp_path / "plants.json").write_text('{"plants": [{"name": "x"}]}')
    with pytest.raises(PlatformError, match="cannot be read"):
        catalogue(tmp_path)
    entry = '{"name": "lose", "breaks": "b", "caught_by": "durability", "playbook": "p", "seed": 1}'
    (tmp_path / "plants.json").write_text(f'{{"plants": [{entry}]}}')
    assert find_plant("lose", tmp_path).seed == 1
    with pytest.raises(InputError, match="Did you mean 'lose'"):
        find_plant("loose", tmp_path)


@pytest.mark.excuse("kept-network")
def test_an_empty_network_that_the_engine_keeps_is_set_apart_from_what_we_left() -> None:
    after = {
        "links": ["bs7ec001 master -"],
        "networks": ["bs7ec001 18c53bc55df0"],
        "nft": ['table ip filter: oifname "bs7ec001" counter drop', "table bridge bs7ec001_f0"],
        "mounts": ["/state/bs7ec001/disks ext4 /dev/loop3"],
    }
    left, kept = set_apart(after, OwnerMarks("bs7ec001"))
    assert left == {"links": [], "networks": [], "nft": ["table bridge bs7ec001_f0"], "mounts": after["mounts"]}
    assert kept == {"links": after["links"], "networks": after["networks"], "nft": after["nft"][:1]}
