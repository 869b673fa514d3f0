"""Requests as tools in use send them: regions, ARNs, endpoints and proxy settings that are not as the documentation has
them."""

from __future__ import annotations

import http.client
import json
import socket
from collections.abc import Iterator
from typing import Any
from urllib.parse import urlsplit

import boto3
import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials

Endpoint = tuple[str, dict[str, str]]
LIST = {"X-Amz-Target": "DynamoDB_20120810.ListTables", "Content-Type": "application/x-amz-json-1.0"}
HASH: dict[str, Any] = {
    "KeySchema": [{"AttributeName": "pk", "KeyType": "HASH"}],
    "AttributeDefinitions": [{"AttributeName": "pk", "AttributeType": "S"}],
    "BillingMode": "PAY_PER_REQUEST",
}


@pytest.mark.parametrize("region", ["localhost", "us-east-1", "eu-central-1"])
def test_any_region_is_served(endpoint: Endpoint, region: str) -> None:
    url, credentials = endpoint
    config = Config(retries={"total_max_attempts": 1})
    client = boto3.client("dynamodb", endpoint_url=url, config=config, **{**credentials, "region_name": region})
    assert "TableNames" in client.list_tables()


# --- targets ---


def signed(endpoint: Endpoint, url: str) -> dict[str, str]:
    """Headers of a ListTables request that botocore signs for a URL."""
    request = AWSRequest(method="POST", url=url, data=b"{}", headers=dict(LIST))
    keys = Credentials(endpoint[1]["aws_access_key_id"], endpoint[1]["aws_secret_access_key"])
    SigV4Auth(keys, "dynamodb", endpoint[1]["region_name"]).add_auth(request)
    return dict(request.headers.items())


def post(endpoint: Endpoint, target: str, headers: dict[str, str]) -> tuple[int, dict[str, Any]]:
    """Send the request to the endpoint, whatever its headers say."""
    parts = urlsplit(endpoint[0])
    connection = http.client.HTTPConnection(parts.hostname or "", parts.port, timeout=10)
    try:
        connection.request("POST", target, b"{}", headers)
        answer = connection.getresponse()
        return answer.status, json.loads(answer.read())
    finally:
        connection.close()


@pytest.mark.parametrize("path", ["//", "/my%20db", "/my%20db/", "/a/./b", "/a/../b", "/a//b", "/%7Euser"])
def test_any_path_is_served(endpoint: Endpoint, path: str) -> None:
    """Settings join endpoints from parts. The path that is signed is another than the one that is sent."""
    status, body = post(endpoint, path, signed(endpoint, endpoint[0] + path))
    assert (status, list(body)) == (200, ["TableNames"])


def test_a_path_is_part_of_what_is_signed(endpoint: Endpoint) -> None:
    status, body = post(endpoint, "/other", signed(endpoint, endpoint[0] + "/one"))
    assert (status, body["__type"]) == (400, "com.amazon.coral.service#InvalidSignatureException")


@pytest.mark.parametrize("path", ["/", "", "/my%20db"])
def test_a_clients_proxy_setting_may_point_here(endpoint: Endpoint, path: str) -> None:
    """A client that takes the endpoint for a proxy names the whole URL, whose host replaces the Host header."""
    url = f"http://dynamodb.example.internal{path}"
    headers = signed(endpoint, url or "/")
    for host in ("dynamodb.example.internal", "whatever"):
        status, body = post(endpoint, url, {**headers, "Host": host})
        assert (status, list(body)) == (200, ["TableNames"])


@pytest.mark.parametrize(("target", "status"), [("/", 200), ("//", 200), ("/ping", 200), ("/nothing", 404)])
def test_head_is_get_without_a_body(endpoint: Endpoint, target: str, status: int) -> None:
    """On one connection, byte for byte: a client would take a body for the next answer."""
    parts = urlsplit(endpoint[0])
    ask = f"{{}} {target} HTTP/1.1\r\nHost: x\r\n{{}}\r\n"
    with socket.create_connection((parts.hostname or "", parts.port or 80), timeout=10) as connection:
        connection.sendall((ask.format("HEAD", "") + ask.format("GET", "Connection: close\r\n")).encode())
        received = b"".join(iter(lambda: connection.recv(65536), b""))
    head, got, body = received.split(b"\r\n\r\n")
    assert head.startswith(b"HTTP/1.1 %d " % status)
    assert got.startswith(b"HTTP/1.1 %d " % status)
    length = b"Content-Length: %d\r\n" % len(body)
    assert length in head
    assert length in got


# --- ARNs ---


@pytest.fixture
def arn(dynamodb: Any, table: str) -> str:
    found: str = dynamodb.describe_table(TableName=table)["Table"]["TableArn"]
    return found


def test_an_arn_is_as_good_as_a_name_for_one_item(dynamodb: Any, arn: str, key: dict[str, Any]) -> None:
    dynamodb.put_item(TableName=arn, Item={**key, "n": {"N": "1"}})
    dynamodb.update_item(
        TableName=arn, Key=key, UpdateExpression="ADD n :n", ExpressionAttributeValues={":n": {"N": "1"}}
    )
    assert dynamodb.get_item(TableName=arn, Key=key, ConsistentRead=True)["Item"]["n"] == {"N": "2"}
    of_key = {"KeyConditionExpression": "pk = :k", "ExpressionAttributeValues": {":k": key["pk"]}}
    assert dynamodb.query(TableName=arn, ConsistentRead=True, **of_key)["Count"] == 1
    assert dynamodb.scan(TableName=arn, ConsistentRead=True)["Count"] >= 1
    dynamodb.delete_item(TableName=arn, Key=key)


def test_an_arn_is_as_good_as_a_name_for_many_items(dynamodb: Any, arn: str, table: str, key: dict[str, Any]) -> None:
    item = {**key, "n": {"N": "1"}}
    assert not dynamodb.batch_write_item(RequestItems={arn: [{"PutRequest": {"Item": item}}]})["UnprocessedItems"]
    answer = dynamodb.batch_get_item(RequestItems={arn: {"Keys": [key], "ConsistentRead": True}})
    assert answer["Responses"] == {arn: [item]}
    more = {"UpdateExpression": "ADD n :n", "ExpressionAttributeValues": {":n": {"N": "1"}}}
    token = f"token-{key['pk']['S'][-8:]}"
    for name in (arn, table):  # which are one and the same request
        dynamodb.transact_write_items(
            TransactItems=[{"Update": {"TableName": name, "Key": key, **more}}], ClientRequestToken=token
        )
    got = dynamodb.transact_get_items(TransactItems=[{"Get": {"TableName": arn, "Key": key}}])
    assert got["Responses"] == [{"Item": {**key, "n": {"N": "2"}}}]
    exists = {"Key": key, "ConditionExpression": "attribute_exists(pk)"}
    dynamodb.transact_write_items(TransactItems=[{"ConditionCheck": {"TableName": arn, **exists}}])
    dynamodb.transact_write_items(TransactItems=[{"Delete": {"TableName": arn, **exists}}])
    dynamodb.transact_write_items(TransactItems=[{"Put": {"TableName": arn, "Item": item}}])


def test_an_arn_is_as_good_as_a_name_in_statements(dynamodb: Any, arn: str, key: dict[str, Any]) -> None:
    insert = f"""INSERT INTO "{arn}" VALUE {{'pk': ?}}"""
    select = f"""SELECT * FROM "{arn}" WHERE pk = ?"""
    dynamodb.execute_statement(Statement=insert, Parameters=[key["pk"]])
    assert dynamodb.execute_statement(Statement=select, Parameters=[key["pk"]], ConsistentRead=True)["Items"] == [key]
    statements = [{"Statement": select, "Parameters": [key["pk"]]}]
    assert dynamodb.batch_execute_statement(Statements=statements)["Responses"][0]["Item"] == key
    assert dynamodb.execute_transaction(TransactStatements=statements)["Responses"] == [{"Item": key}]


def test_an_arn_is_as_good_as_a_name_for_a_table(dynamodb: Any, names: Iterator[str], arn: str, table: str) -> None:
    made = arn.replace(table, next(names))
    dynamodb.create_table(TableName=made, **HASH)
    dynamodb.get_waiter("table_exists").wait(TableName=made, WaiterConfig={"Delay": 1, "MaxAttempts": 60})
    assert dynamodb.describe_table(TableName=made)["Table"]["TableArn"] == made
    dynamodb.describe_time_to_live(TableName=made)
    dynamodb.update_time_to_live(TableName=made, TimeToLiveSpecification={"AttributeName": "at", "Enabled": True})
    dynamodb.describe_continuous_backups(TableName=made)
    dynamodb.describe_contributor_insights(TableName=made)
    dynamodb.update_table(TableName=made, DeletionProtectionEnabled=False)
    dynamodb.delete_table(TableName=made)


# --- what infrastructure tools ask ---


def test_maxima_come_back_as_they_were_set(dynamodb: Any, names: Iterator[str]) -> None:
    """A member that nobody set would be a difference in every plan."""
    name = next(names)
    maxima = {"MaxReadRequestUnits": 200}
    index = {
        "IndexName": "by-pk",
        "KeySchema": HASH["KeySchema"],
        "Projection": {"ProjectionType": "ALL"},
        "OnDemandThroughput": maxima,
    }
    made = dynamodb.create_table(TableName=name, OnDemandThroughput={}, GlobalSecondaryIndexes=[index], **HASH)
    dynamodb.get_waiter("table_exists").wait(TableName=name, WaiterConfig={"Delay": 1, "MaxAttempts": 60})
    for shown in (made["TableDescription"], dynamodb.describe_table(TableName=name)["Table"]):
        assert "OnDemandThroughput" not in shown
        assert shown["GlobalSecondaryIndexes"][0]["OnDemandThroughput"] == maxima
    dynamodb.delete_table(TableName=name)


def test_the_discovered_endpoint_is_the_one_in_use(dynamodb: Any) -> None:
    assert [one["Address"] for one in dynamodb.describe_endpoints()["Endpoints"]] == [dynamodb.meta.endpoint_url]


def test_continuous_backups_stay_off(dynamodb: Any, table: str, names: Iterator[str], refused: Any) -> None:
    off = {"PointInTimeRecoveryEnabled": False}
    answer = dynamodb.update_continuous_backups(TableName=table, PointInTimeRecoverySpecification=off)
    described = dynamodb.describe_continuous_backups(TableName=table)
    assert answer["ContinuousBackupsDescription"] == described["ContinuousBackupsDescription"]
    recovery = described["ContinuousBackupsDescription"]["PointInTimeRecoveryDescription"]
    assert recovery["PointInTimeRecoveryStatus"] == "DISABLED"
    with refused("ValidationException", "less than or equal to 35"):
        too_long = {"PointInTimeRecoveryEnabled": True, "RecoveryPeriodInDays": 36}
        dynamodb.update_continuous_backups(TableName=table, PointInTimeRecoverySpecification=too_long)
    with refused("TableNotFoundException"):
        dynamodb.update_continuous_backups(TableName=next(names), PointInTimeRecoverySpecification=off)


def test_contributor_insights_are_off(dynamodb: Any, table: str, names: Iterator[str], refused: Any) -> None:
    answer = dynamodb.describe_contributor_insights(TableName=table)
    assert (answer["TableName"], answer["ContributorInsightsStatus"]) == (table, "DISABLED")
    with refused("ResourceNotFoundException", "Index nothing"):
        dynamodb.describe_contributor_insights(TableName=table, IndexName="nothing")
    with refused("ResourceNotFoundException"):
        dynamodb.describe_contributor_insights(TableName=next(names))
