"""DescribeEndpoints: the endpoint that the caller already uses."""

from __future__ import annotations

from typing import Any

from cluster.api.operation import ControlOperation
from cluster.wire.json import encode

CACHE_MINUTES = 1440


def respond(answer: dict[str, Any]) -> bytes:
    """Encode the response. Unlike AWS's, the address has a scheme: without one, SDKs would speak TLS to it."""
    return encode({"Endpoints": [{"Address": f"http://{answer['host']}", "CachePeriodInMinutes": CACHE_MINUTES}]})


OPERATION = ControlOperation("DescribeEndpoints", lambda body: {}, respond, local=True)
