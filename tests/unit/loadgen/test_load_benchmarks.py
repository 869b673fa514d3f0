"""The benchmarks measure what they say: a wrong figure is worse than none."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
import threading
import time
from collections import Counter
from pathlib import Path
from types import SimpleNamespace

import pytest

from benchmarks.checkers import checking
from benchmarks.closed_loop import Job, Loop
from benchmarks.cpu import CALLS, CLIENT, IDLE, CpuMeter, resident_mb
from benchmarks.hollow import LEADERS, Hollow
from benchmarks.show import show
from benchmarks.subjects.goals import Load, Turn, compared
from reports.judges.checkers import linearizability
from reports.judges.checkers.evidence import History
from tests.helpers.places import ROOT
from tests.helpers.servers.load import scripted, standin
from tests.helpers.servers.ports import reserved_port

pytestmark = pytest.mark.long


@pytest.mark.parametrize("operation", ["put", "get"])
def test_the_closed_loop_counts_good_answers(operation: str) -> None:
    with standin("--secret", "AK=SK", "--delay", "0.02") as port:
        job = Job(
            protocol="dynamodb",
            endpoints=(f"http://127.0.0.1:{port}",),
            operation=operation,
            concurrency=4,
            seconds=0.5,
        )
        result = Loop(job).run()
    assert result["errors"] == 0
    assert 0 < result["requests"] <= 4 * 0.5 / 0.02  # four at a time, 20 ms each
    assert result["p50_ms"] >= 20
    slower_half_ms = result["p50_ms"] * result["requests"] / 2
    assert slower_half_ms <= 4 * 600, "each user waits for one answer at a time, and the run has 600 ms"


def test_the_closed_loop_has_a_request_of_each_user_under_way() -> None:
    waiting, are_all_there = [], threading.Event()

    def hold(connection: socket.socket) -> None:
        waiting.append(connection.recv(65536))
        if len(waiting) >= 4:
            are_all_there.set()
        are_all_there.wait(30)

    with scripted(hold) as port:
        endpoints = (f"http://127.0.0.1:{port}",)
        Loop(Job(protocol="dynamodb", endpoints=endpoints, operation="get", concurrency=4, seconds=0.3)).run()
    assert are_all_there.is_set()


def test_at_a_fixed_rate_the_wait_for_a_slow_server_counts_as_latency() -> None:
    with standin("--secret", "AK=SK", "--delay", "0.02") as port:
        shared = {"protocol": "dynamodb", "endpoints": (f"http://127.0.0.1:{port}",), "operation": "put", "seconds": 1}
        spare = Loop(Job(**shared, concurrency=4, per_second=10)).run()
        behind = Loop(Job(**shared, concurrency=1, per_second=1000)).run()
    assert 0 < spare["requests"] <= 12
    assert behind["p50_ms"] > 300  # each answer takes 20 ms


@pytest.mark.slow
@pytest.mark.root
@pytest.mark.skipif(os.geteuid() != 0, reason="nsenter wants root")
def test_hollow_nodes_check_signatures_and_give_back_what_was_put() -> None:
    net = "127.{}.{}".format(*divmod(os.getpid() % 65536, 256))
    roles = ["router"] * 2 + ["storage"] * LEADERS
    nodes = {
        at: SimpleNamespace(name=role, role=role, address=f"{net}.{at}", pid=os.getpid)
        for at, role in enumerate(roles, 2)
    }
    with Hollow(SimpleNamespace(nodes=nodes)).running() as hollow:

        def run(operation: str, **more: str) -> dict:
            return Loop(Job(**hollow.job, **more, operation=operation, concurrency=2, seconds=0.3, keys=1)).run()

        assert "with 0 items" in run("sget")["first_error"]
        assert run("put")["errors"] == 0
        found = run("sget")
        assert (found["errors"], found["requests"] > 0) == (0, True)
        assert run("sget", secret_key="another")["requests"] == 0


def test_errors_are_counted_apart_and_the_first_is_shown() -> None:
    job = Job(
        protocol="dynamodb",
        endpoints=(f"http://127.0.0.1:{reserved_port()}",),
        operation="get",
        concurrency=2,
        seconds=0.2,
    )
    result = Loop(job).run()
    assert result["requests"] == 0
    assert result["errors"] > 0
    assert result["first_error"] == "ConnectRefused"


def test_etcd_requests_are_what_its_gateway_wants() -> None:
    job = Job(protocol="etcd", endpoints=("http://127.0.0.1:1",), operation="put", concurrency=1, seconds=1)
    head, _, body = Loop(job).make(0, 7).partition(b"\r\n\r\n")
    assert head.startswith(b"POST /v3/kv/put HTTP/1.1\r\n")
    assert f"content-length: {len(body)}".encode() in head
    assert set(json.loads(body)) == {"key", "value"}


def test_the_cpu_meter_sees_work_and_no_more_than_there_was() -> None:
    meter = CpuMeter({"self": [os.getpid()], "gone": [2**22 - 1]})
    end = time.process_time() + 0.2
    while time.process_time() < end:
        pass
    used = meter.used()
    assert 0.15 < used["self"] < 0.5
    assert used["gone"] == 0
    assert resident_mb(os.getpid()) > 5


def test_the_synthetic_history_is_clean_and_a_planted_lost_update_is_found(tmp_path: Path) -> None:
    figures = checking.measure(3000, keys=50)
    assert figures["operations"] == 3000
    assert set(figures["results"].values()) == {"ok"}
    checking.write_history(tmp_path, 3000, keys=50)
    history = History.read(tmp_path)
    operations = list(history.operations)
    victim = next(
        n for n, o in enumerate(operations) if n > 1500 and o.op == "put" and o.outcome == "ok" and o.observed
    )
    # As if the put had not seen the write before it: two writes claim the same predecessor.
    other = next(o for o in operations[:victim] if o.key == operations[victim].key and o.op == "put" and o.observed)
    import msgspec

    operations[victim] = msgspec.structs.replace(operations[victim], observed=other.observed)
    assert linearizability.check(History(operations)).result == "failed"


def test_the_tables_can_be_drawn_from_any_part_of_a_report(capsys: pytest.CaptureFixture[str]) -> None:
    cell = {"requests": 9, "per_second": 9.0, "errors": 0, "p50_ms": 1.0, "p99_ms": 2.0, "client_us": 50.0}
    cell |= {"hops_us": {"router": 100.0}, "first_error": None}
    operations = {
        "blackstart": {
            "note": "n",
            "cells": {"put x128": cell, "get x128": cell | {"requests": 0}},
            "idle": {"cpu_percent": 3.0, "memory_mb_max": {"storage": 50.0}},
            "serving_s": 5.0,
            "empty_s": 4.0,
        },
        "etcd": {"skipped": "not installed"},
    }
    show({"cores": 2, "seconds": 1.0, "operations": operations})
    show({"cores": 2, "seconds": 1.0})
    text = capsys.readouterr().out
    assert "3,000 missed" in text
    assert "not installed" in text
    assert "1.5 met" in text


def test_only_a_missed_goal_comes_with_its_budget() -> None:
    spent = Counter({"routers": 5, CALLS: 2, CLIENT: 1, IDLE: 2})
    slow, fast = [Turn(100, 8.0, 10_000, spent, 0)], [Turn(200, 4.0, 10_000, spent, 0)]
    load = Load("puts", "put", 32, 1.0, p99_goal=1.0)
    assert [row.split()[-1] for row in compared(load, "etcd", fast, slow).values()] == ["met", "met"]
    rate, tail, budget, _, left = compared(load, "etcd", slow, fast).values()
    assert [(row.split()[0], row.split()[-1]) for row in (rate, tail)] == [("0.50", "missed"), ("2.00", "missed")]
    assert budget.startswith("1,000 µs = routers 500 + ")
    assert left.endswith("allows 400 µs; client and kernel take 300, which leaves 100 for our code, and it takes 500")


def test_the_command_refuses_parts_it_does_not_know() -> None:
    result = subprocess.run(
        [sys.executable, "-m", "benchmarks.run", "--only", "nonsense"], cwd=ROOT, capture_output=True, text=True
    )
    assert result.returncode == 2
    assert "no part nonsense; there are operations, " in result.stderr
