"""Tells the requests that ran out of time from those that the database refused."""

from __future__ import annotations

from http import HTTPStatus

from cluster.node.router.dispatch import DEADLINE_S, REPLICA_TIMEOUT_S
from reports.judges.pressure import HostPressure
from reports.rundir import Operation

ROUNDING_S = 0.01
"""A router rounds the time that it has left."""


def timed_out(operation: Operation) -> bool:
    """Whether a request failed only after its router's time for it had passed.

    The status alone does not tell. A router that meets silence answers 500 to a write and 503 to a read, and both are
    also the answers of a faulty release or a full disk. Those come sooner.
    """
    is_unserved = operation.outcome == "unknown" or operation.status == HTTPStatus.SERVICE_UNAVAILABLE
    limit_s = REPLICA_TIMEOUT_S if operation.op == "eget" else DEADLINE_S
    waited_s = (operation.answered_ns - operation.invoked_ns) / 1e9
    return is_unserved and waited_s >= limit_s - ROUNDING_S


def timed_out_on_busy_host(operation: Operation, pressure: HostPressure, start_ns: int) -> bool:
    """Whether a request timed out, and was sent under CPU contention."""
    sent_s = (operation.invoked_ns - start_ns) / 1e9
    return timed_out(operation) and pressure.covers((sent_s, sent_s))
