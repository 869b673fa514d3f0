"""An application that makes all its writes in one line. A lost answer shows only at a test's last write."""

import pytest
import shop

LARGE = {"pk": "a", "text": "x" * 2000}


@pytest.fixture
def table(blackstart):
    table = shop.create(blackstart.resource())
    blackstart.settle()
    return table


def test_conditions(table):
    assert shop.save(table, LARGE)
    assert shop.save(table, LARGE, ConditionExpression="attribute_exists(pk)")
    assert shop.save(table, LARGE | {"pk": "b"}, ConditionExpression="attribute_not_exists(pk)")


def test_callers(table):
    shop.reserve_if_free(table, "a")
    assert shop.reserve(table, "b")


def test_data(table):
    assert shop.save(table, {"pk": "a"})
    assert shop.save(table, {"pk": "b"})
