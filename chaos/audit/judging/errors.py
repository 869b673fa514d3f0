"""Tells the kinds of error apart that a history records for HTTP requests, such as ``HTTP 503``. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence

from reports.harm.baseline import Request
from reports.rundir.history import UNANSWERED

TIMEOUT = re.compile(rf"(^|: )({UNANSWERED}$|TimeoutError)")
REFUSAL = re.compile(r"HTTP 429|\blogin: .*HTTP [234]\d\d")


def errors_of(requests: Sequence[Request]) -> list[str]:
    return [request.error for request in requests if request.error]


def is_timeout(error: str) -> bool:
    """Whether it is the load's own time limit, for the answer or for a connection. A journey names its step first."""
    return TIMEOUT.search(error) is not None


def is_refusal(error: str) -> bool:
    """Whether the application turns the load away on purpose, as at a rate limit."""
    return REFUSAL.search(error) is not None


def is_client_error(error: str) -> bool:
    return error.startswith("HTTP 4")


def is_redirect(error: str) -> bool:
    return error.startswith("HTTP 3")
