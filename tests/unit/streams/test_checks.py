"""The checks ``stream`` and ``regions`` on histories that are written by hand."""

from __future__ import annotations

import pytest

from cluster.gameday.checks import regions, stream
from reports.judges.checkers.evidence import History
from reports.rundir import CheckResult, Operation
from reports.rundir.regions import RegionItems
from reports.rundir.streams import Delivery, Reading, StreamReadings
from tests.helpers.report_synth import operation

S = 10**9
LIVES = [
    operation("put", 1, 1 * S, 2 * S, value="a"),
    operation("delete", 2, 3 * S, 4 * S, observed="a"),
    operation("put", 3, 5 * S, 6 * S, value="b"),
    operation("delete", 4, 7 * S, 8 * S, observed="b"),
    operation("put", 5, 9 * S, None, value="c"),
    operation("put", 6, 9 * S, 10 * S, value="d", outcome="fail", error="Throttled"),
]
TABLE = LIVES[0].table


def read(changes: str, *more: Operation, error: str | None = None) -> CheckResult:
    """``changes``: old and new value of each record; ``-`` is no item."""
    pairs = [[None if value == "-" else value for value in change] for change in changes.split()]
    records = [Delivery(0, "s", str(number), "k", old, new) for number, (old, new) in enumerate(pairs)]
    readings = [Reading(consumer="live", records=records, error=error)]
    return stream.check(History([*LIVES, *more]), StreamReadings(table=TABLE, readings=readings))


@pytest.mark.parametrize("changes", ["-a a- -b b-", "-a a- -b b- -c"])
def test_a_write_without_an_answer_may_have_a_record(changes: str) -> None:
    assert read(changes).result == "ok"


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ("-a a-", "has no record"),
        ("-a a- -a a- -b b-", "delivered twice"),
        ("-a -b a- b-", "out of order"),
        ("-b b- -a a-", "which was sent later"),
        ("-a a- -b b- -d", "but no write made it"),
        ("-a a- -b b- -c c-", "but no write made it"),
    ],
)
def test_a_wrong_stream_fails(changes: str, words: str) -> None:
    result = read(changes)
    assert (result.result, words in result.why) == ("failed", True), result.why


def test_what_somebody_saw_must_have_a_record() -> None:
    assert "which no record has" in read("-a a- -b b-", operation("get", 7, 11 * S, 12 * S, observed="c")).why


def test_a_stream_that_was_not_read_to_its_end_proves_nothing() -> None:
    assert read("-a", error="no time").result == "unknown"


def ends(history: list[Operation], *values: str | None, clocks_agree: bool = True) -> str:
    held = {f"r{number}": {"k": value} if value else {} for number, value in enumerate(values)}
    return regions.check(History(history), RegionItems(table=TABLE, regions=held), clocks_agree=clocks_agree).result


def test_regions_end_equal_with_the_last_write_or_one_in_doubt() -> None:
    assert [value for value in (None, *"abcdz") if ends(LIVES, value, value) == "ok"] == [None, "c"]
    assert [value for value in (None, *"ab") if ends(LIVES[:3], value, value) == "ok"] == ["b"]
    assert ends(LIVES, None, "c") == "failed"


def test_time_decides_between_regions_only_as_far_as_clocks_agree() -> None:
    def apart(seconds: float) -> list[Operation]:
        return [LIVES[0], operation("put", 2, int((2 + seconds) * S), 9 * S, value="b", endpoint="far")]

    assert (ends(apart(0.1), "a"), ends(apart(1), "a"), ends(apart(1), "a", clocks_agree=False)) == (
        "ok",
        "failed",
        "ok",
    )


@pytest.mark.parametrize(("endpoint", "result"), [("", "failed"), ("far", "ok")])
def test_only_another_region_may_still_show_what_was_beaten(endpoint: str, result: str) -> None:
    assert ends([*LIVES[:3], operation("get", 9, 7 * S, 8 * S, observed="a", endpoint=endpoint)], "b") == result
