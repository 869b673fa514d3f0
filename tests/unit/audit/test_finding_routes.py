"""The routes that an audit finds by itself, which of them it takes, and at what rate."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from blackstart import Node
from chaos.audit.docker import sockets
from chaos.audit.load.browsing import PAGES_MAX, Browser
from chaos.audit.load.choosing import Candidate, chosen, route_rate, write_rate
from chaos.audit.load.reach import Use, links_used
from loadgen.journey.transport import SOCKETS
from loadgen.recorder import Orders

SITE = "http://localhost:8080"
LINKS = (
    "/a", "b", "#top", "/logout", "/logo.png", "/search?token=1", "https://elsewhere.invalid/c", "/broken",
    "/items/3f2b9c1e-aaaa", "mailto:a@b", "http://[",
)  # fmt: skip
REDIRECTS = {
    "/": "/login?next=secret",
    "/without-port": "http://localhost/login",
    "/by-service": "http://web:8000/login",
    "/away": "https://elsewhere.invalid/login",
    "/round": "/round",
    "/to-broken": "/broken",
    "/to-new-pad": "/pads/9c1e3f2b77",
}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.seen.append(self.path)
        if self.path == "/" and self.server.is_cold:
            self.server.is_cold = False
            return
        status, kind, body = 200, "text/html", ""
        if self.path in REDIRECTS:
            status = 302
        elif self.path == "/broken":
            status = 500
        elif self.path == "/login":
            body = "".join(f'<a href="{link}">x</a>' for link in LINKS)
        elif self.path.startswith("/calendar"):
            body = f'<a href="{self.path}/next">x</a>'
        elif self.path == "/api/openapi.json":
            kind, body = "application/json", json.dumps({"paths": {"/a": {}}})
        self.send_response(status)
        self.send_header("Content-Type", kind)
        self.send_header("Location", REDIRECTS.get(self.path, ""))
        self.end_headers()
        self.wfile.write(body.encode())


@pytest.fixture
def server():
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.seen, server.is_cold = [], False
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield server
        server.shutdown()


@pytest.fixture
def browser(server):
    nodes = [Node("web", "127.0.0.1", "", "web")]
    return Browser(SOCKETS, Orders(run="", nodes=nodes, ports={8080: f"web:{server.server_port}"}), ["web"])


@pytest.mark.parametrize("path", REDIRECTS)
def test_redirects_are_followed_within_the_copy_to_a_page_that_every_copy_has(browser, path):
    end = "/login" if path in ("/", "/without-port", "/by-service") else path
    assert browser.end_of_redirects(SITE + path) == SITE + end


def test_only_harmless_links_are_followed(browser, server):
    assert browser.linked_from([f"{SITE}/login"]) == [f"{SITE}/a", f"{SITE}/b"]
    assert server.seen == ["/login", "/a", "/b", "/broken"]


def test_links_without_end_are_followed_only_so_far(browser):
    assert len(browser.linked_from([f"{SITE}/calendar"])) == PAGES_MAX


def test_an_openapi_file_is_told_from_a_page_that_answers_every_path(browser):
    assert browser.specification(SITE).paths() == ["/a"]


def test_a_server_that_drops_its_first_request_is_asked_again(server):
    server.is_cold = True
    assert sockets.scheme_at("127.0.0.1", server.server_port) == "http"


DB, CACHE = ("web", "db"), ("web", "cache")


def choice(reached=(), **pages):
    """The paths that are taken of pages, each given as its source, its time and its links."""
    candidates = [Candidate(f"{SITE}/{path}", source) for path, (source, *_) in pages.items()]
    uses = {f"{SITE}/{path}": Use(set(links), took_s) for path, (_, took_s, *links) in pages.items()}
    return [candidate.url.removeprefix(f"{SITE}/") for candidate in chosen(candidates, uses, set(reached), set())]


def test_routes_are_chosen_for_the_links_that_they_reach():
    static = dict.fromkeys("abcd", ("page", 0.01))
    assert choice(home=("entry", 0.01), **static, orders=("page", 0.01, DB)) == ["home", "orders", "a", "b"]
    assert choice(home=("entry", 0.01), report=("page", 3.0, DB)) == ["home"]


def test_a_health_check_is_requested_only_for_what_nothing_else_reaches():
    assert choice(home=("entry", 0.01, DB), health=("health", 0.01, DB)) == ["home"]
    assert choice([DB], home=("entry", 0.01), health=("health", 0.01, DB, CACHE)) == ["home", "health"]
    assert choice(health=("health", 0.01)) == ["health"]


def test_a_slow_application_gets_less_load():
    assert [route_rate(round_s, has_journeys=False) for round_s in (0.0, 0.1, 5.0)] == [5, 3, 1]
    assert [write_rate(round_s) for round_s in (0.001, 0.03)] == [50, 20]


def test_replicas_share_the_requests_but_a_heartbeat_reaches_no_store():
    shared = {("proxy", "a"): 5, ("proxy", "b"): 5, ("a", "db"): 5, ("b", "db"): 5}
    assert links_used(shared | {("a", "queue"): 3, ("a", "mail"): 1}, 10, ["db", "queue"]) == set(shared)
