"""``blackstart cluster scrub``: what it prints and how it ends, over a stand-in for a cluster."""

from __future__ import annotations

import io
import json
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from rich.console import Console

from chaos.cli import run
from cluster.commands.scrub import damage_since_last, judge, show
from reports.rundir import Scrub, ScrubDisk, ScrubGroup, ScrubReference, ScrubReplica


def scrubbed(*digests: str, reference: str | None = "x", bad: int = 0) -> Scrub:
    replicas = [
        ScrubReplica(replica=str(n), node=f"storage-{az}1", az=az, digest=digest, items=5, slot=9)
        for n, (az, digest) in enumerate(zip("abc", digests, strict=False), 1)
    ]
    copy = ScrubReference(digest=reference, items=5, segments=2) if reference else None
    group = ScrubGroup(group="g", table="load", slot=9, replicas=replicas, reference=copy)
    disks = [ScrubDisk(node="storage-a1", bytes=8_000_000, seconds=0.1, bad=bad)]
    return Scrub(groups=[group], archived=reference is not None, disks=disks)


def shown(done: Scrub) -> str:
    out = io.StringIO()
    show(Console(file=out, width=200), done, judge(done))
    return out.getvalue()


def test_equal_copies_and_what_was_read_are_told() -> None:
    text = shown(scrubbed("x", "x", "x"))
    assert "load/0  slot 9  3 replicas  5 rows  2 segments  equal" in text
    assert "disks: 8.0 MB read past the caches, 80 MB/s, 0 bad places" in text
    assert "archive_agrees: ok" in text
    assert "no archive  equal" in shown(scrubbed("x", "x", "x", reference=None))


def test_a_copy_that_differs_is_told() -> None:
    assert "DIFFERENT" in shown(scrubbed("x", "y", "x"))
    assert "DIFFERENT" in shown(scrubbed("y", "y", "y"))
    assert "there is no table yet" in shown(Scrub())


def test_damage_is_told_with_its_node_its_file_and_what_was_wrong() -> None:
    """Rows are served from memory: they are equal although the disk below one of them is not what was written."""
    log = {"event": "log-damage", "node": "storage-a1", "file": "000002.log", "offset": 8192, "detail": "bad checksum"}
    tree = {"event": "tree-damage", "node": "storage-b1", "group": "other", "detail": "page 7 is damaged"}
    out = io.StringIO()
    done = scrubbed("x", "x", "x", bad=1)
    show(Console(file=out, width=200), done, judge(done), [log, tree])
    text = out.getvalue()
    assert "equal rows, but DAMAGED on the disk of storage-a1\n" in text
    assert "2 bad places on storage-a1, storage-b1\n" in text
    assert "storage-a1: 000002.log at byte 8192: bad checksum" in text
    assert "storage-b1: the B-tree of other: page 7 is damaged" in text


def test_a_disk_that_was_not_read_to_the_end_has_its_reason_and_the_damage_that_is_known() -> None:
    damage = {"event": "tree-damage", "node": "storage-a1", "group": "g", "detail": "page 7 is damaged"}
    out = io.StringIO()
    done = Scrub(disks=[ScrubDisk(node="storage-a1", error="no answer in time"), ScrubDisk(node="storage-b1", bytes=9)])
    show(Console(file=out, width=200), done, [], [damage])
    (line,) = (line for line in out.getvalue().splitlines() if line.startswith("disks: "))
    assert line.endswith("1 bad place on storage-a1; storage-a1 was not read to the end: no answer in time")


def test_damage_that_was_found_before_anybody_asked_is_told_once(tmp_path: Path) -> None:
    """By the scrub in the background, say, which had it mended by the time of this one."""
    events = tmp_path / "storage-a1.jsonl"
    events.write_text('{"event": "log-damage", "node": "storage-a1"}\n{"event": "tree-da')
    node = SimpleNamespace(name="storage-a1", events=events, disk=True)
    cluster: Any = SimpleNamespace(nodes={"storage-a1": node}, state_dir=tmp_path)
    assert damage_since_last(cluster) == [{"event": "log-damage", "node": "storage-a1"}]
    with events.open("a") as file:
        file.write('mage", "node": "storage-a1"}\n{"event": "ready", "detail": "log-damage"}\n')
    assert damage_since_last(cluster) == [{"event": "tree-damage", "node": "storage-a1"}]
    assert damage_since_last(cluster) == []


def test_damage_that_only_the_nodes_told_of_is_an_exit_code_of_1(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    events = tmp_path / "storage-b1.jsonl"
    events.write_text('{"event": "tree-damage", "node": "storage-b1", "file": "g.db", "offset": 4096}\n')
    stand_in(monkeypatch, scrubbed("x", "x", "x"), tmp_path, SimpleNamespace(name="b", events=events, disk=True))
    assert run(["cluster", "scrub"]) == 1
    assert "storage-b1: g.db at byte 4096" in capsys.readouterr().out


def stand_in(monkeypatch: pytest.MonkeyPatch, done: Scrub, directory: Path, *nodes: Any) -> None:
    """A cluster whose scrub ends so."""
    there = {node.name: SimpleNamespace(role="storage", **vars(node)) for node in nodes}
    cluster: Any = SimpleNamespace(
        topology=SimpleNamespace(regions={}), id="bs000001", nodes=there, peers={}, key=b"k" * 32, state_dir=directory
    )
    monkeypatch.setattr("cluster.commands.scrub.attach_to_change", lambda asked, force: cluster)
    monkeypatch.setattr("cluster.gameday.evidence.scrub.reader_of", lambda asked: None)
    monkeypatch.setattr("cluster.commands.scrub.run_scrub", lambda *args, **options: done)


CASES = {
    "well": (scrubbed("x", "x", "x"), 0),
    "a replica differs": (scrubbed("x", "y", "x"), 1),
    "all differ from the archive": (scrubbed("y", "y", "y"), 1),
    "a bad place on a disk": (scrubbed("x", "x", "x", bad=1), 1),
    "a replica said nothing": (scrubbed("x", "x"), 3),
    "a disk was not read": (Scrub(disks=[ScrubDisk(node="storage-a1", error="no answer in time")]), 3),
    "no table": (Scrub(), 0),
}


@pytest.mark.parametrize("case", CASES)
def test_the_exit_code_says_what_was_found(
    case: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    done, code = CASES[case]
    stand_in(monkeypatch, done, tmp_path)
    assert run(["cluster", "scrub", "--json"]) == code
    said = json.loads(capsys.readouterr().out)
    assert (said["schema"], said["cluster"], len(said["scrub"]["groups"])) == (1, "bs000001", len(done.groups))
