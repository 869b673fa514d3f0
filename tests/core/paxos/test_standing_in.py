"""Log replicas: when they come, what they may do, and when they go."""

from __future__ import annotations

import random
from itertools import combinations

import pytest

from cluster.core.paxos.configuration import (
    AddLearner,
    ChangeVoters,
    Configuration,
    Member,
    RemoveLearner,
    left,
    log_replica_id,
    successor,
)
from cluster.core.paxos.errors import ChangeRefused
from cluster.core.paxos.quorum import Quorum
from cluster.core.paxos.standing_in import absent, awaited, droppable, next_change, places

A, B, C = (Member(i, f"storage-{z}1", z, f"{z}1") for i, z in enumerate("abc", start=1))
GROUP = Configuration((A, B, C))


def log_replica(stands_for: int, zone: str, drawn: int = 7) -> Member:
    return Member(log_replica_id(stands_for, drawn), f"storage-{zone}2", zone, f"{zone}2")


LA, LC = log_replica(2, "a"), log_replica(2, "c", 8)


def carried_out(config: Configuration, change: object) -> Configuration:
    after = successor(config, change)  # type: ignore[arg-type]
    return left(after) if after.joint else after


def with_zone_b_dark() -> Configuration:
    config = GROUP
    for _ in range(3):
        ready = (LA, LC)
        change = next_change(config, {1, 3, LA.replica, LC.replica}, {LA.replica, LC.replica}, ready)
        config = carried_out(config, change)
    return config


def test_with_a_zone_dark_two_join_and_the_dark_voter_becomes_a_learner() -> None:
    assert absent(GROUP, {1, 3}) == 2
    assert places(GROUP, {1, 3}, 2, {"a", "c"}) == ("a", "c")
    config = with_zone_b_dark()
    assert config.voters == (A, C, LA, LC)
    assert config.learners == (B,)
    assert absent(config, {1, 3, LA.replica, LC.replica}) == 0


def test_where_its_own_zone_has_room_one_is_enough() -> None:
    assert places(GROUP, {1, 3}, 2, {"a", "b", "c"}) == ("b",)


def test_with_room_only_in_a_zone_without_a_voter_that_is_well_one_goes_there() -> None:
    assert places(GROUP, {1, 3}, 2, {"d"}) == ("d",)
    assert places(GROUP, {1, 3}, 2, ()) == ()


def test_they_vote_only_once_they_have_the_recent_log() -> None:
    config = carried_out(carried_out(GROUP, AddLearner(LA)), AddLearner(LC))
    well = {1, 3, LA.replica, LC.replica}
    assert next_change(config, well, {LA.replica}, (LA, LC)) is None
    assert isinstance(next_change(config, well, {LA.replica, LC.replica}, (LA, LC)), ChangeVoters)


def test_one_that_is_not_needed_any_more_leaves() -> None:
    config = carried_out(GROUP, AddLearner(LA))
    assert next_change(config, {1, 2, 3, LA.replica}, set(), ()) == RemoveLearner(LA.replica)


def test_who_comes_back_and_has_caught_up_relieves_them_in_one_step() -> None:
    config = with_zone_b_dark()
    well = {1, 2, 3, LA.replica, LC.replica}
    assert next_change(config, well, set(), ()) is None
    change = next_change(config, well, {2}, ())
    assert change == ChangeVoters(add=(2,), remove=(LA.replica, LC.replica))
    after = carried_out(config, change)
    assert (set(after.voters), after.learners) == ({A, B, C}, ())


def test_they_go_once_somebody_else_has_replaced_whoever_they_stood_in_for() -> None:
    config = with_zone_b_dark()
    well = {1, 3, 4, LA.replica, LC.replica}
    config = config._replace(learners=())
    assert next_change(config, well, set(), ()) is None, "two storage replicas are not enough"
    config = config._replace(voters=(*config.voters, B._replace(replica=4)))
    assert next_change(config, well, set(), ()) == ChangeVoters(remove=(LA.replica,))


def test_a_log_replica_that_is_lost_is_replaced() -> None:
    config = with_zone_b_dark()
    well = {1, 3, LC.replica}
    assert absent(config, well) == 2
    another = log_replica(2, "a", 9)._replace(node="storage-a3")
    config = carried_out(config, next_change(config, well | {another.replica}, set(), (another,)))
    config = carried_out(config, next_change(config, well | {another.replica}, {another.replica}, (another,)))
    assert set(config.voters) == {A, C, LC, another}


def test_one_that_has_joined_does_not_pass_for_the_successor_of_a_lost_one() -> None:
    assert awaited(GROUP, {1, 3, LA.replica, LC.replica}, (LA, LC)) == [LA, LC]
    assert awaited(GROUP, {1, 3, LC.replica}, (LA, LC)) == [LC]
    assert awaited(GROUP, {1, 2, 3, LA.replica, LC.replica}, (LA, LC)) == []
    assert awaited(with_zone_b_dark(), {1, 3, LC.replica}, (LA, LC)) == []


def test_nobody_stands_in_where_one_storage_replica_alone_is_well() -> None:
    """The only one left may lack what the others have: then the group waits."""
    assert absent(GROUP, {1}) == 0
    assert absent(with_zone_b_dark(), {1, LA.replica, LC.replica}) == 0


def test_no_change_leaves_log_replicas_alone() -> None:
    with pytest.raises(ChangeRefused, match="only log replicas"):
        successor(with_zone_b_dark(), ChangeVoters(remove=(1, 3)))


def test_of_four_voters_any_one_may_fail() -> None:
    quorum = Quorum(with_zone_b_dark())
    everybody = {1, 3, LA.replica, LC.replica}
    for one in everybody:
        rest = everybody - {one}
        assert quorum.won(rest)
        assert quorum.decided(dict.fromkeys(rest, 5)) == 5
    assert not quorum.won({1, LA.replica})


def test_who_comes_back_is_the_second_zone_of_voters_that_share_one() -> None:
    """Seed 6473: zone c lost its disk, and the group never decided anything again, with two storage replicas well."""
    config = carried_out(carried_out(GROUP, AddLearner(LA)), ChangeVoters(add=(LA.replica,), demote=(B.replica,)))
    zone_a = {A.replica: 5, LA.replica: 5}
    assert Quorum(config).decided(zone_a) == 0
    assert Quorum(config).decided({A.replica: 5, B.replica: 5}) == 0, "it has no vote"
    assert Quorum(config).decided({**zone_a, B.replica: 4}) == 4
    relief = next_change(config, {*zone_a, B.replica}, {B.replica}, ())
    assert Quorum(successor(config, relief)).decided({**zone_a, B.replica: 5}) == 5
    assert set(carried_out(config, relief).voters) == {A, B, C}


def test_log_replicas_alone_decide_nothing() -> None:
    quorum = Quorum(Configuration((A, LA, LC)))
    logs = {LA.replica: 9, LC.replica: 9}
    assert quorum.decided(logs) == 0
    assert quorum.decided({**logs, 1: 4}) == 4


def test_from_any_weather_a_group_comes_back_to_its_storage_replicas() -> None:
    """Members fail and return at random; once all are well the planner ends with them and no log replica."""
    for seed in range(200):
        rng = random.Random(seed)
        config, ready = GROUP, tuple[Member, ...]()
        for turn in range(60):
            calm = turn >= 30
            members = [m.replica for m in (*config.members(), *ready)]
            well = {1} | {replica for replica in members if calm or rng.random() < 0.7}
            lost = absent(config, well)
            ready = tuple(m for m in ready if m.stands_for == lost and m.replica in well)
            if lost and not ready:
                zones = places(config, well, lost, set(rng.sample("abc", rng.randint(1, 3))))
                ready = tuple(
                    Member(log_replica_id(lost, rng.getrandbits(32)), f"storage-{zone}{turn}", zone, f"{zone}{turn}")
                    for zone in zones
                )
                well |= {m.replica for m in ready}
            change = next_change(config, well, {r for r in well if calm or rng.random() < 0.7}, ready)
            if change is not None:
                config = carried_out(config, change)
            assert sum(not m.log_only for m in config.voters) >= 2
            assert len(config.voters) <= 5
        assert (set(config.voters), config.learners) == ({A, B, C}, ()), f"seed {seed}: {config}"


@pytest.mark.parametrize(
    ("archived", "base", "upto"),
    [
        (None, 70, 20),  # without an archive: what everybody has
        (80, 70, 70),  # what the leader let go of, too, and is archived
        (60, 70, 60),  # the leader had to let go of more than is archived: whoever is away may need it
        (80, 0, 20),
        (10, 0, 10),
    ],
)
def test_they_let_go_of_what_a_voter_that_is_away_lacks_only_once_it_is_archived(
    archived: int | None, base: int, upto: int
) -> None:
    assert droppable({1: 100, 3: 20}, {1}, base, archived) == upto
    assert droppable({1: 100, 3: 90}, {1, 3}, 95, 50) == 90


@pytest.mark.parametrize("config", [GROUP, with_zone_b_dark()], ids=["whole", "zone dark"])
def test_after_any_one_or_two_losses_every_absent_voter_is_stood_in_for_while_two_storage_replicas_are_well(config):
    voters = {member.replica for member in config.voters}
    for away in (*combinations(voters, 1), *combinations(voters, 2)):
        current, well = config, voters - set(away)
        can_stand_in = sum(member.replica in well and not member.log_only for member in config.voters) >= 2
        for number in range(len(away)):
            if lost := absent(current, well):
                made = Member(log_replica_id(lost, 20 + number), f"spare-{number}", "a", f"spare-{number}")
                well.add(made.replica)
                for _ in ("joins", "votes"):
                    current = carried_out(current, next_change(current, well, well, [made]))
        if can_stand_in:
            assert {member.replica for member in current.voters} <= well, away
        else:
            assert current == config, away
