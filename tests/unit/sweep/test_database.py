"""Seeds, snapshots, frozen clocks and the faults that a sweep builds on."""

import asyncio
import json
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import boto3
import pytest
from boto3.dynamodb.conditions import Key
from botocore.exceptions import ClientError

from blackstart.testing import BlackstartError, Server
from cluster.node.storage.ttl import IDLE_S
from tests.helpers.embedded import KEYED, ONCE

pytestmark = pytest.mark.long
PROJECT = Path(__file__).with_name("project")
TABLE = "dev-orders"


@pytest.fixture(scope="module")
def server():
    with Server() as server:
        yield server


@pytest.fixture
def database(server):
    with server.database() as database:
        assert database.seed(PROJECT / "template.yaml", items={TABLE: PROJECT / "orders.csv"}) == ["Sessions", TABLE]
        yield database


@pytest.fixture
def table(database):
    return database.resource(config=ONCE).Table(TABLE)


def keys(page):
    return sorted(item["pk"] for item in page["Items"])


def test_a_snapshot_brings_back_tables_and_items(database, table):
    start = database.snapshot()
    table.put_item(Item={"pk": "more"})
    table.delete_item(Key={"pk": "seeded"})
    table.meta.client.delete_table(TableName="Sessions")
    table.meta.client.create_table(TableName="more", **KEYED)
    database.restore(start)
    assert database.snapshot() == start


def test_a_described_table_is_seeded_and_a_bad_seed_creates_nothing(database, server, tmp_path):
    described = tmp_path / "table.json"
    described.write_text(json.dumps(database.client().describe_table(TableName=TABLE), default=str))
    with server.database() as other:
        with pytest.raises(BlackstartError, match="no table orders"):
            other.seed(described, items={"orders": PROJECT / "orders.csv"})
        with pytest.raises(BlackstartError, match=r"(?s)defines no table.*TABLE=FILE"):
            other.seed(PROJECT / "orders.csv")
        (tmp_path / "item.json").write_text('{"pk": "one"}')
        with pytest.raises(BlackstartError, match="'TableName' is missing"):
            other.seed(tmp_path / "item.json")
        other.seed(described)
        assert other.snapshot()[TABLE]["definition"] == database.snapshot()[TABLE]["definition"]


@pytest.mark.slow
def test_under_a_frozen_clock_items_expire_only_on_request(database, table, monkeypatch):
    then = datetime.now(UTC) - timedelta(days=30)
    monkeypatch.setattr("botocore.auth.get_current_datetime", lambda: then)
    monkeypatch.setattr("time.time", then.timestamp)
    for key, seconds in (("soon", 10), ("late", 100)):
        table.put_item(Item={"pk": key, "until": int(then.timestamp()) + seconds})
    time.sleep(2 * IDLE_S)
    assert keys(table.scan(ConsistentRead=True)) == ["late", "seeded", "soon"]
    database.expire(after=50)
    assert keys(table.scan(ConsistentRead=True)) == ["late", "seeded"]


@pytest.mark.parametrize(("what", "in_table"), [("stale", ["seeded"]), ("index-lag", ["later"])])
def test_ranges_and_batches_are_stale(database, table, what, in_table):
    with database.answering(what, seconds=25):
        table.delete_item(Key={"pk": "seeded"})
        table.put_item(Item={"pk": "later", "state": "new"})
        database.settle()
        assert keys(table.query(IndexName="by-state", KeyConditionExpression=Key("state").eq("new"))) == ["seeded"]
        assert keys(table.scan()) == keys(table.scan(Limit=1)) == in_table
        assert keys(table.query(KeyConditionExpression=Key("pk").eq(in_table[0]))) == in_table
        assert table.meta.client.batch_get_item(RequestItems={TABLE: {"Keys": [{"pk": in_table[0]}]}})["Responses"][
            TABLE
        ]
        assert keys(table.scan(ConsistentRead=True)) == ["later"]


def test_calls_on_tables_and_streams_fail_only_by_name(database, table):
    streams = boto3.client("dynamodbstreams", config=ONCE, **database.settings())
    with database.throttled():
        stream = {"StreamArn": table.latest_stream_arn}
        with pytest.raises(ClientError, match="Throttling"):
            table.scan()
    shard = streams.describe_stream(**stream)["StreamDescription"]["Shards"][0]["ShardId"]
    iterator = streams.get_shard_iterator(**stream, ShardId=shard, ShardIteratorType="LATEST")["ShardIterator"]
    with database.throttled(operations=["GetRecords", "DescribeTable"], tables=TABLE):
        with pytest.raises(ClientError, match="LimitExceededException"):
            streams.get_records(ShardIterator=iterator)
        with pytest.raises(ClientError, match="ThrottlingException"):
            table.reload()


def test_the_nth_call_is_counted_across_zones_also_in_an_async_block(database):
    async def retries():
        async with database.answer_lost(nth=2, attempts=1):
            return [database.client(az).scan(TableName=TABLE)["ResponseMetadata"]["RetryAttempts"] for az in "abca"]

    assert asyncio.run(retries()) == [0, 1, 0, 0]
    assert [call["operation"] for call in database.ask("GET", "calls")["calls"]] == ["Scan"] * 4


def test_the_default_account_gets_only_undeclared_keys(database, server):
    database.make_default()
    for key, tables in (("testing", 2), (server.database().access_key, 0), ("210987654321", 0)):
        assert len(database.client(aws_access_key_id=key).list_tables()["TableNames"]) == tables
