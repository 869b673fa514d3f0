"""A pass of the control loop takes a bounded part of a backlog."""

import pytest

from cluster.node.control.concurrency import PORTION, portion


@pytest.mark.parametrize("count", [0, 1, PORTION, PORTION + 1, 1000])
def test_the_first_are_always_taken_and_all_in_turn(count):
    taken = [portion(range(count), turn) for turn in range(count // PORTION + 1)]
    assert {item for some in taken for item in some} == set(range(count))
    assert all(len(some) <= 2 * PORTION and some[:PORTION] == list(range(count))[:PORTION] for some in taken)
