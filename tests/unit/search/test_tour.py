"""The first schedules of a search give every kind of fault every aim."""

from itertools import pairwise

import pytest

from blackstart.errors import InputError
from chaos.planning.random_faults import FaultSpace
from chaos.planning.series import unroll
from chaos.playbook import parse
from chaos.playbook.model import Budget
from chaos.search.schedules import NO_LIMIT, REST_S, Playbooks, schedule_of
from chaos.search.strengthening import Limits
from chaos.search.tour import Tour
from chaos.systems.exploring import Exploring
from chaos.systems.file import OwnLoad, TargetFile
from chaos.systems.resolve import unjudgeable
from tests.unit.search.test_schedules import GROUP, NODES, playbooks

KINDS = ["crash", "pause", "partition", "power-off"]


def tour_of(survives=KINDS, seed=1, budget=NO_LIMIT):
    return Tour(NODES, budget, FaultSpace(Exploring(survives=survives).survives, [GROUP]), seed)


def words_of(tour):
    return list(map(tour.in_words, tour.pairs))


@pytest.mark.parametrize("seed", range(10))
def test_no_pair_comes_twice_and_the_likeliest_come_first(seed):
    words = words_of(tour_of(seed=seed))
    assert len(set(words)) == len(words)
    assert {"crash of web", "pause of majority of member", "partition of leader of member (inbound)"} < set(words)
    assert {word.split()[0] for word in words[:4]} == set(KINDS)
    assert words[0] == "power-off of all nodes"
    assert "partition of follower of member" in words[4:6]


def test_the_seed_decides_the_order():
    assert words_of(tour_of(seed=1)) == words_of(tour_of(seed=1)) != words_of(tour_of(seed=2))


@pytest.mark.parametrize(
    ("kind", "variants"),
    [
        ("partition", {"inbound", "outbound", "bridge", "majorities-ring"}),
        ({"action": "partition", "with": {"direction": "both"}}, set()),
        ({"action": "clock-skew", "with": {"by": "100s", "direction": "ahead"}}, {"100s", "10s", "1s"}),
    ],
)
def test_only_what_the_target_file_leaves_open_is_varied(kind, variants):
    assert {word.partition("(")[2][:-1] for word in words_of(tour_of([kind])) if "(" in word} == variants


def test_on_a_running_system_no_pair_is_beyond_the_default_budget():
    assert {len(pair.aim.example) for pair in tour_of(["crash", "pause"], budget=Budget()).pairs} == {1}


@pytest.mark.parametrize(("failover_s", "longest_s", "for_s"), [(None, None, 5), (30, None, 39.5), (30, 12, 12)])
def test_a_fault_on_a_leader_outlasts_the_failover_and_each_has_its_rest(failover_s, longest_s, for_s):
    tour, first, lengths = tour_of(), 0, set()
    while schedule := tour.schedule(first, {"member": failover_s}, longest_s):
        first += len(schedule)
        assert schedule_of(parse(playbooks().of(schedule, "saved"), "x")) == schedule
        assert all(one.action.at + one.for_s + REST_S <= other.action.at for one, other in pairwise(schedule))
        lengths |= {strike.for_s for strike in schedule if strike.targets.mode == "leader-of(member)"}
    assert (first, lengths) == (len(tour.pairs), {for_s})


@pytest.mark.parametrize(
    ("survives", "cuts"),
    [
        (KINDS, ["partition"]),
        (["restart", "crash"], ["crash"]),
        (["restart"], []),
        (["crash", {"action": "partition", "with": {"from": "role=web"}}], ["crash"]),
        (["crash", {"action": "partition", "with": {"from": "role=member"}}], ["partition"]),
        ([{"action": "partition", "with": {"direction": "inbound"}}], []),
    ],
)
def test_a_failover_is_measured_only_with_a_fault_that_the_system_is_to_survive(survives, cuts):
    assert [strike.action.action for (strike,) in tour_of(survives).failovers().values()] == cuts


@pytest.mark.parametrize(("longest_s", "is_required"), [(None, True), (10, None)])
def test_a_new_leader_is_required_only_after_two_minutes(longest_s, is_required):
    (schedule,) = tour_of().failovers(longest_s).values()
    playbook = parse(playbooks().of(schedule, "x"), "x")
    assert playbook.expect.failover is is_required
    assert list(unjudgeable(playbook, TargetFile(compose="x", load={"client": "etcd"}))) == []


LOSSES = ["disk-lost", {"action": "disk-lost", "with": {"older": "3s"}}]


def test_only_one_node_of_three_loses_its_disk_and_no_fault_follows():
    tour, first = tour_of([*KINDS, *LOSSES]), 0
    assert {word for word in words_of(tour) if "disk-lost" in word} == {
        f"disk-lost of {who} of member{how}" for who in ("leader", "follower") for how in ("", " (3s older)")
    }
    while schedule := tour.schedule(first, {}, None):
        first += len(schedule)
        assert "disk-lost" not in [strike.action.action for strike in schedule[:-1]]


@pytest.mark.parametrize("others", [[], KINDS])
def test_a_random_schedule_loses_a_disk_only_after_all_other_faults(others):
    exploring = Exploring(survives=[*others, *LOSSES])
    playbook = parse(Playbooks(exploring, OwnLoad(client="etcd"), is_private=True).random(), "x")
    losses = 0
    for seed in range(40):
        *earlier, last = schedule_of(unroll(playbook, NODES, seed, FaultSpace(exploring.survives, [GROUP])))
        assert "disk-lost" not in [strike.action.action for strike in earlier]
        if last.action.action == "disk-lost":
            losses += 1
            assert all(strike.action.at + strike.for_s <= last.action.at + 0.11 for strike in earlier)
            assert Limits(NODES, NO_LIMIT, FaultSpace()).repeated([last], None) == [last.but(at=0)]
    assert losses > 5


def test_a_node_without_two_peers_never_loses_its_disk():
    with pytest.raises(InputError, match="only a minority may lose its data"):
        tour_of([{"action": "disk-lost", "select": "role=web"}])


def test_an_option_beside_its_fault_is_sent_to_with():
    with pytest.raises(ValueError, match=r"as in with: \{older"):
        Exploring(survives=[{"action": "disk-lost", "older": "3s"}])
