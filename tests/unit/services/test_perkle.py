"""The Perkle tree against a sorted list, with leaves so small that a few keys make a deep tree."""

from __future__ import annotations

from hashlib import md5
from unittest.mock import patch

from hypothesis import given
from hypothesis import strategies as st

from cluster.core.metadata import perkle
from cluster.core.metadata.perkle import Perkle

KEYS = st.lists(st.sampled_from((0, 1, 255)), max_size=4).map(bytes)
VALUES = st.sampled_from((b"", b"a", b"bb"))
small_leaves = patch.object(perkle, "LEAF_MAX", 2)


def copy(ours: Perkle, theirs: Perkle) -> tuple[int, int]:
    """Make one tree the other; the entries that were sent, and those that changed."""
    waiting, sent, changes = [b""], 0, {}
    while waiting:
        summary = theirs.summary(prefix := waiting.pop())
        found, deeper = ours.compare(prefix, summary)
        changes |= found
        waiting += deeper
        sent += len(summary.entries)
    ours.update(changes)
    return sent, len(changes)


@given(st.lists(st.dictionaries(KEYS, VALUES | st.none()), max_size=5), st.lists(KEYS, min_size=3, max_size=5))
def test_it_answers_as_a_sorted_list_whatever_its_past(steps: list[dict[bytes, bytes | None]], asked: list[bytes]):
    with small_leaves:
        tree, model = Perkle(), {}
        for step in steps:
            tree.update(step)
            model = {key: value for key, value in (model | step).items() if value is not None}
            assert tree.digest() == Perkle(model.items()).digest()
        rows = sorted(model.items())
        assert len(tree) == len(rows)
        for key in asked:
            assert tree.get(key) == model.get(key)
            assert tree.floor(key) == max((row for row in rows if row[0] <= key), default=None)
            below = [row for row in rows if row[0].startswith(key)]
            assert list(tree.prefixed(key)) == below
            assert tree.digest(key) == Perkle(below).digest()


@given(st.dictionaries(KEYS, VALUES), st.dictionaries(KEYS, VALUES), st.dictionaries(KEYS, VALUES))
def test_a_comparison_finds_exactly_what_differs(both: dict, one: dict, other: dict) -> None:
    one, other = both | one, both | other
    with small_leaves:
        ours, theirs = Perkle(one.items()), Perkle(other.items())
        assert (ours.digest() == theirs.digest()) == (one == other)
        assert copy(ours, theirs)[1] == sum(one.get(key) != other.get(key) for key in one | other)
        assert dict(ours.prefixed(b"")) == other


def test_one_difference_among_thousands_costs_one_leaf() -> None:
    rows = [(md5(b"%d" % number).digest(), b"here") for number in range(5000)]
    ours, theirs = Perkle(rows), Perkle(rows)
    assert copy(ours, theirs) == (0, 0)
    theirs.update({rows[7][0]: b"there"})
    sent, changed = copy(ours, theirs)
    assert changed == 1
    assert sent <= perkle.LEAF_MAX
