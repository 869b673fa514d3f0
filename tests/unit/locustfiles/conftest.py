import os
import threading
from contextlib import ExitStack, closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from chaos.engine.realtime import RealClock
from chaos.engine.stop import StopRequest
from chaos.engine.system import RunRecords
from chaos.systems.locust_control import LocustControl, Process
from loadgen.fleet import as_process
from loadgen.locustfile.messages import COMMAND
from loadgen.recorder import ORDERS_VARIABLE, Orders, encoded
from reports.judges.metrics import load_operations
from reports.rundir import RunDir, read_history
from tests.helpers.blackstart import wait_until

PREAMBLE = """
import os, socket, sys, time, unittest, gevent
from locust import FastHttpUser, HttpUser, LoadTestShape, SequentialTaskSet, User, constant, events, tag, task
from blackstart.locust import check, write

def note(text):
    with open(os.environ["NOTES"], "a") as file:
        print(text, file=file)
"""


class Handler(BaseHTTPRequestHandler):
    """``/503`` answers with that status, ``/hang`` never, and all else with ``{}``."""

    def do_GET(self):
        self.server.paths.append(self.path)
        if self.path == "/hang":
            self.server.closed.wait()
            return
        self.send_response(int(self.path[1:]) if self.path[1:].isdigit() else 200)
        self.end_headers()
        self.wfile.write(b"{}")

    def log_message(self, *_):
        return


@pytest.fixture
def site():
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.url, server.paths, server.closed = f"http://127.0.0.1:{server.server_port}", [], threading.Event()
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server
        server.closed.set()
        server.shutdown()


class Played:
    """A locustfile in its real process, which the test leads as a game day would."""

    def __init__(self, folder, file, variables, orders):
        self.run, self._notes, self.events = RunDir.create(folder / "runs", "day", 1), folder / "notes", []
        self._notes.touch()
        self.orders = Orders(run=str(self.run.path), **{"nodes": [], "run_s": 600.0, **orders})
        path, log = self.run.load / "orders.json", self.run.load / "locust.log"
        path.write_bytes(encoded(self.orders))
        variables = {**os.environ, ORDERS_VARIABLE: str(path), "NOTES": str(self._notes), **variables}
        process = Process(as_process([*COMMAND, str(file)], log, variables), self.orders, log)
        records = RunRecords(self.run, lambda event, **fields: self.events.append(fields), None)
        self.control = LocustControl([process], records, RealClock(StopRequest()))

    def notes(self):
        return self._notes.read_text().splitlines()

    def requests(self):
        return load_operations(read_history(self.run.history)[0])

    def until(self, holds):
        self.control.await_start()
        wait_until(lambda: holds() or self.control.died(), 50)

    def end(self, patience_s=10.0):
        """Returns the stored results."""
        assert self.control.stop() == []
        assert self.control.sweep(patience_s, lambda: None)["problems"] == []
        self.control.finish(lambda: None)
        self.control.quit(lambda: None)
        return self.run.read_locust()


@pytest.fixture
def play(tmp_path, site):
    with ExitStack() as stack:

        def play(source, variables=None, file=tmp_path / "mine.py", **orders):
            if source:
                file.write_text(PREAMBLE + source)
            played = Played(tmp_path, file, variables or {}, {"host": site.url, **orders})
            stack.enter_context(closing(played.control))
            return played

        yield play
