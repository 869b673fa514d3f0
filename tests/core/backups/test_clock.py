"""The median of wall clocks."""

from __future__ import annotations

import pytest

from cluster.core.backups.clock import WallClocks


def clocks(**walls: float) -> WallClocks:
    made = WallClocks("a")
    for node, wall in walls.items():
        made.heard(node, wall + 1.0, 1.0, 1.0)
    return made


@pytest.mark.parametrize("wrong", [-3600.0, 3600.0])
def test_one_wrong_clock_of_three_does_not_count(wrong: float) -> None:
    assert clocks(b=1.0, c=2.0).median("abc", wrong) in (1.0, 2.0)
    assert clocks(b=wrong, c=2.0).median("abc", 1.0) in (1.0, 2.0)


@pytest.mark.parametrize("wrong", [-3600.0, 3600.0])
def test_other_nodes_decide_between_two_members(wrong: float) -> None:
    assert clocks(b=1.0, x=1.0).median("abc", wrong) == 1.0


def test_a_slow_network_changes_nothing_but_clocks_that_were_set_back_do() -> None:
    heard = WallClocks("a")
    for peer in "bc":
        heard.heard(peer, 12.0, 1.0, 3.0)
    assert heard.median("abc", 10.0) == 10.0
    for peer in "bc":
        heard.heard(peer, 9.0, 4.0, 4.0)
    assert heard.median("abc", 10.0) == 5.0


def test_a_step_of_all_clocks_counts_at_once() -> None:
    heard = clocks(b=1.0, c=2.0)
    heard.all_set(60.0)
    assert heard.median("abc", 60.0) == 61.0


@pytest.mark.parametrize("wrong", [-3600.0, 3600.0])
@pytest.mark.parametrize("logged", [-10.0, 1.01])
def test_the_log_decides_between_the_only_two_clocks(wrong, logged):
    assert clocks(b=1.0).median("abc", wrong, logged) == 1.0
    assert clocks(b=wrong).median("abc", 1.0, logged) == 1.0
