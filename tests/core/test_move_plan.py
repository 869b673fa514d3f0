"""Which replicas the control plane moves, and in which order."""

from collections import Counter
from itertools import product

from cluster.core.control.moves import MOVES_MAX, FleetView, GroupView, Loss, MemberState, Move, losses, plan
from cluster.core.placement import Candidate

A1, A2, A3, B1, B2, C1 = (Candidate(name, name[0], name, name) for name in ("a1", "a2", "a3", "b1", "b2", "c1"))
GROUPS = [GroupView(f"g{number}", [A1, B1, C1]) for number in range(6)]
FLEET = FleetView([A2, A3, B1, B2, C1], dict.fromkeys(("a1", "b1", "c1"), 6), {})


def test_a_drain_spreads_its_moves_and_keeps_to_the_limit():
    assert plan(GROUPS, FLEET) == []
    assert Counter(move.target for move in plan(GROUPS, FLEET._replace(drained=["a1"]))) == {A2: 2, A3: 2}
    assert len(plan(GROUPS, FLEET._replace(drained=["a1"], under_way=MOVES_MAX - 1))) == 1


def test_a_lost_replica_does_not_wait_for_a_drain_and_takes_a_drained_node_if_it_must():
    lost = GroupView("z", [A1, B1, C1], [Loss(B1, "gone")], refuges=[[A2], [A2, B2]])
    assert plan([*GROUPS, lost], FLEET._replace(drained=["a1"], under_way=MOVES_MAX)) == [Move("z", "b1", B2, "gone")]


def test_a_group_that_lacks_a_member_gives_up_no_other():
    groups = [GROUPS[0]._replace(losses=[Loss(C1, "gone")], refuges=[[A2]]), GROUPS[1]._replace(healthy=False)]
    assert plan(groups, FLEET._replace(drained=["a1"], filling=[B2])) == []


def test_an_added_node_gets_its_share_and_no_more():
    groups = [GROUPS[0]._replace(settled=False), *GROUPS[1:]]
    assert [move.group for move in plan(groups, FLEET._replace(filling=[B2]))] == ["g1", "g2", "g3"]


def fates(member):
    """By name: the state of a member, the nodes that answer in its zone, and whether it can be replaced."""
    spare = Candidate(f"{member.az}2", member.az, f"{member.az}2", "spare")
    emptied = member._replace(disk="new")
    return {
        "well": (MemberState(member, member.disk), [member, spare], False),
        "briefly off": (MemberState(member, None, 10), [spare], False),
        "off": (MemberState(member, None, 400), [spare], True),
        "zone dark": (MemberState(member, None, 400), [], False),
        "emptied": (MemberState(member, emptied.disk), [emptied], True),
        "quarantined": (MemberState(member, member.disk, is_missing=True), [member], True),
    }


def test_every_lost_member_that_can_be_replaced_is_whatever_has_befallen_the_others():
    members = [A1, B1, C1]
    for case in product(*(fates(member).items() for member in members)):
        states = [state for _, (state, _, _) in case]
        answering = [node for _, (_, nodes, _) in case for node in nodes]
        replaced = set()
        while moves := plan([GroupView("g", members, losses(states, 300), refuges=[answering])], FLEET):
            (move,) = moves
            assert move.target.az == move.source[0], case
            replaced.add(move.source)
            states = [state for state in states if state.member.node != move.source]
        assert replaced == {state.member.node for _, (state, _, is_replaceable) in case if is_replaceable}, case


def test_a_member_whose_data_is_gone_is_replaced_before_one_that_may_return():
    states = [MemberState(A1, None, 400), MemberState(B1, B1.disk), MemberState(C1, "new")]
    assert [loss.member for loss in losses(states, 300)] == [C1, A1]
