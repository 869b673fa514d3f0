"""Opens connections to an endpoint: picks among its addresses, and goes through a proxy and TLS where needed.

The caller supplies the sockets, blocking or under gevent.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from contextlib import suppress

from loadgen.address import Address, proxy_for
from loadgen.transport.tls import Bytes, TlsStream, seconds_left

HEAD_BYTES_MAX = 65536
Dial = Callable[[str, int, float], Bytes]
"""Connects to an address and a port within some seconds."""


class ProxyRefused(OSError):
    """The proxy did not open a tunnel."""


class Route:
    """Opens connections to one endpoint, through a proxy and with TLS where they are needed."""

    def __init__(self, endpoint: Address) -> None:
        self.endpoint = endpoint
        self.proxy = proxy_for(endpoint)
        self.first_hop = self.proxy.address if self.proxy else endpoint

    def connect(self, dial: Dial, ips: Sequence[str], deadline: float) -> Bytes:
        """Connect to the first hop at any of its addresses. A silent one costs at most half of the remaining time."""
        for ip in ips[:-1]:
            with suppress(OSError):
                return dial(ip, self.first_hop.port, seconds_left(deadline) / 2)
        return dial(ips[-1], self.first_hop.port, seconds_left(deadline))

    def secure(self, stream: Bytes, deadline: float) -> Bytes:
        """Set up TLS and the proxy's tunnel, as far as they are needed. Closes the stream if that fails."""
        try:
            if self.first_hop.tls:
                stream = TlsStream(stream, self.first_hop.host, seconds_left(deadline))
            if self.proxy and self.endpoint.tls:
                self._tunnel(stream, self.proxy.headers, deadline)
                stream = TlsStream(stream, self.endpoint.host, seconds_left(deadline))
        except BaseException:
            stream.close()
            raise
        return stream

    def addressed(self, request: bytes) -> bytes:
        """A signed request as the first hop needs it: without a tunnel, a proxy needs the whole URL."""
        if self.proxy is None or self.endpoint.tls:
            return request
        head = f"POST http://{self.endpoint.host_header}/ HTTP/1.1\r\n{self.proxy.headers}"
        return head.encode() + request.partition(b"\r\n")[2]

    def _tunnel(self, stream: Bytes, headers: str, deadline: float) -> None:
        port = f":{self.endpoint.port}"
        target = self.endpoint.host_header.removesuffix(port) + port
        stream.send(f"CONNECT {target} HTTP/1.1\r\nhost: {target}\r\n{headers}\r\n".encode(), seconds_left(deadline))
        head = b""
        while (
            b"\r\n\r\n" not in head and len(head) < HEAD_BYTES_MAX and (data := stream.receive(seconds_left(deadline)))
        ):
            head += data
        status = re.match(rb"HTTP/1\.[01] (\d{3})", head)
        if not (status and status[1].startswith(b"2")):
            raise ProxyRefused(f"the proxy answered with {f'status {int(status[1])}' if status else 'no HTTP'}")
