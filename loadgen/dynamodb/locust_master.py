"""A locustfile that is loaded alongside the user's in the master of a game day on our database.

It makes Locust's page read-only, keeps ``locust.json`` up to date, and stops the users when the controller asks.
"""

from __future__ import annotations

import os
import time
from collections import Counter
from pathlib import Path
from textwrap import shorten
from typing import Any

import gevent
import locust.runners
import msgspec
from flask import abort, request
from locust import events

from loadgen.dynamodb.locust_files import DIRECTORY_VARIABLE, FINISHED_TASKS, LocustFiles, Master
from loadgen.recorder import ERROR_CHARACTERS
from reports.rundir.layout import replace_file
from reports.rundir.locust import LocustStatistics, TaskStatistics, Trouble

LOOK_S = 0.25
TROUBLES_MAX = 20
CHANGING_PATHS = ("/swarm", "/stop", "/stats/reset")
"""Older releases of Locust take two of these by GET."""
LOOPBACK_NAMES = ("127.0.0.1", "localhost")

# On a busy machine a worker may be silent for longer than Locust's 3 s. The controller notices one that has died.
locust.runners.HEARTBEAT_LIVENESS = 60


def refuse_changes() -> None:
    if request.host.partition(":")[0] not in LOOPBACK_NAMES:  # another site's name for this machine
        abort(403, "Open this page at 127.0.0.1.")
    if request.method not in ("GET", "HEAD") or request.path in CHANGING_PATHS:
        abort(403, "This page is read-only: the game day starts and stops the load.")


class Supervisor:
    """Tells the controller how the master is doing, and carries out its request to stop."""

    def __init__(self, environment: Any, files: LocustFiles) -> None:
        self._environment = environment
        self._files = files
        self._began_s: float | None = None
        self._ended_s: float | None = None
        self._peak_users = 0
        self._workers = 0
        self._finished_tasks = 0

    def on_start(self, **_: Any) -> None:
        self._began_s = time.monotonic()
        self._workers = self._environment.runner.worker_count

    def on_stop(self, **_: Any) -> None:
        self._ended_s = self._ended_s or time.monotonic()

    def on_report(self, data: dict[str, Any], **_: Any) -> None:
        self._finished_tasks += data[FINISHED_TASKS]

    def run(self) -> None:
        runner, web_ui = self._environment.runner, self._environment.web_ui
        while web_ui.server is None or not web_ui.server.started:
            gevent.sleep(LOOK_S / 10)
        while True:
            if self._files.stop.exists() and self._ended_s is None:
                runner.stop()
                self.on_stop()
            has_ended = self._ended_s is not None
            replace_file(self._files.statistics, msgspec.json.encode(self._statistics()))
            master = Master(runner.server.port, web_ui.server.server_port, has_ended)
            replace_file(self._files.master, msgspec.json.encode(master))
            if has_ended:
                return
            gevent.sleep(LOOK_S)

    def _statistics(self) -> LocustStatistics:
        if self._began_s is None:
            return LocustStatistics()
        runner = self._environment.runner
        self._peak_users = max(self._peak_users, runner.user_count)
        errors: Counter[str] = Counter()
        for error in runner.stats.errors.values():
            errors[f"{error.name}: {error.parse_error(error.error)}"] += error.occurrences
        exceptions: Counter[str] = Counter()
        for exception in runner.exceptions.values():
            exceptions[exception["msg"]] += exception["count"]
        return LocustStatistics(
            seconds=round((self._ended_s or time.monotonic()) - self._began_s, 3),
            workers=self._workers,
            peak_users=self._peak_users,
            finished_tasks=self._finished_tasks,
            tasks=[_row(entry) for entry in runner.stats.entries.values()],
            errors=_most_frequent(errors),
            exceptions=_most_frequent(exceptions),
        )


def _row(entry: Any) -> TaskStatistics:
    return TaskStatistics(
        name=str(entry.name),
        method=str(entry.method),
        requests=entry.num_requests,
        failures=entry.num_failures,
        median_ms=entry.median_response_time or 0.0,
        p99_ms=entry.get_response_time_percentile(0.99),
        max_ms=entry.max_response_time,
        average_bytes=entry.avg_content_length,
    )


def _most_frequent(counts: Counter[str]) -> list[Trouble]:
    return [
        Trouble(shorten(text, ERROR_CHARACTERS, placeholder=" ..."), count)
        for text, count in counts.most_common(TROUBLES_MAX)
    ]


def supervise(environment: Any, **_: Any) -> None:
    environment.web_ui.app.before_request(refuse_changes)
    supervisor = Supervisor(environment, LocustFiles(Path(os.environ[DIRECTORY_VARIABLE])))
    environment.events.test_start.add_listener(supervisor.on_start)
    environment.events.test_stop.add_listener(supervisor.on_stop)
    environment.events.worker_report.add_listener(supervisor.on_report)
    gevent.spawn(supervisor.run)


events.init.add_listener(supervise)  # type: ignore[no-untyped-call]
