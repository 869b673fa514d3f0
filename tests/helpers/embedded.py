"""An embedded cluster in a thread of the test's own process, with clients for it."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import boto3
from botocore.config import Config

from cluster.embedded.web import WaitingRequest
from cluster.gameday.plants import Planted
from cluster.runtime import embedded
from cluster.runtime.embedded import EmbeddedCluster
from cluster.serve.api import Answer, respond
from cluster.serve.service import Service
from cluster.topology import load

ONCE = Config(retries={"total_max_attempts": 1}, connect_timeout=5, read_timeout=20)
KEYED = {
    "KeySchema": [{"AttributeName": "pk", "KeyType": "HASH"}],
    "AttributeDefinitions": [{"AttributeName": "pk", "AttributeType": "S"}],
    "BillingMode": "PAY_PER_REQUEST",
}


def respond_at_once(service: Service, asked: WaitingRequest) -> Answer:
    """Time jumps while a fault begins or ends: the elections and leases that the answer waits for take seconds."""
    if asked.method == "GET" or not asked.path.startswith("/faults"):
        return respond(service, asked)
    service.sim.loop.pace = None
    try:
        return respond(service, asked)
    finally:
        service.sim.go_live()


@contextmanager
def serving(
    home: Path, plant: Planted | None = None, *, jumps: bool = True, **topology: Any
) -> Iterator[EmbeddedCluster]:
    """A cluster that serves while this lasts. ``home`` is where it is remembered: XDG_STATE_HOME must name it."""
    record = embedded.create(replace(load("lean"), **topology))
    ended = threading.Event()
    ready = threading.Event()
    failed: list[BaseException] = []

    def run() -> None:
        try:
            with Service(record, plant) as service:
                service.start()
                ready.set()
                service.run(respond_at_once if jumps else respond, ended.is_set)
        except BaseException as error:
            failed.append(error)
        finally:
            ready.set()

    thread = threading.Thread(target=run, name="embedded")
    thread.start()
    try:
        ready.wait()
        if not failed:
            yield embedded.EmbeddedRuntime().attach(record.id)
    finally:
        ended.set()
        thread.join()
        record.remove()
    if failed:
        raise failed[0]


def client_of(cluster: EmbeddedCluster, az: str = "a", *, access_key: str = "", **settings: Any) -> Any:
    """A boto3 client at the zone's endpoint, or the region's where ``az`` is empty. It tries once, with the cluster's
    own key or another."""
    assert cluster.ways is not None
    return boto3.client(
        "dynamodb",
        endpoint_url=cluster.endpoints[az] if az else cluster.ways.endpoint,
        region_name=cluster.region,
        aws_access_key_id=access_key or cluster.access_key,
        aws_secret_access_key=cluster.secret_key,
        config=ONCE.merge(Config(**settings)),
    )
