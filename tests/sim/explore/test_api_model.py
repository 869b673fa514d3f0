"""The model of the API workload accepts what faults explain, and rejects altered answers."""

from __future__ import annotations

import pytest

from cluster.explore.side_loads.api_model import Key, Row, TableModel, Write, WrongAnswer

A, B, C, D = KEYS = [("p", number) for number in range(4)]
ROWS: list[Row] = [(A, "a"), (B, "b"), (C, "c")]


@pytest.fixture
def model() -> TableModel:
    made = TableModel()
    for key, value in [(A, "old"), (D, "deleted"), (D, None), *ROWS]:
        made.applied(Write(key, value))
    return made


def test_a_page_leaves_the_keys_after_it(model: TableModel) -> None:
    assert model.page(KEYS, ROWS[:2], B, 2, True) == [C, D]
    assert model.page([C, D], ROWS[2:], None, 2, True) == []


@pytest.mark.parametrize(
    ("rows", "last", "limit"),
    [
        pytest.param(ROWS[1:], C, 9, id="missing"),
        pytest.param(ROWS[:2], None, 9, id="ends early"),
        pytest.param([*ROWS, (C, "c")], None, 9, id="repeated"),
        pytest.param(ROWS[::-1], None, 9, id="out of order"),
        pytest.param([(A, "old")], A, 9, id="stale"),
        pytest.param([*ROWS, (D, "deleted")], None, 9, id="deleted"),
        pytest.param([*ROWS, (("q", 0), "a")], ("q", 0), 9, id="out of range"),
        pytest.param(ROWS, D, 9, id="wrong last key"),
        pytest.param(ROWS, C, 2, id="over the limit"),
    ],
)
def test_an_altered_page_fails(model: TableModel, rows: list[Row], last: Key | None, limit: int) -> None:
    with pytest.raises(WrongAnswer):
        model.page(KEYS, rows, last, limit, True)


@pytest.mark.parametrize("late", ["late", None])
def test_a_write_in_doubt_takes_effect_at_any_time_but_once(model: TableModel, late: str | None) -> None:
    model.in_doubt(Write(A, late))
    model.read(A, "a")
    model.applied(Write(A, "second"))
    model.read(A, late)
    with pytest.raises(WrongAnswer):
        model.read(A, "second")
    model.applied(Write(A, "third"))
    with pytest.raises(WrongAnswer):
        model.read(A, late)


def test_an_eventual_read_may_be_stale_but_not_invented(model: TableModel) -> None:
    model.read(A, "old", strong=False)
    with pytest.raises(WrongAnswer):
        model.read(A, "b", strong=False)


def test_a_condition_fails_exactly_if_the_item_differs(model: TableModel) -> None:
    model.condition_failed(Write(A, "new", True, "old"), "a")
    with pytest.raises(WrongAnswer):
        model.applied(Write(A, "new", True, "old"))
    for conditional, expected, found in [(True, "a", "a"), (True, "a", "old"), (False, None, "a")]:
        with pytest.raises(WrongAnswer):
            model.condition_failed(Write(A, "new", conditional, expected), found)
