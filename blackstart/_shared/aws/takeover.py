"""Takes over an endpoint that tests name themselves, as they do for DynamoDB Local.

The database listens there in its place. That reaches every client, also in other processes, and no request can go to
whatever else might have had the address.
"""

from __future__ import annotations

import errno
import socket
from typing import Final
from urllib.parse import urlsplit

from blackstart.errors import InputError

LOOPBACK: Final = ("localhost", "127.0.0.1", "0.0.0.0")


def local_port(url: str) -> int:
    """The port of a plain HTTP URL on this machine; 0 for any other URL."""
    try:
        parts = urlsplit(url if "//" in url else f"http://{url}")
        if parts.scheme == "http" and parts.hostname in LOOPBACK:
            return parts.port or 0
    except ValueError:
        pass  # the port is not a number
    return 0


def port_to_take_over(url: str) -> int:
    """Raises :class:`InputError` unless all requests to the URL would reach a server on that port of 127.0.0.1."""
    port = local_port(url)
    if not port:
        hint = "Only http://localhost:PORT and http://127.0.0.1:PORT can be. Let the tests use one of those, or none."
        raise InputError(f"{url} cannot be taken over", hint=hint)
    # Clients try both addresses of localhost.
    if _is_taken(socket.AF_INET, "127.0.0.1", port) or _is_taken(socket.AF_INET6, "::1", port):
        hint = "Stop that program, which may be DynamoDB Local: Blackstart takes its place."
        raise InputError(f"{url} cannot be taken over: another program has port {port}", hint=hint)
    return port


def _is_taken(family: socket.AddressFamily, address: str, port: int) -> bool:
    try:
        with socket.socket(family) as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind((address, port))
    except OSError as error:
        return error.errno == errno.EADDRINUSE  # a machine may have no IPv6
    return False
