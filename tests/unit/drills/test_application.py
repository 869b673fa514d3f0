"""The players' way to the application of a private copy."""

import base64
import hashlib
import socket
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection, IncompleteRead
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from queue import SimpleQueue
from threading import Thread

import pytest
from websocket import ABNF, WebSocketBadStatusException, create_connection, frame_buffer

from blackstart.errors import InputError
from chaos.commands.drills import application
from chaos.commands.drills.application import ApplicationProxy
from chaos.commands.drills.flags import Addresses
from chaos.commands.drills.links import Links
from chaos.engine.environment import Application

ORIGIN, PUBLIC = "http://localhost:8080", "https://shop.example.org"


class Echo(BaseHTTPRequestHandler):
    def do_POST(self):
        sent = self.rfile.read(int(self.headers["Content-Length"])).decode()
        body = f"{self.path} {sent} {self.headers['Host'].upper()} [{self.headers['Cookie']}] {ORIGIN}/cart".encode()
        self.send_response_only(303)
        for name, value in (("Location", f"{ORIGIN}/done"), ("Set-Cookie", "a=1"), ("Set-Cookie", "b=2")):
            self.send_header(name, value)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(body)


@contextmanager
def proxy(public_url="", *, is_up=True, handler=Echo):
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        Thread(target=server.serve_forever, args=[0.01], daemon=True).start()

        def connect(host, port, timeout_s):
            if not is_up:
                raise ConnectionRefusedError
            return socket.create_connection(server.server_address, timeout_s)

        made = ApplicationProxy(Application(ORIGIN, connect), socket.create_server(("127.0.0.1", 0)), public_url, "tok")
        with made.served():
            yield made
        server.shutdown()


def answering(answer):
    """An application that answers each GET with a function, and what it has heard after that."""
    heard = SimpleQueue()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            answer(self)
            heard.put(self.rfile.read())

    return Handler, heard


def ask(made, path="/a%2Fb?c=1", method="POST", **headers):
    with closing(HTTPConnection("127.0.0.1", made.port, timeout=30)) as connection:
        connection.request(method, path, "order" if method == "POST" else None, headers)
        response = connection.getresponse()
        return response.status, response.headers, response.read().decode()


def test_the_application_sees_its_own_address_and_the_player_that_of_the_proxy():
    with proxy() as made:
        status, headers, body = ask(made, Cookie="session=1")
    outer = f"http://127.0.0.1:{made.port}"
    assert (status, headers["Location"], headers.get_all("Set-Cookie")) == (303, f"{outer}/done", ["a=1", "b=2"])
    assert body == f"/a%2Fb?c=1 order LOCALHOST:8080 [session=1] {outer}/cart"


@pytest.mark.parametrize("headers", [{"Host": "shop.example.org"}, {"X-Forwarded-For": "192.0.2.1"}])
def test_it_is_not_offered_beyond_loopback_unasked(headers):
    with proxy() as made:
        assert ask(made, **headers)[0] == 403


def test_beyond_loopback_it_needs_the_token_which_the_application_never_sees():
    with proxy(PUBLIC) as made:
        refused = [ask(made), ask(made, Cookie="blackstart-drill=no"), ask(made, "/.blackstart?token=no", "GET")]
        cookie = ask(made, made.url.removeprefix(PUBLIC), "GET")[1]["Set-Cookie"]
        status, _, body = ask(made, Cookie=f"session=1; {cookie.partition(';')[0]}")
    assert [status for status, _, _ in refused] == [403, 403, 403]
    assert ("HttpOnly" in cookie, status, body.endswith(f"[session=1] {PUBLIC}/cart")) == (True, 303, True)


def test_an_application_that_is_down_is_a_bad_gateway():
    with proxy(is_up=False) as made:
        assert ask(made)[0] == 502


@pytest.mark.parametrize("url", ["https://drill.example.org", "https://DRILL.example.org:443", f"{PUBLIC}/shop"])
def test_it_needs_an_origin_of_its_own(url):
    with pytest.raises(InputError):
        Addresses(public_url="https://drill.example.org/page", application_url=url).check()


def test_links_to_websockets_are_turned_too_wherever_the_text_is_split():
    text = b'"ws://localhost:8080/live" "http:\\/\\/localhost:8080\\/cart" http://localhost:80'
    turned = b'"wss://shop.example.org/live" "https:\\/\\/shop.example.org\\/cart" http://localhost:80'
    for at in range(len(text)):
        assert b"".join(Links(ORIGIN, PUBLIC).in_body([text[:at], text[at:]])) == turned


# Streamed answers.


@contextmanager
def stream(made):
    with closing(HTTPConnection("127.0.0.1", made.port, timeout=10)) as connection:
        connection.request("GET", "/events")
        with connection.getresponse() as response:
            yield response


def begin_stream(request, kind="text/event-stream"):
    request.wfile.write(f"HTTP/1.1 200 OK\r\nContent-Type: {kind}\r\n\r\ndata: {ORIGIN}/1\n".encode())


@pytest.mark.parametrize("kind", ["text/event-stream", "application/x-ndjson"])
def test_a_stream_arrives_piece_by_piece_and_ends_when_the_player_leaves(kind):
    handler, heard = answering(lambda request: begin_stream(request, kind))
    with proxy(handler=handler) as made:
        with stream(made) as response:
            assert response.readline().decode() == f"data: http://127.0.0.1:{made.port}/1\n"
        assert heard.get(timeout=10) == b""


def test_open_streams_hold_up_neither_other_requests_nor_the_end():
    handler, heard = answering(begin_stream)
    with ExitStack() as streams:
        with proxy(handler=handler) as made:
            statuses = [streams.enter_context(stream(made)).status for _ in range(50)]
        assert (statuses, [heard.get(timeout=10) for _ in statuses]) == ([200] * 50, [b""] * 50)


def test_a_stream_outlasts_the_wait_for_an_answer(monkeypatch):
    monkeypatch.setattr(application, "TIMEOUT_S", 1.0)
    requests = SimpleQueue()

    def answer(request):
        if request.path == "/events":
            begin_stream(request)
            requests.put(request)

    with proxy(handler=answering(answer)[0]) as made, stream(made) as response:
        response.readline()
        assert ask(made, "/hangs", "GET")[0] == 504
        requests.get(timeout=10).wfile.write(b"data: later\n")
        assert response.readline() == b"data: later\n"


def test_an_answer_that_is_cut_short_does_not_look_whole():
    def answer(request):
        request.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nContent-Length: 9\r\n\r\nhalf")
        request.connection.shutdown(socket.SHUT_WR)

    with proxy(handler=answering(answer)[0]) as made, pytest.raises(IncompleteRead):
        ask(made, "/", "GET")


def test_a_file_keeps_its_length():
    head = b"HTTP/1.1 206 Partial Content\r\nContent-Type: video/mp4\r\nContent-Length: 4\r\n\r\n"
    with proxy(handler=answering(lambda request: request.wfile.write(head + b"film"))[0]) as made:
        status, headers, body = ask(made, "/", "GET")
    assert (status, headers["Content-Length"], body) == (206, "4", "film")


# WebSockets.


def chat(request):
    """Tells what it was asked, and then echoes each frame, up to one that closes."""
    headers = request.headers
    key = headers["Sec-WebSocket-Key"] + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
    request.send_response_only(101)
    request.send_header("Sec-WebSocket-Accept", base64.b64encode(hashlib.sha1(key.encode()).digest()).decode())
    request.send_header("Sec-WebSocket-Protocol", headers.get("Sec-WebSocket-Protocol", "").rpartition(",")[2])
    for name, value in (("Upgrade", headers["Upgrade"]), ("Connection", headers["Connection"]), ("Set-Cookie", "a=1")):
        request.send_header(name, value)
    request.end_headers()
    asked = f"{request.path} {headers['Host']} {headers['Origin']} [{headers['Cookie']}]"
    frame, frames = ABNF.create_frame(asked, ABNF.OPCODE_TEXT), frame_buffer(request.rfile.read, True)
    while True:
        frame.mask_value = 0
        request.wfile.write(frame.format())
        if frame.opcode == ABNF.OPCODE_CLOSE or not request.rfile.peek():
            return
        frame = frames.recv_frame()


def websocket(made, **options):
    connection = socket.create_connection(("127.0.0.1", made.port), 10)
    return create_connection(f"ws://127.0.0.1:{made.port}/chat%2F?room=1", 10, socket=connection, **options)


def refusal_of_websocket(made, **options):
    with pytest.raises(WebSocketBadStatusException) as refusal:
        websocket(made, **options)
    return refusal.value.status_code, refusal.value.resp_body


def test_a_websocket_keeps_its_subprotocol_its_cookies_its_messages_and_its_close_code():
    with proxy(handler=answering(chat)[0]) as made:
        line = websocket(made, subprotocols=["v1", "v2"], cookie="session=1")
        assert (line.subprotocol, line.headers["set-cookie"]) == ("v2", "a=1")
        assert line.recv() == f"/chat%2F?room=1 localhost:8080 {ORIGIN} [session=1]"
        line.send_binary(large := bytes(range(256)) * 4096)
        assert line.recv() == large
        line.send_close(4001, b"bye")
        assert line.recv_frame().data == (4001).to_bytes(2) + b"bye"
        line.shutdown()


def test_a_websocket_ends_on_both_sides_when_either_or_the_drill_ends():
    requests = SimpleQueue()
    handler, heard = answering(lambda request: (requests.put(request), chat(request)))
    with proxy(handler=handler) as made:
        lines = crashed, left, still_open = [websocket(made) for _ in range(3)]
        for line in lines:
            line.recv()
        left.shutdown()
        assert heard.get(timeout=10) == b""
        requests.get().connection.shutdown(socket.SHUT_WR)
        assert crashed.sock.recv(1) == b""
    assert still_open.sock.recv(1) == b""
    crashed.shutdown()
    still_open.shutdown()


@pytest.mark.parametrize(
    ("public_url", "options"),
    [
        ("", {"host": "shop.example.org"}),
        ("", {"header": ["X-Forwarded-For: 192.0.2.1"]}),
        (PUBLIC, {}),
        (PUBLIC, {"cookie": "blackstart-drill=no"}),
    ],
)
def test_a_websocket_is_refused_like_any_request_and_told_why(public_url, options):
    with proxy(public_url, handler=answering(chat)[0]) as made:
        usual = ask(made, Host="shop.example.org")[2]
        assert refusal_of_websocket(made, **options) == (403, usual.encode())


def test_a_websocket_with_the_token_does_not_show_it_to_the_application():
    with proxy(PUBLIC, handler=answering(chat)[0]) as made:
        line = websocket(made, cookie="blackstart-drill=tok; session=1", origin=PUBLIC)
        assert line.recv() == f"/chat%2F?room=1 localhost:8080 {ORIGIN} [session=1]"
        line.shutdown()


def test_a_websocket_to_an_application_that_is_down_or_hangs_gets_the_usual_errors(monkeypatch):
    with proxy(is_up=False) as made:
        assert refusal_of_websocket(made)[0] == 502
    monkeypatch.setattr(application, "TIMEOUT_S", 0.1)
    with proxy(handler=answering(lambda _: None)[0]) as made:
        assert refusal_of_websocket(made)[0] == 504


def test_a_websocket_that_the_application_refuses_carries_no_further_request():
    """A reverse proxy before ours might send that of another visitor on the same connection."""
    refusal = b"HTTP/1.1 401 Unauthorized\r\nContent-Length: 6\r\nConnection: keep-alive\r\n\r\nlog in"
    handler, heard = answering(lambda request: request.wfile.write(refusal))
    with proxy(handler=handler) as made, socket.create_connection(("127.0.0.1", made.port), 10) as connection:
        connection.sendall(b"GET / HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
        expected = refusal.replace(b"keep-alive", b"close")
        assert connection.makefile("rb").read(len(expected)) == expected
        connection.sendall(b"GET /next HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert heard.get(timeout=10) == b""
