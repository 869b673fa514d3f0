"""What counts as a finding, over scripted runs."""

from math import inf

import pytest

from blackstart.errors import InputError
from blackstart.sweep.runs import Call, Run
from blackstart.sweep.search import FAULTS, FLAKY, Sweep
from cluster.core.api_faults import ApiFault


def run_of(sign):
    """``!`` fails; a digit passes and leaves that value in an item."""
    items = [{"table": "orders", "before": None, "after": {"n": {"N": sign}}}]
    return Run([Call("1", "PutItem", "{}")], items, hit=True, failure="failed" if sign == "!" else "")


@pytest.mark.parametrize(
    ("script", "findings", "gap"),
    [
        ("111", 0, ""),
        ("11!!1", 1, ""),
        ("11221", 1, ""),
        ("11222", 0, ""),  # a timestamp that moved on
        ("123", 0, ""),  # a random value
        ("1!", 0, FLAKY),
        ("11!!!", 0, FLAKY),
        ("11!11", 0, "a failure with cut-after did not repeat"),
    ],
)
def test_a_finding_repeats_between_undisturbed_runs_that_agree(script, findings, gap):
    runs = map(run_of, script)
    outcome = Sweep("cut-after", inf).search(next(runs), lambda trial: next(runs), print)
    assert (len(outcome.findings), outcome.gap, list(runs)) == (findings, gap, [])


def test_routers_accept_all_that_a_sweep_tries():
    assert {ApiFault("", what, operations=tuple(FAULTS[what]), seconds=1).problem() for what in FAULTS} == {""}


def test_an_unknown_fault_is_refused():
    with pytest.raises(InputError, match="no fault 'lost'"):
        Sweep("default,lost", inf)
