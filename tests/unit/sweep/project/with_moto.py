"""A suite that was written for moto."""

import unittest

import boto3
import pytest
import shop
from moto import mock_aws

UNITS = {"ProvisionedThroughput": {"ReadCapacityUnits": 1, "WriteCapacityUnits": 1}}
KEY = {"KeySchema": [{"AttributeName": "pk", "KeyType": "HASH"}]}


def create():
    return boto3.resource("dynamodb").create_table(
        TableName="orders",
        AttributeDefinitions=[{"AttributeName": "pk", "AttributeType": "S"}],
        GlobalSecondaryIndexes=[{"IndexName": "all", "Projection": {"ProjectionType": "ALL"}, **KEY, **UNITS}],
        **KEY,
        **UNITS,
    )


@pytest.fixture
def table():
    with mock_aws():
        yield create()


@mock_aws
class TestOrders(unittest.TestCase):
    def setUp(self):
        self.table = create()
        shop.charge(self.table)

    def test_log(self):
        shop.log(self.table)
        assert self.table.scan(IndexName="all")["Count"] == 2


@mock_aws
def test_charge():
    shop.charge(create())


@pytest.mark.blackstart_sweep(skip=True)
def test_beside_s3_and_beyond_its_capacity(table):
    boto3.client("s3").create_bucket(Bucket="receipts")
    for key in "abcdef":
        table.put_item(Item={"pk": key, "text": "x" * 80_000})
    assert table.provisioned_throughput["WriteCapacityUnits"] == 1
    table.delete()
    assert boto3.client("dynamodb").list_tables()["TableNames"] == []


@mock_aws
def test_faults_hit(blackstart):
    table = create()
    with blackstart.answering(what="cut-after", operations=["UpdateItem"], nth=1, attempts=1):
        shop.charge(table)
    assert blackstart.resource().Table("orders").get_item(Key={"pk": "ann"}, ConsistentRead=True)["Item"]["n"] == 10
