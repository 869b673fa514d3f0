"""A locustfile that is loaded alongside the user's in each zone's worker of a game day on our database.

It keeps the worker at its zone's address, and tells the master how many tasks have ended without an exception.
"""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any

import locust.runners
from locust import events
from locust.user.task import DefaultTaskSet, TaskSet

from loadgen.dynamodb.locust_files import FINISHED_TASKS

locust.runners.WORKER_REPORT_INTERVAL = 1.0


class TaskCounter:
    """Locust counts the tasks that raise, but not the others."""

    def __init__(self) -> None:
        self._finished = 0

    def counting(self, execute: Callable[[Any, Any], None]) -> Callable[[Any, Any], None]:
        @functools.wraps(execute)
        def execute_task(task_set: Any, task: Any) -> None:
            execute(task_set, task)
            self._finished += 1

        return execute_task

    def report(self, data: dict[str, Any], **_: Any) -> None:
        data[FINISHED_TASKS], self._finished = self._finished, 0


def keep_host(environment: Any) -> None:
    """Each of the master's orders would replace the worker's ``--host`` with the master's."""
    host = environment.host
    unchangeable = property(lambda _: host, lambda _, __: None)
    environment.__class__ = type("ZoneEnvironment", (type(environment),), {"host": unchangeable})


def prepare(environment: Any, **_: Any) -> None:
    keep_host(environment)
    counter = TaskCounter()
    for task_set in (TaskSet, DefaultTaskSet):
        task_set.execute_task = counter.counting(task_set.execute_task)  # type: ignore[method-assign]
    environment.events.report_to_master.add_listener(counter.report)
    # The master stores its totals as soon as all workers have stopped, and would lack their last second.
    environment.events.test_stop.add_listener(lambda **_: environment.runner._send_stats())


events.init.add_listener(prepare)  # type: ignore[no-untyped-call]
