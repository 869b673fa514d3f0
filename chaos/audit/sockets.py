"""The TCP sockets of a container, and the protocol that answers on a port."""

from __future__ import annotations

import ipaddress
import re
import socket
import ssl
import struct
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

LISTEN = "0A"
WAIT_S = 1.5
FIRST_REQUEST_S = 30.0
"""Many applications compile or load themselves when the first request comes."""
_HEAD = b" HTTP/1.0\r\nHost: localhost\r\n"
_LIST_TABLES = b"X-Amz-Target: DynamoDB_20120810.ListTables\r\nContent-Type: application/x-amz-json-1.0\r\n"
PROBES: tuple[tuple[bytes, dict[str, bytes]], ...] = (
    (
        b"PING\r\n\r\n",
        {
            "redis": rb"\+PONG|-(NOAUTH|DENIED|LOADING|MISCONF)",
            "mysql": rb"..\0\0(\n\d+\.\d|\xff)",
            "rabbitmq": rb"AMQP",
            "memcached": rb"ERROR\r\n",
        },
    ),
    (b"GET /version" + _HEAD + b"\r\n", {"etcd": rb'HTTP/.*"etcdserver"', "http": rb"HTTP/"}),
    (struct.pack("!II", 8, 80877103), {"postgres": rb"[SN]\Z"}),  # SSLRequest
)
"""What to send, and the answers by protocol."""


class Socket(NamedTuple):
    listening: bool
    port: int
    peer: str
    peer_port: int


def sockets_of(pid: int) -> Iterator[Socket]:
    """The sockets in a process's network namespace, except those on loopback."""
    for table in ("tcp", "tcp6"):
        with suppress(OSError):  # the process has ended, or there is no IPv6
            for line in Path(f"/proc/{pid}/net/{table}").read_text().splitlines()[1:]:
                _, local, remote, state, *_ = line.split()
                (address, port), (peer, peer_port) = _endpoint(local), _endpoint(remote)
                if not address.is_loopback and state in (LISTEN, "01"):
                    yield Socket(state == LISTEN, port, str(peer), peer_port)


def _endpoint(text: str) -> tuple[ipaddress.IPv4Address | ipaddress.IPv6Address, int]:
    digits, _, port = text.partition(":")
    address = ipaddress.ip_address(b"".join(struct.pack("=I", int(it, 16)) for it in re.findall(".{8}", digits)))
    return getattr(address, "ipv4_mapped", None) or address, int(port, 16)


def listening(pid: int) -> list[int]:
    return sorted({it.port for it in sockets_of(pid) if it.listening})


def protocol_at(address: str, port: int) -> str:
    """The kind of data store that answers, or ``http``; empty for anything else."""
    for request, answers in PROBES:
        if found := _ask(address, port, request, answers):
            break
    if found != "http":
        return found
    request = b"POST /" + _HEAD + _LIST_TABLES + b"Content-Length: 2\r\n\r\n{}"
    return _ask(address, port, request, {"dynamodb": rb'.*("TableNames"|"__type": ?"com\.amazon)'}) or found


def scheme_at(address: str, port: int) -> str:
    """``https`` or ``http`` if the port speaks that; else empty."""
    with suppress(OSError), socket.create_connection((address, port), WAIT_S) as connection:
        ssl._create_unverified_context().wrap_socket(connection, server_hostname="localhost").close()
        return "https"
    return _ask(address, port, b"GET /" + _HEAD + b"\r\n", {"http": rb"HTTP/"}, FIRST_REQUEST_S)


def _ask(address: str, port: int, request: bytes, answers: dict[str, bytes], wait_s: float = WAIT_S) -> str:
    answer = b""
    with suppress(OSError), socket.create_connection((address, port), wait_s) as connection:
        connection.sendall(request)
        for _ in range(8):
            answer += (part := connection.recv(8192))
            connection.settimeout(WAIT_S)
            if not part or not answer.startswith(b"HTTP/"):
                break
    return next((name for name, pattern in answers.items() if re.match(pattern, answer, re.DOTALL)), "")
