"""A sound application whose tests fix its ids."""

from uuid import UUID

import pytest
import shop


@pytest.fixture
def table(blackstart):
    table = shop.create(blackstart.resource())
    blackstart.settle()
    return table


def test_two_writes_are_no_retry(table, blackstart, monkeypatch):
    monkeypatch.setattr("uuid.uuid4", lambda: UUID(int=1))
    for state in ("new", "paid"):
        table.put_item(Item={"pk": "order", "state": state})
    blackstart.check()


def test_two_transactions_are_no_retry(table, monkeypatch):
    monkeypatch.setattr("uuid.uuid4", lambda: UUID(int=1))
    for state in ("new", "paid"):
        put = {"TableName": table.name, "Item": {"pk": "order", "state": state}}
        table.meta.client.transact_write_items(TransactItems=[{"Put": put}])
