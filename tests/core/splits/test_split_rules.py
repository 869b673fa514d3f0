"""Which key a partition is split at, and which rows go to which child."""

from __future__ import annotations

from random import Random

import pytest

from cluster.core.archive import of_generation
from cluster.core.keys import encode_hash, encode_value
from cluster.core.marks import MARK
from cluster.core.shape import SHAPE
from cluster.core.side import CLOCK, OUTBOX, TXN
from cluster.core.splits import choice, lineage
from cluster.core.splits.choice import Advice, Weights, for_consumption
from cluster.core.splits.lineage import Range, Split
from cluster.core.transactions import pack_pending, record, record_key

ALL = Range("t-000", b"", b"")
KEYS = sorted(encode_hash("S", f"k{n}") for n in range(1000))
SERIES = [encode_hash("S", "sensor") + encode_value("N", str(n)) for n in range(200)]


@pytest.mark.parametrize("size", [choice.SAMPLE_MIN, choice.SAMPLE_MAX])
def test_the_key_halves_the_requests_and_not_the_range(size: int) -> None:
    asked = Random(1).choices(KEYS[:100], [1 / (n + 1) for n in range(100)], k=size)
    advice = for_consumption(ALL, asked, collections=False)
    assert advice.why == choice.CONSUMPTION
    assert advice.key < KEYS[20]
    assert 0.4 < sum(key < advice.key for key in asked) / size < 0.6


@pytest.mark.parametrize(
    ("asked", "collections", "why"),
    [
        ([KEYS[500] if n % 10 else KEYS[n * 5] for n in range(200)], False, choice.HOT_ITEM),
        (SERIES, False, choice.ASCENDING),
        ([key if n % 15 else KEYS[n * 77 % 1000] for n, key in enumerate(SERIES)], False, choice.ASCENDING),
        (SERIES[::-1], False, choice.DESCENDING),
        (Random(1).sample(SERIES, 200), True, choice.ONE_COLLECTION),
    ],
)
def test_traffic_that_no_key_parts_is_named(asked: list[bytes], collections: bool, why: str) -> None:
    assert for_consumption(ALL, asked, collections=collections) == Advice(why)


def test_an_item_collection_is_parted_where_no_local_index_forbids_it() -> None:
    assert for_consumption(ALL, Random(1).sample(SERIES, 200), collections=False).key == SERIES[100]


def test_bytes_are_halved_in_bounded_memory() -> None:
    weights, keys = Weights(), sorted(encode_hash("S", str(n)) for n in range(20_000))
    at = sampled = 0
    while chosen := range(at, len(keys), weights.stride)[:32]:
        weights.add((keys[n], 90 if n < 2000 else 10) for n in chosen)
        at, sampled = chosen.stop, sampled + len(chosen)
        assert len(weights.marks) <= choice.MARKS_MAX
    assert sampled < 5000
    assert weights.total == pytest.approx(360_000, rel=0.01)
    assert keys[1950] < choice.halve(ALL, weights.marks, collections=False)[0] < keys[2050]


@pytest.mark.parametrize("key", [b"", b"\x80", KEYS[10], KEYS[20], KEYS[5], KEYS[15] + b"\xff" * 16])
def test_keys_that_cannot_be_cut_at(key: bytes) -> None:
    assert not choice.can_cut(Range("g", KEYS[10], KEYS[20]), key, collections=False)


def test_rows_go_with_their_items() -> None:
    def about(item: bytes) -> list[tuple[bytes, bytes]]:
        done = (TXN + record_key(item.hex()), pack_pending(record(item.hex(), 1, item)))
        return [(item, b"."), (TXN + item, b"."), (OUTBOX + bytes(8) + item, b"."), done]

    both, neither = [(SHAPE, b"."), (MARK, b".")], [(key, b".") for key in (CLOCK, lineage.BIRTH, lineage.FENCE)]
    rows = about(KEYS[4]) + about(KEYS[5]) + both + neither
    left, right = Split(ALL, KEYS[5], "l", "r", 1).children
    assert lineage.inherited(left, rows) == about(KEYS[4]) + both
    assert lineage.inherited(right, rows) == about(KEYS[5]) + both


def test_lineage_tells_who_held_the_keys_at_any_moment() -> None:
    first = Split(ALL, KEYS[500], *lineage.names_of_children(ALL.group, 5), 5, wall_ms=1000)
    second = Split(first.children[0], KEYS[9], *lineage.names_of_children(first.left, 8), 8, wall_ms=2000)
    assert lineage.ancestry([first, second], "t-000_8b") == [first, second]
    assert lineage.is_child(second.left)
    assert not lineage.is_child(of_generation(second.left, 2))
