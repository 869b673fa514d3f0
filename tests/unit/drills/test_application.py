"""The players' way to the application of a private copy."""

import socket
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread

import pytest

from blackstart.errors import InputError
from chaos.commands.drills.application import ApplicationProxy
from chaos.commands.drills.flags import Addresses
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
def proxy(public_url="", *, is_up=True):
    with ThreadingHTTPServer(("127.0.0.1", 0), Echo) as server:
        Thread(target=server.serve_forever, args=[0.01], daemon=True).start()

        def connect(host, port, timeout_s):
            if not is_up:
                raise ConnectionRefusedError
            return socket.create_connection(server.server_address, timeout_s)

        made = ApplicationProxy(Application(ORIGIN, connect), socket.create_server(("127.0.0.1", 0)), public_url, "tok")
        with made.served():
            yield made
        server.shutdown()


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
