"""A closed loop at a fixed concurrency, in a process of its own so that its CPU can be told from everything else's.

    echo '{"protocol": "dynamodb", "endpoints": [...], ...}' | python -m benchmarks.closed_loop

The same connections, parser and greenlets for every target: what differs is the request. Prints one JSON object:
``{"requests", "sent", "errors", "seconds", "p50_ms", "p99_ms", "p999_ms", "latency", "cpu_s", "first_error"}``;
``sent`` counts the warm-up, too, and ``latency`` is a histogram in the buckets of :mod:`loadgen.stats`.
"""

from __future__ import annotations

import sys
import time
from collections import Counter
from collections.abc import Callable
from typing import Any

import gevent
import msgspec
from gevent.pool import Group

from benchmarks import etcd_requests
from benchmarks.requests import REQUESTS, Items, trouble
from loadgen.address import Address, Timeouts
from loadgen.dynamodb.client import Connection, MaybeSent, NotSent, signers_for
from loadgen.stats import bucket_of, percentile_ms

TIMEOUTS = Timeouts(connect_s=5.0, answer_s=30.0)
WARM_UP_SHARE = 0.2
WARM_UP_MAX_S = 2.0
"""The load first runs for a fifth of the time, or at most so long, without being counted."""

MakeRequest = Callable[[int, int], bytes]
"""``(endpoint index, request number) -> bytes`` to send."""


class Job(msgspec.Struct, frozen=True, forbid_unknown_fields=True, kw_only=True):
    """What to do. ``operation`` is one of :data:`benchmarks.requests.REQUESTS`."""

    protocol: str
    endpoints: tuple[str, ...]
    operation: str
    concurrency: int
    seconds: float
    keys: int = 1000
    item_bytes: int = 900
    put_every: int = 0
    """Of DynamoDB: one in so many requests is a put instead; 0: none is."""
    per_second: float = 0.0
    """Requests are due at this rate, and their latency counts from then, so that a stall delays all that are due
    during it. 0: each is sent as soon as a connection is free."""
    table: str = "bench"
    access_key: str = "AK"
    secret_key: str = "SK"
    region: str = "us-east-1"


def dynamodb(job: Job, addresses: tuple[Address, ...]) -> MakeRequest:
    """What the operation asks of a table, signed."""
    signers = signers_for(addresses, job.access_key, job.secret_key, job.region)
    items = Items(job.table, job.keys, job.item_bytes)

    def make(endpoint: int, number: int) -> bytes:
        request = REQUESTS["put" if job.put_every and number % job.put_every == 0 else job.operation]
        return signers[endpoint].request(request.api, request.body(items, number).encode(), time.time())

    return make


def etcd(job: Job, addresses: tuple[Address, ...]) -> MakeRequest:
    """The same of etcd."""
    items = Items(job.table, job.keys, job.item_bytes)
    request = etcd_requests.REQUESTS[job.operation]
    heads = [
        f"POST /v3/kv/{request.method} HTTP/1.1\r\nhost: {address.host_header}\r\ncontent-type: application/json\r\n"
        for address in addresses
    ]

    def make(endpoint: int, number: int) -> bytes:
        body = request.body(items, number)
        return f"{heads[endpoint]}content-length: {len(body)}\r\n\r\n{body}".encode()

    return make


PROTOCOLS = {"dynamodb": dynamodb, "etcd": etcd}


class Loop:
    """``concurrency`` greenlets, each with one connection to one endpoint, sending as soon as the answer is there."""

    def __init__(self, job: Job) -> None:
        self.job = job
        self.addresses = tuple(Address.of(url) for url in job.endpoints)
        self.make = PROTOCOLS[job.protocol](job, self.addresses)
        self.trouble = etcd_requests.trouble if job.protocol == "etcd" else trouble
        self.latency: Counter[int] = Counter()
        self.requests = self.errors = self.number = 0
        self.first_error: str | None = None
        self.started = self.begin = self.end = 0.0

    def run(self) -> dict[str, Any]:
        self.started = now = time.perf_counter()
        self.begin = now + min(self.job.seconds * WARM_UP_SHARE, WARM_UP_MAX_S)
        self.end = self.begin + self.job.seconds
        cpu_s = [0.0]

        def mark() -> None:
            cpu_s[0] = time.process_time()

        gevent.spawn_later(self.begin - now, mark)
        users = Group()
        for index in range(self.job.concurrency):
            users.spawn(self._user, index % len(self.addresses))
        users.join()
        return {
            "requests": self.requests,
            "sent": self.number,
            "errors": self.errors,
            "seconds": self.job.seconds,
            "p50_ms": percentile_ms(self.latency, 0.5),
            "p99_ms": percentile_ms(self.latency, 0.99),
            "p999_ms": percentile_ms(self.latency, 0.999),
            "latency": self.latency,
            "cpu_s": time.process_time() - cpu_s[0],
            "first_error": self.first_error,
        }

    def _user(self, endpoint: int) -> None:
        connection = Connection(self.addresses[endpoint], TIMEOUTS)
        while (sent := time.perf_counter()) < self.end:
            self.number += 1
            request = self.make(endpoint, self.number)
            if self.job.per_second:
                sent = self._wait_until_due(self.number)
            if self.job.concurrency > 1:
                # Each send may lose the core to the server that it wakes. All answers at hand are read first, or most
                # users would be waiting in this process instead of at the servers.
                gevent.sleep(0)
            try:
                response = connection.exchange(request)
            except (NotSent, MaybeSent) as error:
                self._count(sent, str(error))
                gevent.sleep(0.01)
            else:
                self._count(sent, self.trouble(self.job.operation, response.status, response.body))
        connection.close()

    def _wait_until_due(self, number: int) -> float:
        due = self.started + number / self.job.per_second
        while (early_s := due - time.perf_counter()) > 0:  # gevent's timers may fire early
            gevent.sleep(early_s)
        return due

    def _count(self, sent: float, error: str | None) -> None:
        done = time.perf_counter()
        if not self.begin <= done < self.end:
            return
        if error is not None:
            self.errors += 1
            self.first_error = self.first_error or error
            return
        self.requests += 1
        self.latency[bucket_of(int((done - sent) * 1e9))] += 1


def main() -> None:
    job = msgspec.json.decode(sys.stdin.buffer.read(), type=Job)
    sys.stdout.buffer.write(msgspec.json.encode(Loop(job).run()) + b"\n")


if __name__ == "__main__":
    main()
