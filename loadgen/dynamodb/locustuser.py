"""The Locust user class and environment of the load; each user runs :meth:`loadgen.dynamodb.session.Session.user`.

Importing this module imports Locust (a second of CPU), so only the load driver does, and early.
"""

from __future__ import annotations

import os
from typing import Any

os.environ.setdefault("LOCUST_SKIP_URLLIB3_PATCH", "1")  # we do not use urllib3; its import costs 60 ms

from locust import User, constant, task
from locust.env import Environment
from locust.exception import StopUser

from loadgen.dynamodb.plan import PlannedOperation
from loadgen.dynamodb.session import Session
from loadgen.dynamodb.translate import RecordedOutcome


class OperationFailed(Exception):
    """For Locust's failure table: the error name of an operation that failed or stayed unknown."""


class BlackstartUser(User):
    """A Locust user that sends a session's scheduled operations; the number of users limits the requests in flight.

    The whole stream is one task: Locust's own loop around every operation would cost as much as the operation.
    """

    wait_time = constant(0)

    @task
    def operations(self) -> None:
        session: Session = self.environment.blackstart_session
        session.user()
        raise StopUser


def environment_for(session: Session | None) -> Any:
    """A Locust environment whose users work for ``session`` (None in a master, which runs no users)."""
    environment: Any = Environment(user_classes=[BlackstartUser], reset_stats=False)
    environment.blackstart_session = session
    if session is not None:
        session.on_complete = _reporter(environment)
        environment.events.user_error.add_listener(_breakdown(session))
    return environment


def _breakdown(session: Session) -> Any:
    """Create a listener that records a Locust user's crash as a session error; Locust would only log it and go on."""

    def listen(user_instance: Any, exception: BaseException, tb: Any, **_: Any) -> None:
        session.defect = session.defect or f"a Locust user crashed: {type(exception).__name__}: {exception}"

    return listen


def _reporter(environment: Any) -> Any:
    """Create a callback that reports each completed operation to Locust's statistics and request listeners."""
    fire = environment.events.request.fire
    errors: dict[str, OperationFailed] = {}

    def report(operation: PlannedOperation, outcome: RecordedOutcome, latency_ns: int) -> None:
        exception = None
        if outcome.outcome != "ok" and not outcome.unmet:
            name = outcome.error or outcome.outcome
            exception = errors.setdefault(name, OperationFailed(name))
        fire(
            request_type="dynamodb",
            name=operation.op,
            response_time=latency_ns / 1e6,
            response_length=0,
            exception=exception,
            context={},
        )

    return report
