"""The check ``leftovers`` does not say ok once good evidence is changed, or without evidence."""

from __future__ import annotations

import pytest

from reports.judges.checkers.leftovers import check
from reports.rundir import Leftovers

GOOD = {"mounts": ["/bs1/a ext4", "/bs1/b ext4"], "nft": ["table ip filter: iifname bs1 accept"], "processes": []}
MUTATIONS = {
    "drop": lambda things: things[1:],
    "duplicate": lambda things: [things[0], *things],
    "alter": lambda things: [f"{things[0]} changed", *things[1:]],
    "add": lambda things: [*things, "bs1_f0"],
    "truncate": lambda things: [],
}


def result(side, changed):
    return check(Leftovers(**{"before": GOOD, "after": GOOD, side: changed})).result


def test_good_evidence_is_ok_in_any_order():
    assert result("after", {kind: things[::-1] for kind, things in reversed(GOOD.items())}) == "ok"


@pytest.mark.parametrize("side", ["before", "after"])
@pytest.mark.parametrize("kind", ["mounts", "nft"])
@pytest.mark.parametrize("mutation", MUTATIONS)
def test_one_changed_record_fails(side, kind, mutation):
    assert result(side, GOOD | {kind: MUTATIONS[mutation](GOOD[kind])}) == "failed"


@pytest.mark.parametrize("side", ["before", "after"])
@pytest.mark.parametrize("kept", [(), ("mounts", "nft"), ("mounts", "processes")])
def test_a_kind_that_one_side_lacks_is_unknown(side, kept):
    assert result(side, {kind: GOOD[kind] for kind in kept}) == "unknown"


@pytest.mark.parametrize("evidence", [None, Leftovers(), Leftovers(before=GOOD, after=GOOD, errors=["nft: timeout"])])
def test_no_data_is_unknown(evidence):
    assert check(evidence).result == "unknown"


def test_an_unreadable_kind_does_not_hide_a_leak_of_another():
    assert check(Leftovers(before=GOOD, after=GOOD | {"processes": ["7 bs1"]}, errors=["links: no"])).result == "failed"
