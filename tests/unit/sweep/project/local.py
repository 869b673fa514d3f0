"""A suite that was written for DynamoDB Local."""

import os
import signal
import unittest

import boto3
import botocore.config
import pytest
import shop


def resource():
    settings = botocore.config.Config(retries={"max_attempts": 1})
    return boto3.resource("dynamodb", endpoint_url=os.environ["LOCAL"], region_name="eu-west-1", config=settings)


@pytest.fixture(autouse=True)
def table():
    table = shop.create(resource())
    yield table
    table.delete()


@pytest.mark.parametrize("table", [None], ids=["no-table"])
def test_without_calls(table):
    assert table is None


@pytest.mark.parametrize("times", [1, 2])
def test_charge(table, times):
    for _ in range(times):
        shop.charge(table)


def test_remove(table):
    table.put_item(Item={"pk": "a"})
    table.put_item(Item={"pk": "b"})
    shop.remove(table, "b")
    assert resource().Table("orders").item_count == 1


def test_set_up():
    shop.create(resource(), "other").delete()


class TestInParts(unittest.TestCase):
    def test_parts(self):
        table = resource().Table("orders")
        table.put_item(Item={"pk": "a"})
        with self.subTest("removal"):
            shop.remove(table, "a")


def test_interrupted():
    os.killpg(0, signal.SIGINT)
