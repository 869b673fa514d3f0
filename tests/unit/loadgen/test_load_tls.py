"""Endpoints behind TLS: the same client, and nobody is trusted who cannot prove who they are."""

from __future__ import annotations

import socket
import ssl
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from blackstart._shared.web.timing import Stopwatch
from loadgen.address import Address, Timeouts
from loadgen.dynamodb.client import LoadClient, MaybeSent, NotSent, signers_for
from loadgen.dynamodb.table import Admin, TableFailed
from loadgen.transport import tls
from tests.helpers.servers.certificates import certificate
from tests.helpers.servers.load import scripted

ITEM = b"x" * 40_000
"""More than one record of TLS."""
Serve = Callable[[socket.socket], None]


@pytest.fixture(autouse=True)
def _whom_to_trust() -> Iterator[None]:
    """What a process trusts is found out once."""
    tls.context.cache_clear()
    yield
    tls.context.cache_clear()


def secured(context: ssl.SSLContext, answers: int = 1000) -> Serve:
    """A server that answers so many requests on a connection, and then closes it."""

    def serve(connection: socket.socket) -> None:
        with context.wrap_socket(connection, server_side=True) as secure:
            for _ in range(answers):
                if not secure.recv(65536):
                    return
                secure.sendall(b"HTTP/1.1 200 OK\r\ncontent-length: %d\r\n\r\n%b" % (len(ITEM), ITEM))

    return serve


def client(port: int) -> LoadClient:
    addresses = (Address.parse(f"https://127.0.0.1:{port}"),)
    return LoadClient(addresses, signers_for(addresses, "AK", "SK", "local-1"), Timeouts(5, 5))


def test_answers_come_through_tls_on_a_kept_connection(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    public, context = certificate(tmp_path)
    monkeypatch.setenv("AWS_CA_BUNDLE", str(public))
    with scripted(secured(context, answers=3)) as port:
        caller = client(port)
        # After the third the server closes: what was closed before anything was sent is replaced, not an error.
        assert [caller.call(0, "GetItem", b"{}").body for _ in range(4)] == [ITEM] * 4
        caller.close()


def test_who_cannot_prove_who_they_are_gets_no_request(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    _, context = certificate(tmp_path)
    monkeypatch.delenv("AWS_CA_BUNDLE", raising=False)
    with scripted(secured(context)) as port, pytest.raises(NotSent, match="CertificateRefused"):
        client(port).call(0, "GetItem", b"{}")


def test_a_certificate_for_another_address_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    public, context = certificate(tmp_path, "127.0.0.2")
    monkeypatch.setenv("AWS_CA_BUNDLE", str(public))
    with scripted(secured(context)) as port:
        with pytest.raises(NotSent, match="CertificateRefused"):
            client(port).call(0, "GetItem", b"{}")
        with pytest.raises(TableFailed, match="certificate"):
            Admin([f"https://127.0.0.1:{port}"], "AK", "SK", "local-1").call("ListTables", {})


def test_a_server_without_tls_is_told_from_one_that_is_away() -> None:
    def plain(connection: socket.socket) -> None:
        connection.recv(65536)
        connection.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")

    with scripted(plain) as port, pytest.raises(NotSent, match="TlsFailed"):
        client(port).call(0, "GetItem", b"{}")


def test_a_connection_that_breaks_in_the_middle_leaves_it_open_what_happened(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    public, context = certificate(tmp_path)
    monkeypatch.setenv("AWS_CA_BUNDLE", str(public))

    def broken(connection: socket.socket) -> None:
        secure = context.wrap_socket(connection, server_side=True)
        secure.recv(65536)
        secure.sendall(b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nabc")
        secure.close()

    with scripted(broken) as port, pytest.raises(MaybeSent, match="ConnectionLost"):
        client(port).call(0, "GetItem", b"{}")


def test_a_name_is_looked_up_for_each_connection(monkeypatch: pytest.MonkeyPatch) -> None:
    """Who watches for weeks must find an endpoint that has moved, and say so where its name leads nowhere."""
    asked: list[str] = []

    def look_up(host: str, port: int, **_: object) -> list[tuple[int, int, int, str, tuple[str, int]]]:
        asked.append(host)
        if len(asked) == 2:
            raise socket.gaierror("no such name")
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", ("127.0.0.1", port))]

    def once(connection: socket.socket) -> None:
        connection.recv(65536)
        connection.sendall(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\nconnection: close\r\n\r\n{}")

    monkeypatch.setattr("gevent.socket.getaddrinfo", look_up)
    with scripted(once) as port:
        addresses = (Address.parse(f"http://moving.test:{port}"),)
        caller = LoadClient(addresses, signers_for(addresses, "AK", "SK", "local-1"), Timeouts(5, 5))
        assert caller.call(0, "GetItem", b"{}").status == 200
        with pytest.raises(NotSent, match="LookupFailed"):
            caller.call(0, "GetItem", b"{}")
        assert caller.call(0, "GetItem", b"{}").status == 200
    assert asked == ["moving.test"] * 3


def test_phases_are_timed_apart_on_fresh_and_kept_connections(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    public, context = certificate(tmp_path)
    monkeypatch.setenv("AWS_CA_BUNDLE", str(public))

    def slow_look_up(host: str, port: int, type: int) -> list[tuple[object, ...]]:
        time.sleep(0.05)
        return [(socket.AF_INET, type, 0, "", (host, port))]

    def phases() -> dict[str, float]:
        began, stopwatch = time.monotonic(), Stopwatch()
        caller.call(0, "GetItem", b"{}", stopwatch.lap)
        assert sum(stopwatch.phases_ms.values()) <= (time.monotonic() - began) * 1000 + 0.1, "none is counted twice"
        return stopwatch.phases_ms

    monkeypatch.setattr("gevent.socket.getaddrinfo", slow_look_up)
    with scripted(secured(context)) as port:
        by_name = (Address("", "127.0.0.1", port, tls=True),)
        caller = LoadClient(by_name, signers_for(by_name, "AK", "SK", "local-1"), Timeouts(5, 5))
        assert phases()["lookup"] >= 50
        assert list(phases()) == ["first_byte", "answer"]
        caller.hang_up(0)
        assert list(phases()) == ["lookup", "connect", "tls", "first_byte", "answer"]
        caller.close()
