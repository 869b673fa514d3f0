"""A suite that relies on what moto lets pass."""

import os
from unittest.mock import patch

import boto3
import pytest
import shop
from moto import mock_aws

KEY = {"KeySchema": [{"AttributeName": "pk", "KeyType": "HASH"}]}


@pytest.fixture
def dynamodb():
    with mock_aws():
        yield boto3.resource("dynamodb")


def test_in_an_empty_environment():
    with patch.dict(os.environ, {"AWS_DEFAULT_REGION": "us-east-1"}, clear=True), mock_aws():
        shop.charge(shop.create(boto3.resource("dynamodb")))


def test_with_an_index_that_lacks_capacity_and_attributes(dynamodb):
    table = dynamodb.create_table(
        TableName="orders",
        AttributeDefinitions=[{"AttributeName": "pk", "AttributeType": "S"}],
        GlobalSecondaryIndexes=[{"IndexName": "keys", "Projection": {"ProjectionType": "INCLUDE"}, **KEY}],
        ProvisionedThroughput={"ReadCapacityUnits": 1, "WriteCapacityUnits": 1},
        **KEY,
    )
    shop.charge(table)
    assert table.scan(IndexName="keys")["Items"] == [{"pk": "ann"}]
