"""Streams under simulation: failovers, splits, the archive and its holes, a day's retention, the loss of all disks."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import msgspec
import pytest

from cluster.explore.recovering import CONTROL, STORAGE, begin, finish, inventory, lose
from cluster.gameday.checks import stream
from cluster.gameday.simulated.stream_reading import calls_by
from cluster.node.config import Limits
from cluster.sim.client import ErrorAnswer, SimClient
from cluster.sim.deploy import ARCHIVE, peers
from loadgen.dynamodb.streams.consumer import TARGET, CallRefused, Consumer
from loadgen.dynamodb.streams.recording import Recording
from reports.judges.checkers.evidence import History
from reports.rundir import CheckResult
from tests.helpers.database import Install, SimDatabase
from tests.helpers.plants import plant
from tests.helpers.programs import slow_except
from tests.helpers.splitting import split, until_retired

pytestmark = pytest.mark.long

SHORT_LOGS = Limits(checkpoint_s=0.7, checkpoint_log_bytes=3000, tail_step_bytes=1500, tail_steps=2)
QUICK = msgspec.structs.replace(ARCHIVE, span_ms=1000)
HOUR_S = 3600


class Streamed(SimDatabase):
    """The load's table has one partition and a stream, and its nodes keep little log."""

    def __init__(self, install: Install | None = None, *, archived: bool = True, **more: Any) -> None:
        def streamed(db: SimDatabase) -> None:
            db.profile = replace(db.profile, streamed=True)

        more = {"archive": QUICK, "limits": SHORT_LOGS, "nodes": peers(archive=archived, storage_per_zone=1), **more}
        super().__init__(3, install, partitions=1, before_table=streamed, **more)
        self.http = [SimClient(self.sim, f"client-{az}", f"router-{az}") for az in "abc"]
        self.arn = self.ask("DescribeTable", TableName="load")["Table"]["LatestStreamArn"]

    def ask(self, target: str, **body: Any) -> Any:
        return self.sim.run(self.http[0].call(target, body))

    def write_for(self, seconds: float) -> None:
        self.rate = 10.0
        self.sim.run_for(seconds)
        self.rate = 0.0
        self.sim.run_for(0.5)

    def follow(self) -> None:
        self._recording = Recording(calls_by(self.http), "load", self.now_ns)
        self._following = self.sim.loop.create_task(self._recording.run())

    def judge(self) -> CheckResult:
        self._recording.finish(60)
        return stream.check(History(self.history), self.sim.run(self._following, 90))

    def shards(self, **more: Any) -> list[Any]:
        return self.ask(TARGET + "DescribeStream", StreamArn=self.arn, **more)["StreamDescription"]["Shards"]

    def iterator(self, kind: str, **more: Any) -> str:
        more |= {"ShardId": self.shards()[0]["ShardId"], "ShardIteratorType": kind}
        return self.ask(TARGET + "GetShardIterator", StreamArn=self.arn, **more)["ShardIterator"]

    def page(self, iterator: str) -> list[Any]:
        return self.ask(TARGET + "GetRecords", ShardIterator=iterator)["Records"]

    def everything(self) -> list[Any]:
        records: list[Any] = []
        consumer = Consumer(calls_by(self.http), self.arn, lambda shard, record: records.append(record))
        for _ in range(30):
            self.sim.run(consumer.poll())
        return records

    def later(self, seconds: float) -> None:
        self.sim.epoch_s += seconds
        for node in self.sim.nodes.values():
            node.clock.jump_wall(seconds)
        self.sim.run_for(2)


def through_failovers_and_a_split(db: Streamed) -> CheckResult:
    db.follow()
    db.write_for(1)
    names = [config.name for config in db.configs if config.role == "storage"]
    db.rate = 10.0
    db.sim.run_for(0.5)
    db.power_off(names)
    db.power_on(names)
    db.write_for(5)
    db.rate = 10.0
    split(db, "load")
    db.write_for(2)
    return db.judge()


@pytest.mark.parametrize("archived", [True, False])
def test_every_change_is_told_once_and_in_order(archived: bool) -> None:
    db = Streamed(archived=archived)
    result = through_failovers_and_a_split(db)
    assert result.result == "ok", result
    parent, *children = db.shards()
    assert db.shards(ShardFilter={"Type": "CHILD_SHARDS", "ShardId": parent["ShardId"]}) == children
    assert len(children) == 2


@pytest.mark.parametrize(
    ("name", "words"),
    slow_except(
        [("lose-record", "no record"), ("repeat-record", "twice"), ("orphan-shards", "out of order")],
        ("lose-record", "no record"),
    ),
)
def test_a_planted_bug_is_caught(name: str, words: str) -> None:
    result = through_failovers_and_a_split(Streamed(plant(name).install))
    assert result.result == "failed"
    assert any(words in finding["what"] for finding in result.findings)


def test_the_archive_tells_the_same_records_when_parent_and_table_are_gone() -> None:
    db = Streamed()
    db.write_for(2)
    split(db, "load")
    until_retired(db)
    db.write_for(0.5)
    before = db.everything()
    db.ask("DeleteTable", TableName="load")
    db.sim.run_until(lambda: db.sim.count("table-deleted") > 0, 20)
    assert len(before) > 20
    assert sorted(db.everything(), key=str) == sorted(before, key=str)


def test_iterators_expire_records_are_trimmed_and_a_disabled_stream_goes_after_a_day() -> None:
    db = Streamed()
    db.write_for(3)
    old, iterator = db.everything(), db.iterator("TRIM_HORIZON")
    db.later(14 * 60)
    assert db.page(iterator)
    db.later(2 * HOUR_S)
    with pytest.raises(ErrorAnswer, match="ExpiredIteratorException"):
        db.page(iterator)
    db.write_for(2)
    young = db.everything()[len(old) :]
    db.ask("UpdateTable", TableName="load", StreamSpecification={"StreamEnabled": False})
    db.sim.run_until(lambda: db.sim.count("table-updated") > 0, 20)
    db.later(23 * HOUR_S)
    assert young
    assert db.everything() == young
    with pytest.raises(ErrorAnswer, match="TrimmedDataAccessException"):
        db.iterator("AT_SEQUENCE_NUMBER", SequenceNumber=old[-1]["dynamodb"]["SequenceNumber"])
    db.later(2 * HOUR_S)
    assert db.ask(TARGET + "ListStreams") == {"Streams": []}


def test_a_hole_in_the_archive_is_told_with_the_way_past_it() -> None:
    db = Streamed(archive=msgspec.structs.replace(QUICK, hold_bytes=3000))
    db.write_for(2)
    heal = db.sim.partition(["archive"])
    db.write_for(6)
    heal()
    db.sim.run_until(lambda: db.sim.count("archive-restarted") > 0, 40)
    db.write_for(1)
    with pytest.raises(CallRefused, match=r"TrimmedDataAccessException: .* were lost") as told:
        db.everything()
    assert db.page(db.iterator("AT_SEQUENCE_NUMBER", SequenceNumber=str(told.value).split()[-1].rstrip(".")))


def test_consumers_go_on_without_the_control_plane() -> None:
    db = Streamed(limits=Limits())
    iterator = db.iterator("LATEST")
    db.power_off([config.name for config in db.configs if config.role == "autoadmin"])
    db.write_for(1)
    assert db.page(iterator)


def test_a_recovered_table_goes_on_with_a_child_shard() -> None:
    db = Streamed()
    db.write_for(2)
    db.sim.run_for(4)
    lose(db, STORAGE, CONTROL)
    found = inventory(db)
    begin(db, found, STORAGE, CONTROL)
    finish(db)
    db.write_for(3)
    db.follow()
    assert db.judge().result == "ok"
    assert ["ParentShardId" in shard for shard in db.shards()] == [False, True]


def test_one_wrong_clock_in_the_control_plane_ages_no_stream() -> None:
    db = Streamed()
    db.ask("UpdateTable", TableName="load", StreamSpecification={"StreamEnabled": False})
    db.sim.run_until(lambda: db.sim.count("table-updated") > 0, 20)
    for config in db.configs:
        if config.role == "autoadmin":
            for step_s in (48 * HOUR_S, -48 * HOUR_S):
                db.sim.nodes[config.name].clock.jump_wall(step_s)
                db.sim.run_for(3)
                assert db.shards()
