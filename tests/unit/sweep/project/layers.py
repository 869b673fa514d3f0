"""Tests of an inner function, and of its caller."""

import locks
import pytest
import shop


@pytest.fixture
def table(blackstart):
    return shop.create(blackstart.resource())


def test_inner(table):
    locks.take(table)


def test_outer(table):
    assert locks.try_to_take(table)
