"""A suite whose table is created before it runs."""

import boto3


def test_reads_the_prepared_item():
    table = boto3.resource("dynamodb").Table("orders")
    assert table.get_item(Key={"pk": "a"}, ConsistentRead=True)["Item"] == {"pk": "a"}


def test_the_fixture_begins_with_it_too(blackstart):
    table = blackstart.resource().Table("orders")
    assert table.delete_item(Key={"pk": "a"}, ReturnValues="ALL_OLD")["Attributes"] == {"pk": "a"}


def test_the_fixture_has_put_it_back():
    test_reads_the_prepared_item()
