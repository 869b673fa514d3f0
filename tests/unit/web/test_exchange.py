"""The client itself: what it sends, whom it trusts, which proxy it takes, and the waits that its deadline covers."""

from __future__ import annotations

import base64
import gzip
import os
import random
import socket
import ssl
import threading
import time
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from blackstart._shared.web.client import ExchangeFailed, TooLong, exchange
from blackstart._shared.web.compression import PIECE_BYTES, decompressed
from blackstart._shared.web.network import connect_tcp
from tests.helpers.servers.certificates import certificate
from tests.helpers.servers.misbehaving import BODY, DRIP_S, WAYS, endless, play, read_request, serving, whole

PLAIN = WAYS["plain"].script


@pytest.fixture(autouse=True)
def no_proxies(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in list(os.environ):
        if name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)


def get(url: str, timeout_s: float = 20.0, **options: Any) -> bytes:
    with exchange(url, timeout_s=timeout_s, **options) as response:
        return response.read()


@contextmanager
def listening(handle: Any) -> Iterator[int]:
    """A port whose first connection goes to ``handle``."""

    def accept() -> None:
        with suppress(OSError), listener.accept()[0] as connection:
            handle(connection)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        yield listener.getsockname()[1]


def test_a_url_is_quoted_once_and_loses_its_user_and_fragment() -> None:
    with serving(PLAIN) as server:
        get(server.url.replace("//", "//me:secret@") + "/grüße x/a%20b?q=ä&r=1#top")
    (request,) = server.requests
    assert request.startswith(b"GET /gr%C3%BC%C3%9Fe%20x/a%20b?q=%C3%A4&r=1 HTTP/1.1\r\n")
    assert b"secret" not in request


@pytest.mark.parametrize(
    ("host", "dialled", "header"),
    [("[::1]:81", "::1", b"[::1]:81"), ("bücher.test", "xn--bcher-kva.test", b"xn--bcher-kva.test")],
)
def test_the_host_is_written_as_the_standard_asks(host: str, dialled: str, header: bytes) -> None:
    def connect(name: str, port: int, timeout_s: float) -> socket.socket:
        assert name == dialled
        return connect_tcp("127.0.0.1", int(server.url.rpartition(":")[2]), timeout_s)

    with serving(PLAIN) as server:
        get(f"http://{host}/", connect=connect)
    assert b"\r\nHost: " + header + b"\r\n" in server.requests[0]


def test_a_header_replaces_the_default_in_any_case() -> None:
    with serving(PLAIN) as server:
        get(server.url, headers={"user-agent": "mine"})
    assert b"user-agent: mine" in server.requests[0]
    assert b"blackstart" not in server.requests[0]


def test_a_redirect_is_not_followed() -> None:
    with serving(PLAIN) as elsewhere:
        redirect = whole(b"", f"Location: {elsewhere.url}\r\n".encode(), b"HTTP/1.1 307 Go\r\n")
        with serving(lambda: [redirect]) as server, exchange(server.url, timeout_s=20) as response:
            assert response.status == 307
    assert elsewhere.requests == []


@pytest.mark.parametrize(
    ("way", "token"), [("plain", "secret\r\nX-More: 1"), ("plain", "secret€"), ("not HTTP", "secret")]
)
def test_no_error_quotes_the_request_or_the_answer(way: str, token: str) -> None:
    with serving(WAYS[way].script) as server:
        url = f"{server.url}/secret"
        with pytest.raises(ExchangeFailed) as caught:
            get(url, headers={"Authorization": token})
    assert "secret" not in "".join(traceback.format_exception(caught.value))


def test_a_body_may_be_as_long_as_the_limit_and_no_longer() -> None:
    with serving(PLAIN) as server:
        with exchange(server.url, timeout_s=20) as response:
            assert response.read(len(BODY)) == BODY
        with exchange(server.url, timeout_s=20) as response, pytest.raises(TooLong, match=str(len(BODY) - 1)):
            response.read(len(BODY) - 1)


@pytest.mark.parametrize("seed", range(10))
def test_decompression_gives_small_pieces_however_the_body_is_split(seed: int) -> None:
    chance = random.Random(seed)
    members = [chance.randbytes(chance.randrange(50)) * chance.randrange(20_000) for _ in range(3)]
    packed = b"".join(map(gzip.compress, members))
    size = chance.choice([1, 7, 500, len(packed)])
    pieces = list(decompressed(packed[at : at + size] for at in range(0, len(packed), size)))
    assert b"".join(pieces) == b"".join(members)
    assert max(map(len, pieces)) <= PIECE_BYTES


def test_the_deadline_covers_the_name_lookup(monkeypatch: pytest.MonkeyPatch) -> None:
    over = threading.Event()
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: over.wait() and [])
    with pytest.raises(TimeoutError):
        get("http://slow.test/", 0.1)
    over.set()


def test_a_connection_that_is_not_accepted_times_out_and_is_not_refused() -> None:
    with socket.create_server(("127.0.0.1", 0), backlog=0) as full:
        host, port = full.getsockname()
        with socket.create_connection((host, port)), pytest.raises(TimeoutError):
            get(f"http://{host}:{port}/", 0.1)


def test_the_deadline_covers_a_dripping_handshake() -> None:
    over = threading.Event()
    long_record = b"\x16\x03\x03\x30\x00"
    with listening(lambda connection: play(lambda: endless(long_record, b"\0", DRIP_S), connection, over)) as port:
        with pytest.raises(TimeoutError):
            get(f"https://127.0.0.1:{port}/", 0.2)
        over.set()


def test_the_deadline_covers_a_request_that_is_read_slowly() -> None:
    size = 32 << 20
    received = []

    def sip(connection: socket.socket) -> None:
        while data := connection.recv(1 << 18):
            received.append(len(data))
            time.sleep(DRIP_S)

    with listening(sip) as port:
        with pytest.raises(TimeoutError):
            get(f"http://127.0.0.1:{port}/", 0.3, method="POST", body=bytes(size))
        assert sum(received) < size / 2, "the time ran out only while waiting for the answer"


def test_the_next_address_of_a_name_is_tried(monkeypatch: pytest.MonkeyPatch) -> None:
    real = socket.getaddrinfo

    def two_addresses(host: str, port: int, *more: Any, **options: Any) -> list[Any]:
        hosts = ["127.0.0.2", "127.0.0.1"] if host == "two.test" else [host]
        return [real(each, port, *more, **options)[0] for each in hosts]

    monkeypatch.setattr(socket, "getaddrinfo", two_addresses)
    with serving(PLAIN) as server:
        assert get(server.url.replace("127.0.0.1", "two.test")) == BODY


def test_a_certificate_is_checked_against_the_machines_authorities(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    authority, tls = certificate(tmp_path)
    with serving(PLAIN, tls=tls) as server:
        with pytest.raises(ssl.SSLCertVerificationError):
            get(server.url)
        monkeypatch.setenv("SSL_CERT_FILE", str(authority))
        assert get(server.url) == BODY
        with pytest.raises(ssl.SSLCertVerificationError, match="mismatch"):
            get(server.url.replace("127.0.0.1", "localhost"))


def test_a_proxy_is_used_only_on_request_and_not_for_its_exceptions(monkeypatch: pytest.MonkeyPatch) -> None:
    with serving(PLAIN) as server, serving(lambda: [whole(b"proxied")]) as proxy:
        monkeypatch.setenv("http_proxy", proxy.url.replace("http://", "me:p%40ss@"))
        assert get(server.url) == BODY
        assert get(f"{server.url}/path", use_proxy=True) == b"proxied"
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        assert get(server.url, use_proxy=True) == BODY
    (request,) = proxy.requests
    assert request.startswith(f"GET {server.url}/path ".encode())
    assert base64.b64encode(b"me:p@ss") in request


def test_tls_goes_through_a_tunnel_and_each_side_sees_only_its_own_credentials(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    authority, tls = certificate(tmp_path)
    requests = []

    def proxy_and_server(connection: socket.socket) -> None:
        requests.append(read_request(connection))
        connection.sendall(b"HTTP/1.1 200 Connected\r\n\r\n")
        with tls.wrap_socket(connection, server_side=True) as inner:
            requests.append(read_request(inner))
            inner.sendall(whole())

    with listening(proxy_and_server) as port:
        monkeypatch.setenv("SSL_CERT_FILE", str(authority))
        monkeypatch.setenv("https_proxy", f"http://me:pass@127.0.0.1:{port}")
        assert get(f"https://127.0.0.1:{port}/", use_proxy=True, headers={"Authorization": "token"}) == BODY
    outer, inner = requests
    assert outer.startswith(f"CONNECT 127.0.0.1:{port} ".encode())
    assert (b"Proxy-Authorization" in outer, b"token" in outer) == (True, False)
    assert (b"Proxy-Authorization" in inner, b"token" in inner) == (False, True)


def test_a_proxy_that_refuses_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    with serving(lambda: [whole(b"", head=b"HTTP/1.1 407 secret\r\n")]) as proxy:
        monkeypatch.setenv("https_proxy", proxy.url)
        with pytest.raises(ExchangeFailed, match=r"^the proxy answered with status 407$"):
            get(proxy.url.replace("http", "https"), use_proxy=True)
