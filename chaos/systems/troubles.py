"""Why a node, a service or a load does not work, as a cause to decide by and a text to show."""

from __future__ import annotations

from enum import StrEnum
from typing import NamedTuple

from blackstart.errors import Deviation
from blackstart.machine import HealthCheck


class Cause(StrEnum):
    """The kind of trouble. Stored results have the values."""

    NOT_RUNNING = "not-running"
    CHECK_FAILS = "check-fails"
    CHECK_TIMES_OUT = "check-times-out"
    NOT_CHECKED = "not-checked"
    """It has no result yet, or none since the fault."""
    NOT_LISTENING = "not-listening"
    TAKES_NO_WRITES = "takes-no-writes"
    TAKES_NO_JOBS = "takes-no-jobs"
    STARTS_SLOWLY = "starts-slowly"


class Trouble(NamedTuple):
    """Why a node or a service is unhealthy."""

    cause: Cause
    text: str
    """A clause about it, such as ``it is not running``."""


def trouble_in(check: HealthCheck) -> Trouble | None:
    """None if the check has passed."""
    if not check.trouble:
        return None
    if check.has_timed_out:
        return Trouble(Cause.CHECK_TIMES_OUT, check.trouble)
    if not check.began_wall_s:
        return Trouble(Cause.NOT_CHECKED, check.trouble)
    return Trouble(Cause.CHECK_FAILS, check.trouble)


class LoadFails(Deviation):
    """Raised if a load does not work even without a fault.

    ``request_error`` is that of the request that shows it, as a history records it; empty if no request has failed.
    """

    def __init__(self, message: str, request_error: str) -> None:
        super().__init__(message)
        self.request_error = request_error
