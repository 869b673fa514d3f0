"""Quorum arithmetic against an oracle that counts on its fingers."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from cluster.core.paxos.configuration import Configuration, Member, log_replica_id
from cluster.core.paxos.quorum import Quorum

IDS = (1, 2, 3, 4, *(log_replica_id(9, n) for n in (5, 6, 7)))
anybody = st.sampled_from((*IDS, 8, 9))
members = st.dictionaries(st.sampled_from(IDS), st.sampled_from("abc"), min_size=1).map(
    lambda zones: tuple(Member(i, f"n{i}", zone, zone) for i, zone in zones.items())
)
learners = st.dictionaries(st.sampled_from((8, 9)), st.sampled_from("abc")).map(
    lambda zones: tuple(Member(i, f"n{i}", zone, zone) for i, zone in zones.items())
)
configs = st.builds(Configuration, members, st.one_of(st.just(()), members), learners)


def decided_by_hand(config: Configuration, acked: dict[int, int]) -> int:
    """The highest slot for which, in every set, more than half have it, two zones where there are two, and a storage
    replica unless there is none. Of the learners, 9 counts for its zone where somebody stands in for it."""

    def has(slot: int) -> bool:
        for voters in config.voter_sets():
            holders = [m for m in voters if acked.get(m.replica, 0) >= slot]
            if 2 * len(holders) <= len(voters):
                return False
            zones = {m.zone for m in holders}
            if any(m.log_only for m in voters) and acked.get(9, 0) >= slot:
                zones |= {m.zone for m in config.learners if m.replica == 9}
            if len({m.zone for m in voters}) > 1 and len(zones) < 2:
                return False
            if any(not m.log_only for m in voters) and all(m.log_only for m in holders):
                return False
        return True

    return max((slot for slot in range(12) if has(slot)), default=0)


@given(configs, st.dictionaries(anybody, st.integers(0, 11)))
def test_decided(config: Configuration, acked: dict[int, int]) -> None:
    assert Quorum(config).decided(acked) == decided_by_hand(config, acked)


@given(configs, st.sets(anybody))
def test_won_is_a_majority_of_every_set(config: Configuration, granted: set[int]) -> None:
    by_hand = all(2 * len([m for m in v if m.replica in granted]) > len(v) for v in config.voter_sets())
    assert Quorum(config).won(granted) == by_hand


@given(configs, st.dictionaries(anybody, st.floats(0.1, 100)), st.floats(0.1, 100))
def test_until_holds_exactly_as_long_as_a_majority_does(
    config: Configuration, untils: dict[int, float], moment: float
) -> None:
    alive = {replica for replica, until in untils.items() if until >= moment}
    assert (Quorum(config).until(untils) >= moment) == Quorum(config).won(alive)


@given(configs, st.sets(anybody), st.dictionaries(anybody, st.integers(0, 3)))
def test_a_decision_and_a_promise_share_a_member(
    config: Configuration, promised: set[int], acked: dict[int, int]
) -> None:
    """What the whole protocol stands on."""
    quorum = Quorum(config)
    slot = quorum.decided(acked)
    if slot and quorum.won(promised):
        assert any(acked.get(replica, 0) >= slot for replica in promised)


@given(configs, st.sampled_from("abc"), st.dictionaries(anybody, st.integers(0, 3)))
def test_a_newcomer_supplies_a_zone_but_never_a_vote(config: Configuration, zone: str, acked: dict[int, int]) -> None:
    slot = Quorum(config, Member(10, "n10", zone, zone)).decided(acked | {10: 3})
    assert slot >= Quorum(config).decided(acked)
    assert not slot or Quorum(config).won([replica for replica in acked if acked[replica] >= slot])
