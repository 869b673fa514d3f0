"""From sending a write to having its stream record, for a consumer that asks as soon as the write is acknowledged."""

from __future__ import annotations

import statistics
import time
from typing import Any

from benchmarks.targets import Blackstart
from loadgen.dynamodb.streams.consumer import TARGET
from loadgen.dynamodb.table import Admin, ensure_table

WRITES = 1000
TABLE = "streamed"


def figures(runtime: str | None) -> dict[str, str]:
    """One write at a time, of 900 bytes, with both images; each call on a connection of its own."""
    with Blackstart(runtime, partitions=1).running() as running:
        job = running.job
        admin = Admin(job["endpoints"], job["access_key"], job["secret_key"], job["region"])
        ensure_table(admin, TABLE, partitions=1, profile="streamed")

        def call(target: str, **body: Any) -> dict[str, Any]:
            status, answer = admin.call(target, body)
            if status != 200:
                raise RuntimeError(f"{target}: {answer}")
            return answer

        arn = call("DescribeTable", TableName=TABLE)["Table"]["LatestStreamArn"]
        (shard,) = call(TARGET + "DescribeStream", StreamArn=arn)["StreamDescription"]["Shards"]
        at = call(TARGET + "GetShardIterator", StreamArn=arn, ShardId=shard["ShardId"], ShardIteratorType="LATEST")
        iterator, whole, after, empty = at["ShardIterator"], [], [], 0
        for number in range(WRITES):
            sent = time.perf_counter()
            call("PutItem", TableName=TABLE, Item={"pk": {"S": f"k{number % 100}"}, "v": {"S": f"{number:0890}"}})
            acknowledged = time.perf_counter()
            while not (page := call(TARGET + "GetRecords", ShardIterator=iterator))["Records"]:
                iterator, empty = page["NextShardIterator"], empty + 1
            iterator, had = page["NextShardIterator"], time.perf_counter()
            whole.append(had - sent)
            after.append(had - acknowledged)
    return {
        "from sending a write to having its stream record": percentiles(whole),
        "of that, after the write's acknowledgement": f"{percentiles(after)}; {empty} of the polls came too early",
    }


def percentiles(seconds: list[float]) -> str:
    """The median and the 99th, in words."""
    cuts = statistics.quantiles(seconds, n=100)
    return f"p50 {cuts[49] * 1000:.1f} ms, p99 {cuts[98] * 1000:.1f} ms"
