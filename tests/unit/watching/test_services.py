"""URLs, journeys and clients as endpoints: how they are named, what is refused, and what a URL's answer must be."""

import threading
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
import yaml

from blackstart._shared.documents.problems import DocumentError
from blackstart.errors import Deviation, InputError
from canaries.alarms.conditions import Conditions
from canaries.checks.write_log import DIRECTORY
from canaries.checks.writer import store_of
from canaries.commands.request import wanted_by
from canaries.model.counts import result_of
from canaries.monitor.writers import Writers
from tests.helpers.alarms.station import probe_of
from tests.helpers.blackstart import Blackstart
from tests.helpers.servers.certificates import certificate
from tests.helpers.servers.ports import reserved_port
from tests.helpers.watching import Probing

JOURNEY = 'write: {put: "/notes/{value}", text: "{value}"}\nread: {get: "/notes/{value}"}\n'
DELETE = 'delete: {delete: "/notes/{value}"}\n'
ADVICE = "add 127.0.0.2 to 'redirect-hosts', watch that URL, or expect the status"
CLIENT = """
from blackstart import Client
class Memory(Client):
    values = {}
    def open(self, node): pass
    def read(self, key): return self.values.get(key)
    def write(self, key, value): self.values[key] = value
"""


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/hang":
            self.server.over.wait()
            return
        if self.path.startswith("/kept/"):
            self.answer_for_notes()
            return
        redirects = {"/old": "/", "/loop": "/loop", "/away": "http://127.0.0.2:9/"}
        if self.path == "/welcome" and self.headers["Cookie"] != "seen=1":
            redirects["/welcome"] = "/welcome"
        status = 302 if self.path in redirects else int(self.path[1:]) if self.path[1:].isdigit() else 200
        self.send_response_only(status)
        self.send_header("Set-Cookie", "seen=1; Path=/")
        self.send_header("Location", redirects.get(self.path, ""))
        self.end_headers()
        self.wfile.write(f"hello {self.headers['X-Token']} {self.path}".encode())

    do_PUT = do_DELETE = do_GET

    def answer_for_notes(self):
        notes = self.server.notes
        if self.command == "PUT":
            notes[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response_only(200 if self.path in notes else 404)
        if self.command == "DELETE" and self.server.deletes:
            del notes[self.path]
        self.end_headers()
        self.wfile.write(notes.get(self.path, b""))


@pytest.fixture
def serve():
    servers = []

    def start(tls=None):
        server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        server.over, server.notes, server.deletes = threading.Event(), {}, True
        start.server = server
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        servers.append(server)
        return f"{'https' if tls else 'http'}://127.0.0.1:{server.server_port}"

    yield start
    for server in servers:
        server.over.set()
        server.shutdown()
        server.server_close()


@pytest.fixture
def watch(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, text in {"notes.yaml": JOURNEY + DELETE, "keep.yaml": JOURNEY, "memory.py": CLIENT}.items():
        (tmp_path / name).write_text(text)

    def wanted(*endpoints, **settings):
        (tmp_path / "watch.yaml").write_text(yaml.safe_dump({"version": 1, "endpoints": list(endpoints), **settings}))
        return wanted_by("watch.yaml", (), None, {})

    return wanted


def probed(wanted, limit_s=5.0):
    """The probe of the only URL, and the events beside it."""
    with Probing(wanted, limit_s=limit_s) as canary:
        return canary.probe(), canary.lines[:-1]


@pytest.mark.parametrize(
    ("path", "expect", "error"),
    [
        ("/", {"body": "^hello sesame", "headers": {"location": "^$"}}, None),
        ("/old", {"body": "hello"}, None),
        ("/old", {"status": 302}, None),
        ("/welcome", {}, None),
        ("/404", {"status": [404, 410]}, None),
        ("/404", {}, "HTTP 404"),
        ("/429", {}, "HTTP 429"),
        ("/503", {}, "HTTP 503"),
        ("/", {"body": "goodbye"}, "an answer without 'goodbye'"),
        ("/", {"headers": {"ETag": "."}}, "no header ETag with '.'"),
        ("/loop", {}, "more than 10 redirects"),
        ("/away", {}, f"HTTP 302 to http://127.0.0.2:9, which is not followed: {ADVICE}"),
    ],
)
def test_what_an_answer_must_be(serve, watch, path, expect, error):
    probe, _ = probed(watch({"http": serve() + path, "expect": expect, "headers": {"X-Token": "sesame"}}))
    assert (probe.error, probe.good) == (error, error is None)
    assert result_of(probe.outcome, probe.status, probe.error) == ("server_error" if error else "ok")


@pytest.mark.parametrize(
    ("path", "answer"),
    [
        ("/503", "hello *** /503"),
        ("/a1" + "b" * 30, "hello *** /***"),
        ("/x" * 200, "hello *** " + "/x" * 95),
        ("/login", ""),
    ],
    ids=["header", "token", "long", "login"],
)
def test_the_beginning_of_a_wrong_answer_is_kept_without_secrets(serve, watch, path, answer):
    probe, _ = probed(watch({"http": serve() + path, "expect": {"body": "bye"}, "headers": {"X-Token": "sesame"}}))
    assert (probe.answer or "") == answer
    assert "hello" not in probe.error


def test_no_answer_and_no_connection(serve, watch):
    assert probed(watch({"http": f"{serve()}/hang"}), 0.2)[0].error == "no answer within 0.2 s"
    assert probed(watch({"http": f"http://127.0.0.1:{reserved_port()}"}))[0].error == "Connection refused"


def test_a_certificate_that_expires_soon_is_no_outage_but_one_that_is_not_trusted_is(serve, watch, tmp_path):
    authority, tls = certificate(tmp_path)
    entry = {"http": serve(tls), "ca-file": str(authority)}
    probe, (fine,) = probed(watch(entry))
    assert (list(probe.phases_ms), fine["why"]) == (["connect", "tls", "first_byte", "answer"], "")
    probe, (soon,) = probed(watch(entry | {"expect": {"certificate": "9999d"}}))
    assert (probe.good, soon["kind"], "expires at" in soon["why"]) == (True, "certificate-expires", True)
    assert probed(watch({"http": entry["http"]}))[0].error.startswith("its certificate is refused")


def test_secrets_of_a_url_are_not_recorded(serve, watch, monkeypatch):
    monkeypatch.setenv("TOKEN", "sesame")
    wanted = watch({"http": serve() + "/ping/${TOKEN}?key=${TOKEN}", "expect": {"body": "ping/sesame"}})
    probe, _ = probed(wanted)
    assert (probe.good, "sesame" in repr([probe, wanted.endpoints])) == (True, False)


@pytest.mark.parametrize(
    ("argument", "name", "url", "steps"),
    [
        ("get:https://shop.example/a?b=c", "shop.example", "https://shop.example/a", ["request"]),
        ("n=notes.yaml@http://shop.example", "n", "http://shop.example", ["write", "read", "delete"]),
        ("postgresql://me@db.example:6432/shop", "db.example:6432", "postgresql://db.example:6432", ["write", "read"]),
        ("memory.py:Memory@10.0.0.5", "10.0.0.5", "client://10.0.0.5", ["write", "read"]),
        ("http://db.example:8000", "db.example:8000", "http://db.example:8000", []),
    ],
)
def test_the_forms_of_an_argument(watch, argument, name, url, steps):
    (endpoint,) = wanted_by(None, [argument], None, {}).endpoints
    assert (endpoint.az, endpoint.url, endpoint.probed_with(())) == (name, url, steps)


@pytest.mark.parametrize(
    ("argument", "problem"),
    [
        ("postgresql://me:sesame@db.example", "give the password in BLACKSTART_CLIENT_PASSWORD"),
        ("postgresql://me:sesame/x@db.example", "give the password in"),
        ("rediss://:sesame@db.example", "give the password in"),
        ("rediss://db.example", "there is no client rediss"),
        ("get:https://me:sesame@shop.example", "credentials go into a header"),
        ("keep.yaml@http://shop.example", "has no 'delete'"),
        ("a b=get:http://shop.example", "is not a valid name"),
    ],
)
def test_arguments_that_are_refused(watch, argument, problem):
    with pytest.raises(InputError, match=problem) as refusal:
        wanted_by(None, [argument], None, {})
    assert "sesame" not in str(refusal.value)


@pytest.mark.parametrize(
    ("entry", "problem"),
    [
        ({"url": "http://shop.example/health"}, "'http' for a web page"),
        ({"http": "http://a.example", "client": "redis"}, "exactly one of"),
        ({"http": "http://a.example", "limit": 5}, "'limit' belongs to 'journey'"),
        ({"http": "http://a.example", "body": "ok"}, "belongs in 'expect'"),
        ({"http": "http://a.example", "headers": {"A": "b\nc: d"}}, "one line of ASCII"),
        ({"http": "http://a.example", "expect": {"certificate": "3d"}}, "only an https URL"),
        ({"journey": "notes.yaml"}, "needs the 'host'"),
        ({"client": "redis", "host": "db:6379"}, "the port is one of its 'settings'"),
    ],
)
def test_entries_that_are_refused(watch, entry, problem):
    with pytest.raises(DocumentError, match=problem):
        watch(entry)


@pytest.mark.parametrize(
    ("fields", "ages_s", "warns"),
    [
        ({"client": "redis"}, (60, 3600, 86400), False),
        ({"client": "redis", "expires": "1h"}, (60,), False),
        ({"client": "memcached", "expires": "30s"}, (15,), False),
        ({"client": "memcached"}, (), True),
        ({"client": "rabbitmq"}, (), True),
    ],
)
def test_when_writes_are_read_again(watch, fields, ages_s, warns):
    wanted = watch({"host": "db.example", **fields})
    assert (wanted.services[0].ages_s, bool(wanted.warnings)) == (ages_s, warns)


def test_writing_needs_consent_and_a_journey_that_can_fail(serve, watch, tmp_path):
    url = serve()
    writers = Writers(watch({"journey": "notes.yaml", "host": url}).services, tmp_path, print)
    with pytest.raises(InputError, match=f"PUT /notes/{{value}} at {url}"):
        writers.require_consent(allowed=False)
    with pytest.raises(InputError, match="shows a value that was never written"):
        writers.prepare()


@pytest.fixture
def notes(serve, watch, tmp_path):
    """Gives the writers of a journey on an application that keeps notes, with that journey's orders."""
    url = serve()

    def writers(headers=""):
        (tmp_path / "kept.yaml").write_text(headers + (JOURNEY + DELETE).replace("/notes/", "/kept/"))
        (orders,) = watch({"journey": "kept.yaml", "host": url}).services
        return Writers([orders], tmp_path, print), partial(store_of, orders, tmp_path / DIRECTORY, 5.0)

    return writers


def hold_a_write(opened):
    with opened() as (store, write_log):
        write = store.new_write()
        store.write(write)
        write.acknowledged, write.ages_s = 1.0, [60.0]
        write_log.save(write)


def test_a_deletion_without_effect_is_refused(notes, serve, monkeypatch):
    monkeypatch.setattr("canaries.checks.journey_store.GRACE_S", 0.0)
    serve.server.deletes = False
    with pytest.raises(InputError, match="after its deletion"):
        notes()[0].prepare()


@pytest.mark.parametrize(("headers", "ages_s"), [("# a comment\n", [60.0]), ("headers: {User: other}\n", [])])
def test_the_writes_of_a_journey_that_has_changed_are_not_judged(notes, headers, ages_s):
    writers, opened = notes()
    writers.prepare()
    hold_a_write(opened)
    notes(headers)[0].prepare()
    with opened() as (_, write_log):
        assert [write.ages_s for write in write_log.writes()] == [ages_s]


def test_writes_are_not_forgotten_while_the_service_shows_none(notes, serve):
    writers, opened = notes()
    hold_a_write(opened)
    kept, serve.server.notes = serve.server.notes, {}
    with pytest.raises(Deviation, match="1 write is left"):
        writers.delete_all()
    serve.server.notes = kept
    writers.delete_all()
    assert not kept


def test_deleting_without_a_record_is_no_success(notes):
    with pytest.raises(InputError, match="has no record of endpoint"):
        notes()[0].delete_all()


def test_each_further_loss_fires_again(notes, watch):
    conditions = Conditions(watch({"name": "db", "client": "redis", "host": "db.example"}).endpoints)
    states = [[change.state for change in conditions.report("db", "data-lost", why, 0.0)] for why in ("", "a", "b", "")]
    assert states == [[], ["fired"], ["cleared", "fired"], ["cleared"]]


def test_an_outage_in_which_no_loss_can_be_found_clears_nothing(notes, watch):
    conditions = Conditions(watch({"name": "db", "client": "redis", "host": "db.example"}).endpoints)
    conditions.report("db", "data-lost", "a", 0.0)
    conditions.take(probe_of("db", 10.0, good=False))
    assert conditions.report("db", "data-lost", "", 900.0) + conditions.tick(901.0) == []
    conditions.take(probe_of("db", 910.0, good=True))
    assert [change.state for change in conditions.tick(911.0)] == ["cleared"]


def test_a_client_reuses_only_keys_that_it_is_done_with_and_shares_no_write_log(watch, tmp_path):
    (orders,) = watch({"client": "memory.py:Memory", "host": "nowhere"}).services
    with store_of(orders, tmp_path / DIRECTORY, 5.0) as (store, write_log):
        first = store.new_write()
        write_log.save(first)
        store.write(first)
        assert store.new_write().key != first.key
        write_log.remove(first)
        second = store.new_write()
        assert (second.key, store.holds(first), store.holds(second)) == (first.key, True, False)
        with pytest.raises(InputError, match="other canaries are writing"):
            Writers([orders], tmp_path, print).prepare()


def test_an_endpoint_that_hangs_delays_no_other_and_a_plain_url_says_how(serve, watch, tmp_path):
    url = serve()
    watch({"name": "well", "http": url}, {"name": "stuck", "http": f"{url}/hang"}, interval=0.2, window=5, timeout=2)
    blackstart = Blackstart(tmp_path, "local", cwd=tmp_path)
    code, result = blackstart.call("canaries", "--watch=watch.yaml", "--seconds=3", "--json")
    # Rounds that waited for the other endpoint would leave one good probe.
    assert (code, result["good"] > 5, result["probes"] - result["good"] > 5) == (0, True, True)
    assert blackstart.call("canaries", f"--endpoint={url}")[0] == 2
    assert "--endpoint get:URL" in blackstart.said()


def test_the_first_probe_is_stored_too(serve, watch, tmp_path):
    watch({"name": "well", "http": serve()}, interval=10)
    blackstart = Blackstart(tmp_path, "local", cwd=tmp_path)
    _, summary = blackstart.call("canaries", "--watch=watch.yaml", "--seconds=2", "--json")
    _, shown = blackstart.call("canaries", "--show=latest", "--json")
    assert [row["ok"] for row in shown["rows"]] == [summary["probes"]] == [1]
