"""Happy paths, on a table that outlives each test."""

import itertools

import boto3
import pytest
import shop

runs = itertools.count(1)


@pytest.fixture(scope="module")
def table(blackstart_module):
    blackstart_module.seed("template.yaml", items={"dev-orders": "orders.csv"})
    return boto3.resource("dynamodb").Table("dev-orders")


def test_twice(table):
    shop.charge(table)


def test_duplicate(table):
    shop.register(table)


def test_dropped(table):
    shop.store(table)
    assert table.get_item(Key={"pk": "b"})["Item"]


def test_stale(table):
    shop.log(table)
    assert shop.count(table) == 2


def test_stale_key(table):
    table.put_item(Item={"pk": "b"})
    shop.load(table, "b")


def test_unprocessed_key(table):
    table.put_item(Item={"pk": "b"})
    shop.load_all(table, ["seeded", "b"])


def test_sound(table):
    shop.log(table)
    shop.log(table)
    assert table.scan(ConsistentRead=True)["Count"] == 3


def test_varying(table):
    for _ in range(next(runs)):
        shop.log(table)


@pytest.mark.blackstart_sweep(accept="cut-after UpdateItem")
def test_accepted(table):
    shop.charge(table)


@pytest.mark.blackstart_sweep(skip=True)
def test_exempt(table):
    shop.charge(table)
