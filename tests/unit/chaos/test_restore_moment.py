"""The moment of a restore on the history's clock, where the wall clock was set during the run."""

from __future__ import annotations

import pytest

from chaos.engine.backups.drill import Clocks


def after_a_stall(*, told: bool) -> Clocks:
    """Boot time 0 is second 1000; at 10 the wall clock jumps by 15 s; it is 20 now."""
    now = {"wall": 1000.0, "boot": 0}
    clocks = Clocks(lambda: now["wall"], lambda: now["boot"] * 10**9)
    now.update(wall=1025.0, boot=10)
    if told:
        clocks.was_set(15.0)
    now.update(wall=1035.0, boot=20)
    return clocks


@pytest.mark.parametrize(("second", "boot_s"), [(998, -2), (1004, 4), (1017, 10), (1030, 15)])
def test_a_stall_leaves_no_doubt_in_which_a_wrong_restore_could_hide(second: int, boot_s: int) -> None:
    assert after_a_stall(told=True).when(second) == [boot_s * 10**9] * 2


def test_a_jump_that_nobody_told_may_have_come_before_or_after() -> None:
    assert after_a_stall(told=False).when(1017) == [2 * 10**9, 17 * 10**9]
