"""Objectives and their error budgets, from a series as canaries write it."""

from __future__ import annotations

import json
import time
from collections.abc import Sequence
from contextlib import closing
from datetime import datetime
from pathlib import Path

import pytest

from blackstart._shared.documents.problems import DocumentError
from canaries.alarms.availability import Window
from canaries.history.series import Series
from canaries.rules.applied import applied
from canaries.rules.budget import SERIES, budgets, store_objectives
from canaries.rules.file import EXAMPLE, parse
from canaries.rules.objective import Objective
from chaos import cli

RULE = "rules: [{alert: x, availability: {threshold: 90%}}]"


def at(text: str) -> float:
    return datetime.fromisoformat(f"{text}+00:00").timestamp()


BEGIN = at("2026-03-31 12:00")


def objectives(fields: str) -> list[Objective]:
    return parse(f"version: 1\nobjectives:\n  - {{name: o, {fields}}}\n{RULE}", "rules.yaml", {})[0].objectives


def watch(path: Path, begin: float, shares: Sequence[float], window_s: float = 10.0, sent: int = 100) -> float:
    """Zone a is well, and puts to zone b are as ``shares`` say; when that ended."""
    now = begin
    with closing(Series(path / SERIES, wall=lambda: now)) as series:
        for share in shares:
            window = Window(now, now := now + window_s)
            window.put(("a", "a", "get"), sent, sent)
            window.put(("a", "b", "put"), sent, round(sent * share))
            series.add(window, now - 0.5)
    return now


def test_an_outage_costs_its_seconds_from_the_first_minute_on(tmp_path: Path) -> None:
    assert budgets(tmp_path) == []
    now = watch(tmp_path, BEGIN, [1, 1, 0, 0, 0, 0])
    overall, a, b = budgets(tmp_path, now)
    assert (overall.az, overall.spent_s, a.left, b.promise) == (None, pytest.approx(20), 1, "99.99 % over 30 days")
    assert (b.watched_s, b.spent_s, b.allowed_s, b.left) == pytest.approx((60, 40, 259.2, 1 - 40 / 259.2))
    for _ in range(6):
        now = watch(tmp_path, now, [1] * 19)
        b = budgets(tmp_path, now)[2]
    assert (b.watched_s, b.spent_s, b.burn_rate) == pytest.approx((1200, 40, 40 / 1200 / 0.0001))


def test_the_very_first_window_is_as_long_as_the_canaries_said(tmp_path: Path) -> None:
    (tmp_path / "events.jsonl").write_text('{"t": 0, "event": "canaries", "state": "begin", "window_s": 60}\n')
    now = watch(tmp_path, BEGIN, [0.5], 60)
    assert budgets(tmp_path, now)[2].spent_s == 30
    assert budgets(tmp_path, now, objectives("target: 99%, operations: [query, transaction]"))[0].left is None


def test_time_without_data_is_no_success(tmp_path: Path) -> None:
    store_objectives(tmp_path, objectives("target: 90%, az: b, timeWindow: [{duration: 1d, isRolling: true}]"))
    watch(tmp_path, BEGIN, [0.8] * 11, 60)
    watch(tmp_path, BEGIN + 20 * 3600, [0.8] * 9, 60)  # by now the first windows are kept as slices alone
    (b,) = budgets(tmp_path, BEGIN + 86400)
    assert (b.watched_s, b.availability, b.left, b.burn_rate) == pytest.approx((1200, 0.8, -1, None))
    (b,) = budgets(tmp_path, BEGIN + 3 * 86400)
    assert (b.availability, b.left, b.burn_rate) == (None, None, None)


@pytest.mark.parametrize(
    ("method", "wanted"), [("RatioTimeslices", 0.75), ("Occurrences", 0.95), ("Timeslices, timeSliceTarget: 0.9", 0.5)]
)
def test_ways_to_count(tmp_path: Path, method: str, wanted: float) -> None:
    now = watch(tmp_path, watch(tmp_path, BEGIN, [1] * 5, 60, 900), [0.5] * 5, 60, 100)
    (puts,) = budgets(tmp_path, now, objectives(f"target: 0.99, operations: put, budgetingMethod: {method}"))
    assert puts.availability == pytest.approx(wanted)


def test_a_calendar_month_begins_with_a_whole_budget(tmp_path: Path) -> None:
    calendar = "calendar: {startTime: 2020-01-01 00:00:00, timeZone: Europe/Berlin}"
    (monthly,) = objectives(f"target: 99.99%, az: b, timeWindow: [{{duration: 1M, {calendar}}}]")
    assert monthly.time_window[0].period(BEGIN) == (at("2026-02-28 23:00"), at("2026-03-31 22:00"))
    store_objectives(tmp_path, [monthly])
    now = watch(tmp_path, at("2026-03-31 21:50"), [0] * 10 + [1] * 10, 60)
    assert budgets(tmp_path, now - 601)[0].spent_s == pytest.approx(600)
    (april,) = budgets(tmp_path, now)
    assert (april.left, april.allowed_s, april.burn_rate) == pytest.approx((1, 259.2, 5000))
    (weekly,) = objectives("target: 99%, timeWindow: [{duration: 1w, isRolling: false}]")
    assert weekly.time_window[0].period(BEGIN) == (at("2026-03-30 00:00"), at("2026-04-06 00:00"))


def test_a_burn_rate_takes_target_and_scope_from_the_objective_that_it_names() -> None:
    text = "version: 1\nobjectives: [{name: o, target: 99%, by: az, operations: put}]\n"
    assert applied(*parse(text, "x", {}), "ab", 10) == (), "canaries keep their own alarms"
    text += "rules: [{alert: x, az: b, burn-rate: {objective: o, threshold: 10}}]"
    (rule,) = applied(*parse(text, "x", {}), "ab", 10)
    assert (rule.name, rule.threshold, rule.operations) == ("x-b", 0.9, ("put",))
    with pytest.raises(DocumentError, match=r"line 3: .*there is no objective 'p'"):
        parse(text.replace("objective: o", "objective: p"), "x", {})
    with pytest.raises(DocumentError, match=r"line 2: .*'q' is not there"):
        applied(*parse(text.replace("by: az", "az: q"), "x", {}), "ab", 10)


@pytest.mark.parametrize(
    ("more", "said"),
    [
        ("timeWindow: {duration: 90d}", "canaries keep 35 days"),
        ("timeWindow: {duration: 1m}", "write 12h, 30d, 4w or 1M"),
        ("timeWindow: {isRolling: true, calendar: {}}", "a rolling window has no 'calendar'"),
        ("timeWindow: {calendar: {timeZone: ../Mars}}", "knows no time zone"),
        ("timeWindow: {duration: 1M, calendar: {startTime: 2024-01-31}}", "not every month has that day"),
        ("budgetingMethod: Timeslices", "go together"),
        ("}\n  - {name: o, target: 9%", "the name of another objective"),
    ],
)
def test_mistakes_in_objectives_are_told(more: str, said: str) -> None:
    with pytest.raises(DocumentError, match=said):
        objectives(f"target: 99%, {more}")


def test_the_command_prints_budgets_and_can_hold_up_a_release(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    command = ["alarms", "budgets", str(tmp_path)]
    assert cli.run(command) == 2
    assert "no canaries have written" in capfd.readouterr().err
    watch(tmp_path / "one", time.time() - 3 * 3600, [1] * 6)
    assert cli.run([*command, "--check"]) == 1, "nobody has watched for hours"
    now = watch(tmp_path / "one", time.time() // 300 * 300 - 900, [1, 1, 0, 0, 0, 0])
    assert cli.run([*command, "--check"]) == 0
    assert "40 s of 4 min 18 s" in capfd.readouterr().out
    watch(tmp_path / "one", now, [0] * 30)
    assert cli.run([*command, "--check", "--json"]) == 1
    assert [one["az"] for one in json.loads(capfd.readouterr().out)["budgets"] if one["left"] < 0] == ["b"]


def test_a_budget_is_whole_at_first_and_counts_from_the_start(tmp_path: Path) -> None:
    start = watch(tmp_path, BEGIN + 143, [])
    assert budgets(tmp_path, start)[0].allowed_s == pytest.approx(259.2)
    assert budgets(tmp_path, watch(tmp_path, start, [1, 1]))[0].since == pytest.approx(start, abs=1)


def test_the_short_stretch_of_a_burn_rate_grows_with_the_window() -> None:
    example = parse(EXAMPLE.read_text(), "rules.yaml", {})
    assert [applied(*example, "ab", window_s)[-2].short_s for window_s in (10, 300)] == [300, 600]
    with pytest.raises(DocumentError, match="long: must hold more than two windows"):
        applied(*example, "ab", 1800)
