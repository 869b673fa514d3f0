"""A cut is refused if lost log may contain half of a transaction."""

import pytest

from cluster.core.backups.cut import Cut, Hold, Trail, hidden_commits

T = ("t", 1)


@pytest.mark.parametrize(
    ("hold", "after_the_gap", "lost_ms", "hidden"),
    [
        pytest.param(Hold(T, 1, begun_ms=900), [], 1000, ["gap"], id="still in progress"),
        pytest.param(Hold(T, 1, 9, True, 900), [], 1000, ["gap"], id="committed after the cut"),
        pytest.param(Hold(T, 1, 9, False, 900), [], 1000, [], id="cancelled"),
        pytest.param(Hold(T, 1, begun_ms=2000), [], 1000, [], id="begun after the gap"),
        pytest.param(Hold(T, 1, begun_ms=900), [Hold(T, 1)], 1000, [], id="in progress on both"),
        pytest.param(Hold(T, 1), [], 0, [], id="no gap"),
    ],
)
def test_a_transaction_in_progress_beside_a_gap(hold, after_the_gap, lost_ms, hidden):
    whole, gap = Trail("whole"), Trail("gap")
    whole.holds, gap.holds, gap.lost_ms = [hold], after_the_gap, lost_ms
    assert hidden_commits([whole, gap], Cut({"whole": 5, "gap": 5}), 100) == hidden
