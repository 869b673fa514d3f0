"""Heads of responses that break the standard, but that Chromium accepts."""

import pytest

from blackstart._shared.web.client import ExchangeFailed, exchange
from blackstart._shared.web.heads import HEAD_BYTES_MAX, MendingWire
from blackstart._shared.web.network import Wire
from tests.helpers.servers.misbehaving import chunk, endless, serving, whole

OK = b"HTTP/1.1 200 OK\r\n"
BODY = b"HTTP/1.1 500 a b: c\n\n d"
"""It looks like a head, and must stay as it is."""
KEPT = b"Location : /here\r\n"


def fetch(script):
    with serving(script) as server, exchange(server.url, timeout_s=20) as response:
        return response.status, response.headers["Location"], response.read()


@pytest.mark.parametrize(
    "head",
    [
        OK + b"X Powered By: a\r\n",
        OK + b"X(\xc3\xa4): a\r\n: a\r\nno colon\r\n",
        OK + b"X: a\x0b\x0c\rb\r\r\n",
        OK + b" X: a\r\n",
        OK + b"X y: a\r\n Content-Length: 1\r\n",
        OK + b"Transfer-Encoding: identity\r\n",
        OK + b"X: %b\r\n" % (b"a" * 50_000) * 4,
        b"\r\n\r\nhttp/1.1  200OK\n",
        b"HTTP/2 200\r\n",
        b"HTTP/1.1 103 Early Hints\r\nA b: c\r\n\r\n" + OK + b"A b: c\r\n",
    ],
    ids=range(10),
)
def test_a_sloppy_head_is_read(head):
    assert fetch(lambda: [whole(BODY, KEPT, head)]) == (200, "/here", BODY)


def test_a_body_that_is_called_chunked_twice_is_chunked_once():
    head = OK + KEPT + b"Transfer-Encoding: chunked\r\n" * 2 + b"\r\n"
    assert fetch(lambda: [head, chunk(BODY), chunk(b"")]) == (200, "/here", BODY)


def test_a_head_may_arrive_byte_by_byte(monkeypatch):
    arriving = iter(b"\r\nHTTP/1.1 100 Go\n\n" + OK + b"A b: c\r\nD : e\r\n\r\nf")
    monkeypatch.setattr(Wire, "read", lambda *_: bytes([next(arriving)]))
    wire = MendingWire(None, None)
    assert [wire.read(1) for _ in range(3)] == [b"HTTP/1.1 100\r\n\r\n", b"HTTP/1.1 200\r\nD: e\r\n\r\n", b"f"]


@pytest.mark.parametrize(
    "header", [b"Content-Length: 1\r\n", b"Content-Length : x\r\n", b"Transfer-Encoding: rot13\r\n", b"X: \0\r\n"]
)
def test_what_curl_refuses_about_the_body_or_a_value_stays_an_error(header):
    with pytest.raises(ExchangeFailed, match="not valid HTTP"):
        fetch(lambda: [whole(BODY, header, OK)])


def test_a_head_without_end_is_given_up_before_the_deadline():
    with pytest.raises(ExchangeFailed, match="not valid HTTP"):
        fetch(lambda: endless(OK, b"X: %b\r\n" % (b"a" * (HEAD_BYTES_MAX // 10))))
