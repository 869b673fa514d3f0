"""Tells the kinds of error apart that a history records for HTTP requests, such as ``HTTP 503``. Pure."""

from __future__ import annotations

import re
from collections.abc import Sequence

from reports.judges.harm.baseline import Request
from reports.rundir.history import UNANSWERED

TIMEOUT = re.compile(rf"(^|: )({UNANSWERED}$|TimeoutError)")
STATUS = re.compile(r"(?:^|: )HTTP (\d{3})\b")
LOGIN = re.compile(r"(^|: )login: ")
TOO_MANY_REQUESTS = 429


def errors_of(requests: Sequence[Request]) -> list[str]:
    return [request.error for request in requests if request.error]


def is_timeout(error: str) -> bool:
    """Whether it is the load's own time limit, for the answer or for a connection. A journey names its step first."""
    return TIMEOUT.search(error) is not None


def status_of(error: str) -> int:
    """The status of the response; 0 if there was none."""
    found = STATUS.search(error)
    return int(found[1]) if found else 0


def is_of_a_login(error: str) -> bool:
    return LOGIN.search(error) is not None


def is_refusal(error: str) -> bool:
    """Whether the application turns the load away on purpose, as at a rate limit."""
    status = status_of(error)
    return status == TOO_MANY_REQUESTS or (is_of_a_login(error) and 200 <= status < 500)


def is_client_error(error: str) -> bool:
    return status_of(error) // 100 == 4


def is_redirect(error: str) -> bool:
    return error.startswith("HTTP 3")
