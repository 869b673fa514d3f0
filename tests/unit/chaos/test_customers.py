"""A game day's load as a source of alarms: what counts, what is graded, and what a playbook may name."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from blackstart.errors import InputError
from chaos.engine.canary import open_board
from chaos.engine.customers import Customers
from chaos.playbook.load import PLAYBOOKS
from chaos.playbook.model import CanarySpec
from cluster.gameday.planning.prepare import prepare
from loadgen.stats import LoadSecond
from reports.judges.canaries import alarm_records, grade
from reports.judges.customers import OF_ALL_TABLES, SILENT
from reports.rundir import Event
from tests.helpers.alarms.evidence import LoadEvidence, load_evidence

ORDERS = "cfa-source-load-orders"


def orders_fail(**options: Any) -> LoadEvidence:
    return load_evidence(
        {"load": 100, "orders": 5}, lambda table, at_s: table == "orders" and 20 <= at_s < 50, **options
    )


def changes_in(events: list[Event]) -> list[tuple[str, str]]:
    return [(event["name"], event["state"]) for event in events if event["event"] == "alarm"]


@pytest.mark.parametrize(("status", "fires"), [(500, True), (503, True), (0, True), (400, False), (429, False)])
def test_only_server_errors_and_silence_fire_a_tables_alarm(status: int, fires: bool) -> None:
    assert changes_in(orders_fail(status=status).events) == [(ORDERS, "fired"), (ORDERS, "cleared")] * fires


def test_without_alarms_the_timeline_still_says_whose_requests_fail() -> None:
    events = orders_fail(has_alarms=False).events
    assert changes_in(events) == []
    assert [list(event["failing"]) for event in events if event["event"] == "customers"] == [["load"], []]


@pytest.mark.parametrize(
    ("rates", "name", "result"),
    [
        ({"load": 10, "orders": 10}, ORDERS, "ok"),
        ({"load": 10, "orders": 10}, OF_ALL_TABLES, "ok"),
        ({"": 10}, OF_ALL_TABLES, "ok"),
        ({"load": 10}, ORDERS, "unknown"),
        ({"load": 10}, OF_ALL_TABLES, "unknown"),
    ],
)
def test_a_quiet_alarm_counts_only_if_it_had_requests(rates: dict[str, float], name: str, result: str) -> None:
    probes, events, _, customers = load_evidence(rates, lambda table, at_s: 0, end_s=20)
    assert [one.result for one in grade({"quiet": [name]}, [], [], probes, "completed", events)] == [result]
    assert customers.has_data_for(name) == (result == "ok")


def test_a_load_that_cannot_be_read_is_an_alarm_of_its_own() -> None:
    events: list[Event] = []

    def emit(event: str, **fields: object) -> None:
        events.append({"event": event, "t": 0.0, **fields})

    board = open_board(CanarySpec(customers=True), [], [], 0.0, 2.0, emit, None, has_load=True)
    customers = Customers(emit)
    customers.follow({"a": []})
    for second in range(40):
        customers.look(board, second)
        board.tick(second)
    assert board.firing() == [SILENT]
    assert alarm_records(events) == []
    assert not customers.has_data_for("cfa-source-load-load")


def test_statuses_survive_the_way_from_a_worker_to_its_parent() -> None:
    second, total = LoadSecond(), LoadSecond()
    second.count_status("orders", 500)
    for _ in range(2):
        total.add(LoadSecond.of_line(second.line()))
    assert total.line()["statuses"] == [("orders", 500, 2)]


@pytest.mark.parametrize(
    ("written", "instead", "hint"),
    [("customers: true", "customers: false", "customers: true"), ("load-invoices", "load-invoice", "invoices")],
)
def test_an_alarm_that_the_load_cannot_raise_is_refused(tmp_path: Path, written: str, instead: str, hint: str) -> None:
    playbook = tmp_path / "wrong.yaml"
    playbook.write_text((PLAYBOOKS / "one-table-fails.yaml").read_text().replace(written, instead))
    with pytest.raises(InputError) as refusal:
        prepare(str(playbook))
    assert hint in str(refusal.value.hint)
