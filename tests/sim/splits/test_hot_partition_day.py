"""The playbook ``hot-partition``, and what people are shown of it."""

from __future__ import annotations

from pathlib import Path

import pytest

from canaries.dashboard.state import PageState
from chaos import cli
from cluster.commands.cluster.status import partition_rows, who_leads
from cluster.gameday.evidence.scrub import PlacedGroup, through_splits
from cluster.gameday.reports.partitions import place_finder, places
from cluster.node.control.splits.planner import SplitPlanner
from reports.rundir import ScrubGroup, read_events
from tests.helpers.database import SimDatabase
from tests.helpers.splitting import acting, split


def play(out: Path) -> int:
    return cli.run(["run", "hot-partition", "--runtime", "simulated", "--out", str(out)])


@pytest.mark.slow
def test_it_is_throttled_split_and_served(tmp_path: Path) -> None:
    assert play(tmp_path) == 0
    (run,) = tmp_path.glob("2*")
    page, events = (run / "report.html").read_text(), read_events(run / "events.jsonl")[0]
    for shown in ('class="part-born"', 'class="part-throttled"', "after it was first throttled"):
        assert shown in page
    place_of = place_finder(places(events))
    for t, there in ((0, True), (99, False)):
        assert any(getattr(place_of("load", f"k{n}", t), "name", "") == "load/1" for n in range(50)) is there
    state, tones = PageState("run"), set()
    for event in events:
        state.take_event(event)
        tones |= {row["tone"] for row in (state.partitions or {}).get("rows", ())}
    assert tones >= {"good", "bad"}
    assert not state.unreadable


@pytest.mark.slow
def test_it_fails_where_nothing_is_split(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(SplitPlanner, "obstacle", lambda *_: "nobody wants it")
    assert play(tmp_path) == 1


def test_the_status_shows_the_children_and_their_heat() -> None:
    db = SimDatabase(1, partitions=1)
    db.rate = 10
    names = split(db)
    db.sim.run_for(2.5)
    rows = [db.sim.call(host.name, "status", {}) for host in db.hosts()]
    lines = who_leads(rows, partition_rows(db.sim.call(acting(db).state.config.name, "map", {}))).splitlines()
    assert [line.split()[0] for line in lines if "led by" in line] == ["system", names["left"], names["right"]]
    assert sum("of its cap" in line for line in lines) == 2


def test_a_scrub_turns_to_the_children_of_a_partition_that_was_split_meanwhile() -> None:
    parent, broken = PlacedGroup("parent", "t", 0, b"", b"8"), PlacedGroup("broken", "t", 1, b"8", b"")
    now = [PlacedGroup("l", "t", 0, b"", b"4"), PlacedGroup("r", "t", 1, b"4", b"8"), broken]

    def scrub_all(parts: list[PlacedGroup]) -> list[ScrubGroup]:
        return [ScrubGroup(group=p.group, error="no barrier" if p in (parent, broken) else None) for p in parts]

    assert [one.group for one in through_splits([parent, broken], scrub_all, lambda: now)] == ["l", "r", "broken"]
