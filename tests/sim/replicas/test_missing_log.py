"""Log replicas let go of archived log, although a storage replica that is away lacks it; to lead, that one reads the
archive."""

from __future__ import annotations

from typing import Any

import pytest

from cluster.node.config import ArchiveConfig, Limits
from cluster.sim.deploy import ARCHIVE, peers
from tests.helpers.database import SimDatabase

SMALL = Limits(tail_step_bytes=2000, tail_steps=2, checkpoint_s=0.7, checkpoint_log_bytes=3000)
"""Limits that seconds of light load reach."""
HOLDS_NOTHING = ArchiveConfig(ARCHIVE.url, hold_bytes=0)
"""Leaders let go of log that is not archived, too."""


class Succession:
    """Zone b is dark and log replicas stand in; a storage replica fails, and returns when the leader has failed."""

    def __init__(self, seed: int, **deployment: Any) -> None:
        self.db = db = SimDatabase(seed, nodes=peers(archive=True), limits=SMALL, partitions=1, **deployment)
        db.rate = 40.0
        db.sim.run_for(4)
        db.power_off(db.zone("b"))
        db.sim.run_for(4)
        self.leader = db.leaders()[0]
        voters = self.leader.group.config.voters
        other = next(m for m in voters if not m.log_only and m.node != self.leader.host.name)
        self.heir, self._heirs_id = other.node, other.replica
        self.standing = [m.node for m in voters if m.log_only]
        assert len(self.standing) == 2
        db.power_off([self.heir])

    @property
    def had(self) -> int:
        """The last slot that the storage replica that is away had told the leader to have."""
        return int(self.leader.group.acked(self._heirs_id))

    def first_kept(self) -> int:
        """The first slot that any log replica still has."""
        group = self.leader.spec.group
        here = [r for node in self.standing for r in self.db.host(node).log_replicas if r.spec.group == group]
        return min(replica.group.first_slot for replica in here)

    def succeed(self) -> None:
        """The leader fails, and the other storage replica comes back and leads."""
        self.db.power_off([self.leader.host.name])
        self.db.power_on([self.heir])
        self.db.sim.run_until(lambda: bool(self.db.leaders()), 15)
        assert [replica.host.name for replica in self.db.leaders()] == [self.heir]

    def events(self, name: str) -> list[dict[str, Any]]:
        return [event for event in self.db.sim.events if event["event"] == name]

    def end(self) -> None:
        self.db.power_on([self.leader.host.name, *self.db.zone("b")])
        assert {check.result for check in self.db.finish()} == {"ok"}


def test_a_candidate_reads_from_the_archive_what_log_replicas_let_go_of() -> None:
    play = Succession(5)
    with play.db.sim:
        play.db.sim.run_until(lambda: play.first_kept() > play.had + 1, 30)
        play.succeed()
        read = play.events("missing-log-read")
        assert [event["node"] for event in read] == [play.heir]
        assert read[0]["first"] <= play.had + 1 < play.first_kept() <= read[0]["last"] + 1
        play.end()


@pytest.mark.slow
def test_without_the_archive_it_waits_and_leads_once_that_is_back() -> None:
    play = Succession(5)
    with play.db.sim:
        play.db.sim.run_until(lambda: play.first_kept() > play.had + 1, 30)
        heal = play.db.sim.partition(["archive"])
        play.db.power_off([play.leader.host.name])
        play.db.power_on([play.heir])
        play.db.sim.run_for(8)
        assert play.db.leaders() == []
        assert {event["node"] for event in play.events("missing-log-sought")} == {play.heir}
        heal()
        play.db.sim.run_until(lambda: bool(play.db.leaders()), 8)
        play.end()


@pytest.mark.slow
def test_what_is_not_archived_is_kept_for_who_is_away() -> None:
    play = Succession(5, archive=HOLDS_NOTHING)
    with play.db.sim:
        play.db.sim.partition(["archive"])
        play.db.sim.run_until(lambda: play.leader.group.first_slot > play.had + 1, 30)
        play.db.sim.run_for(5)  # log replicas ask every two seconds
        assert play.first_kept() <= play.had + 1
        play.succeed()
        assert not play.events("missing-log-read")
