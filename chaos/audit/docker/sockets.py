"""Lists the TCP sockets of a container, and identifies the protocol that answers on a port."""

from __future__ import annotations

import ipaddress
import re
import socket
import ssl
import struct
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from chaos.audit.copy.container import Socket
from chaos.audit.model.stores import greetings
from loadgen.clients.base import GET_VERSION, HTTP_HEAD, PING

LISTEN, ESTABLISHED = "0A", "01"
"""States in ``/proc/net/tcp``."""
HTTP = "http"
PIECES_MAX = 8
ATTEMPTS = 3
WAIT_S = 1.5
FIRST_REQUEST_S = 30.0
"""Many applications compile or load themselves when the first request comes."""
GET_ROOT = b"GET /" + HTTP_HEAD + b"\r\n"
NO_ROUTE = re.compile(rb"HTTP/\S+ 404 .*\r\n\r\n404 page not found", re.DOTALL)
"""Traefik's answer to the scheme for which a port has no router."""


def sockets_of(pid: int) -> Iterator[Socket]:
    """The sockets in a process's network namespace, except those on loopback."""
    for table in ("tcp", "tcp6"):
        try:
            _, *lines = Path(f"/proc/{pid}/net/{table}").read_text().splitlines()
        except OSError:
            continue  # the process has ended, or there is no IPv6
        for line in lines:
            _, local, remote, state, *_ = line.split()
            address, port = _endpoint(local)
            peer, _ = _endpoint(remote)
            if not address.is_loopback and state in (LISTEN, ESTABLISHED):
                yield Socket(state == LISTEN, port, str(peer))


def _endpoint(text: str) -> tuple[ipaddress.IPv4Address | ipaddress.IPv6Address, int]:
    digits, _, port = text.partition(":")
    # The kernel prints an address as words of 32 bits, each in the host's byte order.
    words = [struct.pack("=I", int(word, 16)) for word in re.findall(".{8}", digits)]
    address = ipaddress.ip_address(b"".join(words))
    return getattr(address, "ipv4_mapped", None) or address, int(port, 16)


def protocol_at(address: str, port: int) -> str:
    """The kind of data store that answers, or ``http``; empty for anything else."""
    protocol = _first_answer(address, port, _requests(over_http=False))
    if protocol != HTTP:
        return protocol
    return _first_answer(address, port, _requests(over_http=True)) or HTTP


def _requests(*, over_http: bool) -> dict[bytes, dict[str, bytes]]:
    """What to send, each with the answers by protocol."""
    requests: dict[bytes, dict[str, bytes]] = {}
    if not over_http:
        # Text first: a server that waits for the end of a line would let a binary request time out.
        requests = {PING: {}, GET_VERSION: {}}
    for kind, greeting in greetings().items():
        if greeting.needs_http == over_http:
            requests.setdefault(greeting.request, {})[kind] = greeting.answer
    if not over_http:
        requests[GET_VERSION][HTTP] = rb"HTTP/"  # last, because the answers of some stores match it too
    return requests


def _first_answer(address: str, port: int, requests: dict[bytes, dict[str, bytes]]) -> str:
    for request, answers in requests.items():
        if protocol := _ask(address, port, request, answers):
            return protocol
    return ""


def scheme_at(address: str, port: int) -> str:
    """``https`` or ``http`` if the port speaks that; else empty."""
    has_tls = False
    with suppress(OSError), _connect(address, port, WAIT_S, tls=True):
        has_tls = True
    if has_tls:
        return HTTP if _is_meant_for_plain_http(address, port) else "https"
    deadline = time.monotonic() + 2 * FIRST_REQUEST_S
    # A server may give up on the request that made it load the application, and answer the next.
    for _ in range(ATTEMPTS):
        scheme = _ask(address, port, GET_ROOT, {HTTP: rb"HTTP/"}, FIRST_REQUEST_S)
        if scheme or time.monotonic() > deadline:
            break
    return scheme


def _is_meant_for_plain_http(address: str, port: int) -> bool:
    """Of a port that accepts a TLS handshake, as all of Traefik's do."""
    if port % 1000 == 443:
        return False
    plain = _answer(address, port, GET_ROOT, FIRST_REQUEST_S)
    if re.match(rb"HTTP/\S+ 2", plain):
        return True
    # Servers of TLS answer plain HTTP with an error or a redirect, so these count only if TLS leads nowhere.
    if not re.match(rb"HTTP/\S+ (?!400)", plain):
        return False
    return NO_ROUTE.match(_answer(address, port, GET_ROOT, FIRST_REQUEST_S, tls=True)) is not None


def _connect(address: str, port: int, wait_s: float, *, tls: bool) -> socket.socket:
    connection = socket.create_connection((address, port), wait_s)
    if not tls:
        return connection
    with connection:  # the wrapper takes its descriptor over
        return ssl._create_unverified_context().wrap_socket(connection, server_hostname="localhost")


def _ask(address: str, port: int, request: bytes, answers: dict[str, bytes], wait_s: float = WAIT_S) -> str:
    """Send a request, and return the name of the first pattern that the answer matches; empty if none does."""
    answer = _answer(address, port, request, wait_s)
    for name, pattern in answers.items():
        if re.match(pattern, answer, re.DOTALL):
            return name
    return ""


def _answer(address: str, port: int, request: bytes, wait_s: float, *, tls: bool = False) -> bytes:
    answer = b""
    with suppress(OSError), _connect(address, port, wait_s, tls=tls) as connection:
        connection.sendall(request)
        for _ in range(PIECES_MAX):
            piece = connection.recv(8192)
            answer += piece
            # Only in HTTP does the telling part come later, in the body.
            if not piece or not answer.startswith(b"HTTP/"):
                break
            connection.settimeout(WAIT_S)
    return answer
