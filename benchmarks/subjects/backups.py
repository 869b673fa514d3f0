"""A restore beside reading the same bytes from the archive, and a table's latency with and without a backup running.

``python -m benchmarks.subjects.backups MEGABYTES [RUNTIME]`` measures only the restore, with disks to match its size.
"""

from __future__ import annotations

import asyncio
import itertools
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from statistics import quantiles
from threading import Event
from typing import Any

from benchmarks.closed_loop import TIMEOUTS
from benchmarks.requests import REQUESTS, Items
from cluster import topology
from cluster.commands.backups.client import ApiClient
from cluster.commands.backups.import_table import define
from cluster.core import archive
from cluster.core.backups.tasks import copy_prefix
from cluster.core.items import pack_image
from cluster.core.keys import KeyAttribute, KeySchema, encode_key
from cluster.core.splits.lineage import Range
from cluster.gameday.evidence.scrub import reader_of
from cluster.node.storage.backups.archived_log import PART_BYTES
from cluster.runtime import choose
from cluster.runtime.base import Cluster
from cluster.store.objects import Objects
from cluster.wire.json import encode
from loadgen.address import Address
from loadgen.dynamodb.client import Connection, signers_for

MEGABYTES = 10
ITEM_BYTES = 4000
PUTS_PER_S = 120
CLIENTS = 8
ROUNDS = 4
WARM_UP_S = 6.0
"""Until the checkpoints that follow the restore are over."""
LOOK_S = 0.25
TABLE = "bench"
KEY = KeySchema(KeyAttribute("pk", "S"), None)

Span = tuple[float, float]


def figures(runtime: str | None) -> dict[str, str]:
    """On the topology small, with a table of four partitions."""
    with started(runtime, MEGABYTES) as api:
        return restore_figures(api, MEGABYTES) | latency_figures(api)


@contextmanager
def started(runtime: str | None, megabytes: int) -> Iterator[ApiClient]:
    small = topology.load("small").as_data()
    # The archive comes to hold a backup, the log of its restore and of the load, snapshots, and a recovery's new log.
    # A partition must stay below a quarter of a storage node's disk, or it would be split.
    small["disks"] |= {"storage": 2**30 + 8 * megabytes * 2**20, "archive": 4 * 2**30 + 7 * megabytes * 2**20}
    cluster = choose(runtime).up(topology.Topology.from_data(small))
    try:
        yield ApiClient(cluster)
    finally:
        cluster.down()


def restore_figures(api: ApiClient, megabytes: int, partitions: int = 4) -> dict[str, str]:
    """The items are written straight into the backup of an empty table: filling one takes as long as the restore."""
    make_table(api, "empty", "CreateTable", **definition("empty", partitions))
    arn, store = back_up(api, "empty"), reader_of(api.cluster)
    assert isinstance(store, Objects)
    prefix, count = copy_prefix(api.cluster.id, arn.rpartition("/")[2]), megabytes * 10**6 // ITEM_BYTES
    keys = sorted((encode_key(KEY, item_of(number)), number) for number in range(count))
    for name in store.list_now(prefix):
        asyncio.run(fill_copy(store, name, keys))
    read_s, size = timed(lambda: sum(len(store.get_now(name) or b"") for name in store.list_now(prefix)))
    assert size >= megabytes * 10**6
    restore_s, _ = timed(lambda: make_table(api, TABLE, "RestoreTableFromBackup", BackupArn=arn, TargetTableName=TABLE))
    for item in map(item_of, range(0, count, count // 100)):
        assert api.call("GetItem", TableName=TABLE, Key={"pk": item["pk"]}, ConsistentRead=True)["Item"] == item
    return {
        f"restore of {megabytes} MB in items of 4 KB, to three replicas and the archive": f"{restore_s:.1f} s",
        "reading the same objects from the archive, one at a time": f"{read_s:.2f} s",
    }


def definition(name: str, partitions: int) -> dict[str, Any]:
    return define(name, ["pk"]) | {"Tags": [{"Key": "blackstart:partitions", "Value": str(partitions)}]}


def item_of(number: int) -> dict[str, Any]:
    return {"pk": {"S": f"{number:09d}"}, "pad": {"S": "x" * (ITEM_BYTES - 14)}}


async def fill_copy(store: Objects, name: str, keys: list[tuple[bytes, int]]) -> None:
    """Give the partition with this manifest its share of the items."""
    manifest = archive.decode_manifest(await store.get(name) or b"")
    own = Range(manifest.group, bytes.fromhex(manifest.start), bytes.fromhex(manifest.end))
    keys = [one for one in keys if own.holds(one[0])]
    rows = ((key, pack_image(ITEM_BYTES, encode(item_of(number)))) for key, number in keys)
    parts: list[archive.ManifestPart] = []
    while data := archive.encode_rows(itertools.islice(rows, PART_BYTES // ITEM_BYTES)):
        await store.put(f"{name}-{len(parts)}", data)
        parts.append(archive.ManifestPart(f"{archive.SNAPSHOT}-{len(parts)}", len(data), archive.sha256_of(data)))
    await store.put(name, archive.encode_manifest(manifest._replace(entries=len(keys), parts=tuple(parts))))


def make_table(api: ApiClient, name: str, operation: str, **request: Any) -> None:
    api.call(operation, **request)
    api.wait(f"making {name}", "DescribeTable", lambda table: table["TableStatus"] != "ACTIVE", TableName=name)


def timed(work: Callable[[], Any]) -> tuple[float, Any]:
    began = time.perf_counter()
    result = work()
    return time.perf_counter() - began, result


def back_up(api: ApiClient, table: str) -> str:
    arn: str = api.call("CreateBackup", TableName=table, BackupName="measured")["BackupDetails"]["BackupArn"]
    while (status := next_status(api, arn)) == "CREATING":
        pass
    assert status == "AVAILABLE", status
    return arn


def next_status(api: ApiClient, arn: str) -> str:
    time.sleep(LOOK_S)
    return str(api.call("DescribeBackup", BackupArn=arn)["BackupDescription"]["BackupDetails"]["BackupStatus"])


def latency_figures(api: ApiClient) -> dict[str, str]:
    """Backups take turns with pauses of the same length under one steady load, so that both meet the same machine."""
    over, began = Event(), time.perf_counter()
    with ThreadPoolExecutor(CLIENTS) as threads:
        loads = [threads.submit(put_steadily, api.cluster, number, began, over) for number in range(CLIENTS)]
        try:
            time.sleep(WARM_UP_S)
            backups, pauses = zip(*(backup_and_pause(api) for _ in range(ROUNDS)), strict=True)
        finally:
            over.set()
    puts = [put for load in loads for put in load.result()]
    return {
        f"PutItem at {PUTS_PER_S} a second, between backups": summary(puts, pauses),
        "the same during backups": summary(puts, backups),
    }


def backup_and_pause(api: ApiClient) -> tuple[Span, Span]:
    began = time.perf_counter()
    seconds, arn = timed(lambda: back_up(api, TABLE))
    while time.perf_counter() < began + 2 * seconds:
        next_status(api, arn)  # asking costs the same in both
    return (began, began + seconds), (began + seconds, began + 2 * seconds)


def put_steadily(cluster: Cluster, number: int, began: float, over: Event) -> list[Span]:
    """When each put of a client was due, and when it was answered: a stall counts for all that it holds up."""
    router = Address.of(next(iter(cluster.endpoints.values())))
    (signer,) = signers_for((router,), cluster.access_key, cluster.secret_key, cluster.region)
    items, put = Items(TABLE, 1000, 200), REQUESTS["put"]
    puts: list[Span] = []
    with closing(Connection(router, TIMEOUTS)) as connection:
        while not over.wait((due := began + number / PUTS_PER_S) - time.perf_counter()):
            answer = connection.exchange(signer.request(put.api, put.body(items, number).encode(), time.time()))
            assert answer.status == 200, answer.body
            puts.append((due, time.perf_counter()))
            number += CLIENTS
    return puts


def summary(puts: list[Span], turns: tuple[Span, ...]) -> str:
    """The range over the turns shows how much of a difference is noise."""
    by_turn = [[1000 * (answered - due) for due, answered in puts if begin <= due < end] for begin, end in turns]
    assert all(by_turn), f"this machine does not keep up with {PUTS_PER_S} puts a second"
    every, tails = quantiles(itertools.chain(*by_turn), n=100), [quantiles(turn, n=100)[98] for turn in by_turn]
    return (
        f"p50 {every[49]:.1f} ms, p99 {every[98]:.1f} ms of {sum(map(len, by_turn))} "
        f"(p99 of a turn: {min(tails):.1f} to {max(tails):.1f} ms)"
    )


if __name__ == "__main__":
    size, *where = sys.argv[1:] or [str(MEGABYTES)]
    with started(next(iter(where), None), int(size)) as client:
        for what, value in restore_figures(client, int(size)).items():
            print(f"{what}: {value}")
