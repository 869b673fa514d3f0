"""What a test suite feels of its DynamoDB: how long it takes to start, to have an empty table, to put and to get.

Our whole cluster in one process (``blackstart serve``), beside servers that keep a dictionary.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection
from itertools import product
from statistics import median
from typing import Any, Final, NamedTuple

from benchmarks.cell import as_cell, say, spoken
from benchmarks.closed_loop import Job, Loop
from benchmarks.cpu import CpuMeter, resident_mb
from benchmarks.targets import START_LIMIT_S, free_ports
from loadgen.dynamodb.table import Admin, TableFailed, ensure_table

STARTS: Final = 7
TURNS: Final = 21
TABLES: Final = 20
CONCURRENCIES: Final = (1, 32)
TABLE: Final = {
    "TableName": "empty",
    "BillingMode": "PAY_PER_REQUEST",
    "KeySchema": [{"AttributeName": "pk", "KeyType": "HASH"}],
    "AttributeDefinitions": [{"AttributeName": "pk", "AttributeType": "S"}],
}


class Server(NamedTuple):
    """A program that serves DynamoDB on the port that takes the place of ``{port}``."""

    name: str
    command: tuple[str, ...]
    environment: tuple[tuple[str, str], ...] = ()
    reset: str = ""
    """The path that empties it; none where a test takes a new access key instead."""


MINISTACK: Final = (
    ("GATEWAY_PORT", "{port}"), ("SERVICES", "dynamodb"),
    # Left alone it listens on every address, on three ports, and looks for containers to remove.
    ("BIND_HOST", "127.0.0.1"), ("SFTP_ENABLED", "0"), ("IOT_MTLS_ENABLED", "0"), ("DOCKER_HOST", "unix:///nowhere"),
)  # fmt: skip
SERVERS: Final = (
    Server("blackstart serve",
           (sys.executable, "-m", "blackstart", "serve", "--json", "--accept-any-credentials",
            "--port", "0", "--region-port", "{port}"),  # --port would need the next two to be free as well
           (("BLACKSTART_ACCESS_KEY", "AK"), ("BLACKSTART_SECRET_KEY", "SK"))),
    Server("moto server", (sys.executable, "-m", "moto.server", "-p", "{port}"), reset="/moto-api/reset"),
    Server("ministack", ("ministack",), MINISTACK, reset="/_ministack/reset"),
)  # fmt: skip


@contextmanager
def started(server: Server) -> Iterator[tuple[int, int, float]]:
    """Its process, its port, and the seconds until it answered for the first time."""
    (port,) = free_ports(1)
    command = [word.format(port=port) for word in server.command]
    environment = {name: value.format(port=port) for name, value in server.environment}
    began = time.monotonic()
    process = subprocess.Popen(
        command, env={**os.environ, **environment}, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    )
    try:
        admin = admin_at(port)
        while not answers(admin):
            if process.poll() is not None or time.monotonic() - began > START_LIMIT_S:
                raise RuntimeError(f"{server.name} does not answer")
            time.sleep(0.01)
        yield process.pid, port, time.monotonic() - began
    finally:
        process.terminate()
        process.wait()


def start_s(servers: Sequence[Server]) -> dict[str, float]:
    """By name, the median of several starts. They take turns, since a machine's speed changes within seconds."""
    took: dict[str, list[float]] = {server.name: [] for server in servers}
    for server in [*servers] * STARTS:
        with started(server) as (_, _, seconds):
            took[server.name].append(seconds)
    return {name: median(times) for name, times in took.items()}


def admin_at(port: int, access_key: str = "AK") -> Admin:
    return Admin([f"http://127.0.0.1:{port}"], access_key, "SK", "us-east-1")


def answers(admin: Admin) -> bool:
    try:
        return admin.call("ListTables", {})[0] == 200
    except TableFailed:
        return False


def empty_table_ms(admin: Admin) -> float:
    """Until a new table serves and is gone again, as for a test that wants an empty one."""
    took = []
    for _ in range(TABLES):
        began = time.monotonic()
        admin.call("CreateTable", TABLE)
        while admin.call("DescribeTable", {"TableName": "empty"})[1].get("Table", {}).get("TableStatus") != "ACTIVE":
            time.sleep(0.001)
        admin.call("DeleteTable", {"TableName": "empty"})
        while admin.call("DescribeTable", {"TableName": "empty"})[0] == 200:
            time.sleep(0.001)
        took.append(time.monotonic() - began)
    return median(took) * 1000


def empty_database_ms(server: Server, port: int) -> float:
    """From a database in which a test left its table to one that lists none, in the way that the server offers."""
    took, admin = [], admin_at(port)
    for number in range(TABLES):
        admin.call("CreateTable", TABLE)
        admin.call("DescribeTable", {"TableName": "empty"})
        began = time.monotonic()
        if server.reset:
            with closing(HTTPConnection("127.0.0.1", port, timeout=START_LIMIT_S)) as connection:
                connection.request("POST", server.reset)
                connection.getresponse().read()
        else:
            admin = admin_at(port, f"TEST{number}")
        if admin.call("ListTables", {})[1].get("TableNames") != []:
            raise RuntimeError(f"{server.name} is not empty")
        took.append(time.monotonic() - began)
    return median(took) * 1000


def typical_turns(
    servers: dict[str, tuple[int, int]], operation: str, concurrency: int, seconds: float
) -> dict[str, Any]:
    """By name, the turn with the median rate; ``servers`` are processes and ports. Turns are many and short, so that
    all meet the same machine."""
    cells: dict[str, list[dict[str, Any]]] = {name: [] for name in servers}
    for name, (pid, port) in [*servers.items()] * TURNS:
        at, meter = (f"http://127.0.0.1:{port}",), CpuMeter({"server": [pid]})
        job = Job(protocol="dynamodb", endpoints=at, operation=operation, concurrency=concurrency, seconds=seconds)
        cells[name].append(as_cell(Loop(job).run(), meter))
    return {name: typical(its) for name, its in cells.items()}


def typical(cells: list[dict[str, Any]]) -> dict[str, Any]:
    """The one with the median rate, unless one had errors: those are not to be hidden."""
    middle = sorted(cells, key=lambda cell: cell["per_second"])[len(cells) // 2]
    return next((cell for cell in cells if cell["errors"]), middle)


def measure(seconds: float) -> dict[str, Any]:
    """Every server that there is here."""
    there = [server for server in SERVERS if shutil.which(server.command[0])]
    found: dict[str, Any] = {name: {"start_s": took} for name, took in start_s(there).items()}
    with ExitStack() as stack:
        running = {}
        for server in there:
            pid, port, _ = stack.enter_context(started(server))
            found[server.name] |= {"idle_mb": resident_mb(pid), "empty_table_ms": empty_table_ms(admin_at(port))}
            ensure_table(admin_at(port), "bench", limit_s=START_LIMIT_S)
            running[server.name] = pid, port
        for operation, concurrency in product(("put", "get"), CONCURRENCIES):
            for name, cell in typical_turns(running, operation, concurrency, seconds / 5).items():
                found[name][f"{operation} x{concurrency}"] = cell
                say(f"{name}: {operation} x{concurrency}: {spoken(cell)}")
        for server in there:
            found[server.name]["empty_database_ms"] = empty_database_ms(server, running[server.name][1])
    for server in SERVERS:
        found.setdefault(server.name, {"skipped": f"{server.command[0]} is not installed: make bench installs it"})
    return found


if __name__ == "__main__":
    print(json.dumps(measure(4.0), indent=1))
