"""Probes a TCP port for a canary: connects without sending anything, and records the result."""

from __future__ import annotations

from contextlib import suppress

from blackstart._shared.web.network import connect_tcp
from blackstart._shared.web.timing import Stopwatch
from canaries.config import Endpoint
from canaries.orders import Port
from canaries.probing import Failure, Recorder, network_failures


def probe_port(port: Port, endpoint: Endpoint, recorder: Recorder, limit_s: float) -> None:
    stopwatch = Stopwatch()
    with suppress(Failure), recorder.probe(endpoint, "request") as fields, network_failures(limit_s):
        fields["phases_ms"] = stopwatch.phases_ms
        connect_tcp(port.host, port.port, limit_s, stopwatch.lap).close()
