"""A request of a locustfile that hangs is in the live figures and in the history."""

from __future__ import annotations

import json
import os
import socket
import subprocess
import sys
from pathlib import Path
from typing import Any

import msgspec

from chaos.engine.load_window import LoadWindow
from loadgen import recorder
from reports.rundir import locust
from reports.rundir.history import read_history

LOCUSTFILE = """
import os, signal, gevent
from locust import FastHttpUser, HttpUser, task

class Hanging(FastHttpUser):
    @task
    def look(self):
        self.client.get("/fast")

class Visitor(HttpUser):
    @task
    def look(self):
        gevent.spawn(self.client.get, "/?id=1", name="spawned")
        self.client.get("/late", timeout=1.2)
        for _ in range(10):
            self.client.get(os.environ["SITE"])
            gevent.sleep(0.1)
        gevent.spawn(os.kill, os.getpid(), signal.SIGTERM)
        self.client.get("/just-sent")
"""


def test_requests_that_hang_count_while_others_are_answered(tmp_path: Path, site: Any) -> None:
    (tmp_path / "load").mkdir()
    (tmp_path / "visit.py").write_text(LOCUSTFILE)
    orders = recorder.Orders(run=str(tmp_path), nodes=[], timeout_s=1.0)
    (tmp_path / "orders").write_bytes(msgspec.json.encode(orders))
    files = f"{tmp_path / 'visit.py'},{Path(recorder.__file__).with_name('locust_recorder.py')}"
    environment = {**os.environ, recorder.ORDERS_VARIABLE: str(tmp_path / "orders"), "SITE": site.url}
    with socket.create_server(("127.0.0.1", 0)) as silent:
        options = f"--headless -u 2 -r 2 --exit-code-on-error 0 -H http://127.0.0.1:{silent.getsockname()[1]}".split()
        subprocess.run([sys.executable, "-m", "locust", "-f", files, *options], env=environment, check=True, timeout=50)
    failed = sorted(it.key for it in read_history(tmp_path / "history")[0] if it.outcome != "ok")
    assert failed == ["GET /fast", "GET /late", "GET spawned"]
    lines = (tmp_path / "load" / "own.jsonl").read_text().splitlines()
    assert LoadWindow([*map(json.loads, lines)]).overdue == 2


BY_TABLE = """
import os, signal, gevent
from botocore.exceptions import ClientError
from locust import User, task

class Shopper(User):
    @task
    def report(self):
        def refusal(status):
            return ClientError({"ResponseMetadata": {"HTTPStatusCode": status}}, "GetItem")

        for table, error in ("carts", None), ("carts", refusal(400)), ("orders", refusal(500)), (None, OSError()):
            self.environment.events.request.fire(
                request_type="get", name="n", response_time=1, response_length=0, exception=error,
                context={"table": table},
            )
        while not os.path.exists("load/own.jsonl") or not os.path.getsize("load/own.jsonl"):
            gevent.sleep(0.05)
        os.kill(os.getpid(), signal.SIGTERM)
        gevent.sleep(50)
"""


def test_on_our_database_requests_count_by_table_and_status(tmp_path: Path) -> None:
    (tmp_path / "load").mkdir()
    (tmp_path / "shop.py").write_text(BY_TABLE)
    orders = recorder.Orders(run=str(tmp_path), nodes=[], table=locust.TABLE)
    (tmp_path / "orders").write_bytes(msgspec.json.encode(orders))
    files = f"shop.py,{Path(recorder.__file__).with_name('locust_recorder.py')}"
    environment = {**os.environ, recorder.ORDERS_VARIABLE: str(tmp_path / "orders")}
    command = [sys.executable, "-m", "locust", "-f", files, "--headless", "--exit-code-on-error", "0"]
    subprocess.run(command, env=environment, cwd=tmp_path, check=True, timeout=50)
    lines = map(json.loads, (tmp_path / "load" / "own.jsonl").read_text().splitlines())
    counted = [(locust.named_in(table), status) for line in lines for table, status, _ in line.get("statuses", ())]
    assert counted == [("", 0), ("carts", 200), ("carts", 400), ("orders", 500)]
    failed = [(locust.named_in(it.table), it.status) for it in read_history(tmp_path / "history")[0] if it.error]
    assert sorted(failed) == [("", 0), ("carts", 400), ("orders", 500)]
