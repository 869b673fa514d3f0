"""Journeys from HAR files. tests/e2e/journeys has one that Chromium records."""

import json
import re

import pytest
import yaml

from chaos import cli
from tests.helpers.servers.shop import PASSWORD

HOST = "https://shop.invalid"
TOKEN, CSRF, LATER_CSRF = "e1f2" * 6, "a1b2" * 6, "c3d4" * 6


def entry(method, url, status=200, *, sends=None, body="", headers=None, answers=None):
    request = {"method": method, "url": url if "://" in url else HOST + url, "headers": pairs(headers)}
    if isinstance(sends, str):
        request["postData"] = {"mimeType": "application/x-www-form-urlencoded", "text": sends}
    elif sends:
        request["postData"] = {"mimeType": "application/json", "text": json.dumps(sends)}
    content = {"mimeType": "text/html", "text": body}
    if not isinstance(body, str):
        content = {"mimeType": "application/json", "text": json.dumps(body)}
    return {"request": request, "response": {"status": status, "headers": pairs(answers), "content": content}}


def pairs(headers):
    return [{"name": name, "value": value} for name, value in (headers or {}).items()]


def of_an_api(sanitized):
    signed = {} if sanitized else {"Authorization": f"Bearer {TOKEN}", "Cookie": "tracking=abcdef123456"}
    order = {"id": 1, "note": "Zebra4711", "quantity": 1}
    return [
        entry("GET", "/", body="<script src=app.js></script>"),
        entry("POST", "/api/session", sends={"user": "ada", "password": "hunter2"}, body={"token": TOKEN}),
        entry("POST", "https://analytics.invalid/collect", 201, sends={"typed": "zebra4711"}),
        entry("POST", "/api/orders", 201, sends={"note": "Zebra4711", "sum": "${{a}"}, body=order, headers=signed),
        entry("GET", "/api/orders", body={"results": [order]}, headers=signed),
        entry("GET", "/api/orders/1", body=order, headers=signed),
        entry("DELETE", "/api/orders/1", headers=signed),
    ]


def of_forms(with_bodies):
    def form(token):
        return f"<form><input type=hidden name=csrf value={token}></form>" if with_bodies else ""

    found = "<p class=flash>Saved zebra4711</p><h1>Results for zebra4711</h1><ul id=orders><li><a>zebra4711</a></ul>"
    return [
        entry("GET", "/start", body=form(CSRF)),
        entry("POST", "/login", 303, sends=f"password=hunter2&csrf={CSRF}", answers={"Location": "/"}),
        entry("GET", "/new", body=form(LATER_CSRF)),
        entry("POST", "/new", 303, sends=f"note=zebra4711&csrf={LATER_CSRF}", headers={"Referer": f"{HOST}/new"}),
        entry("GET", "/search?q=zebra4711", body=found),
    ]


@pytest.fixture
def make(tmp_path):
    def make(entries, marker="zebra4711", encoding="utf-8"):
        text = entries if isinstance(entries, str) else json.dumps({"log": {"entries": entries}}, indent=1)
        (tmp_path / "shop.har").write_text(text, encoding)
        return cli.run(["journey", str(tmp_path / "shop.har"), f"--marker={marker}", f"--out={tmp_path}"])

    return make


@pytest.mark.parametrize("entries", [of_an_api(False), of_an_api(True), of_forms(True), of_forms(False)])
def test_a_recording_gives_a_journey_that_proves_itself_and_holds_no_secret(make, entries, tmp_path, shop, monkeypatch):
    assert make(entries, encoding="utf-8-sig") == 0
    path = tmp_path / "shop.journey.yaml"
    assert not [
        word for word in ("hunter2", TOKEN, CSRF, LATER_CSRF, ".invalid", "tracking") if word in path.read_text()
    ]
    assert "list" in yaml.safe_load(path.read_text())
    monkeypatch.setenv("APP_PASSWORD", PASSWORD)
    assert cli.run(["journey", "--try", str(path), "--url", shop.url]) == 0
    if "api" in path.read_text():
        assert not shop.orders
        assert '"sum": "${{a}"' in next(body for _, url, _, body in shop.requests if url == "/api/orders")


@pytest.mark.parametrize(
    ("answers", "between", "capture"),
    [
        ({"Location": "/orders/17/"}, [], {"header": "Location", "pattern": "/orders/([^/?#]+)"}),
        (
            {"Location": "/orders/"},
            [entry("GET", "/orders/", body="<a href=/orders/3/>other</a><a href=/orders/17/>zebra4711</a>")],
            {"html": "a", "containing": "{value}", "pattern": "/orders/([^/?#]+)"},
        ),
    ],
)
def test_an_id_is_taken_from_a_redirect_or_a_link(make, tmp_path, answers, between, capture):
    write = entry("POST", "/new", 302, sends="note=zebra4711", answers=answers)
    assert make([write, *between, entry("GET", "/orders/17/", body="<h1>zebra4711</h1>")]) == 0
    journey = yaml.safe_load((tmp_path / "shop.journey.yaml").read_text())
    assert (journey["write"][-1]["capture"], journey["read"]) == ({"id": capture}, {"get": "/orders/{id}/"})


def test_what_a_page_makes_up_is_made_up_again_and_a_credential_without_a_source_is_a_variable(make, tmp_path):
    chosen, board = "0b9d1c1e-7a0e-4c59-9d0a-3f2f5f0f1a11", "11111111-7a0e-4c59-9d0a-3f2f5f0f1a11"
    headers = {"X-Api-Key": "abcdefghijkl", "Cookie": "session=abc", "Idempotency-Key": chosen}
    entries = [
        entry("GET", "/boards", body=[{"id": board}]),
        entry("PUT", f"/cards/{chosen}", sends={"board": board, "title": "zebra4711"}, headers=headers),
        entry("GET", f"/cards/{chosen}", body={"title": "zebra4711"}),
    ]
    assert make(entries) == 0
    journey = yaml.safe_load((tmp_path / "shop.journey.yaml").read_text())
    (write,) = journey["write"]
    assert (write["put"], journey["read"]["get"], write["json"]["board"]) == ("/cards/{uuid}", "/cards/{uuid}", board)
    assert write["headers"] == {"X-Api-Key": "${APP_API_KEY}", "Idempotency-Key": "{uuid}"}
    assert journey["headers"] == {"Cookie": "${APP_COOKIE}"}


@pytest.mark.parametrize(
    ("status", "answers"), [(401, {"WWW-Authenticate": "Basic realm=x"}), (302, {"Location": "/"})]
)
def test_a_login_by_basic_auth_and_a_redirect_with_a_message(make, tmp_path, status, answers):
    shown = "/issue7?@ok=issue%207%20created"
    entries = [
        entry("GET", "/login", status, answers=answers),
        entry("POST", "/new", 302, sends=f"title=zebra4711&back={HOST}/", answers={"Location": HOST + shown}),
        entry("GET", shown, body="<h1>zebra4711</h1>"),
    ]
    assert make(entries) == 0
    journey = yaml.safe_load((tmp_path / "shop.journey.yaml").read_text())
    assert (journey["basic-auth"], journey["login"]) == ("${APP_USER}:${APP_PASSWORD}", [{"get": "/login"}])
    (write,) = journey["write"]
    assert (journey["read"], write["form"]["back"]) == ({"get": "/{id}"}, "{host}/")
    assert re.search(write["capture"]["id"]["pattern"], HOST + "/issue8?@ok=x")[1] == "issue8"


@pytest.mark.parametrize(
    "request_",
    [
        {"url": "/in", "sends": {"userPass": "hunter2"}},
        {"url": "/graphql", "sends": {"query": 'mutation { login(user: "a", password: "hunter2") { token } }'}},
        {"url": "/in?key=hunter2hunter2", "sends": {"password": "x"}},
        {"url": "/in", "sends": {"pw": "x"}, "headers": {"Authorization": 'Token token="hunter2", user="a"'}},
    ],
)
def test_a_secret_becomes_a_variable_wherever_it_stands(make, tmp_path, request_):
    assert make([entry("POST", **request_), *of_forms(True)[2:]]) == 0
    text = (tmp_path / "shop.journey.yaml").read_text()
    assert ("login:" in text, "hunter2" in text) == (True, False)


@pytest.mark.parametrize(
    ("entries", "problem"),
    [
        ('{"log": {\n"entries": [\n{"request": ', "line 3"),
        ('{"log": {"entries": [{"request": {"method": "GET"}}]}}', "$.log.entries[0].request"),
        ('{"log": {"entries": [], "x": ' + "[" * 100_000, "shop.har"),
        (of_forms(True)[:3], "no POST, PUT or PATCH sends the marker"),
        (of_forms(True)[:4], "no GET after log.entries[3]"),
        ([entry("POST", "/new", 500, sends="a=zebra4711")], "log.entries[0] sends the marker, but got HTTP 500"),
        ([entry("GET", "http://[broken/")], "log.entries[0] cannot be read"),
        ([entry("GET", "/")] * 20_001, "the limit is 20,000"),
    ],
    ids=range(8),
)
def test_a_broken_recording_is_refused_with_the_place(make, entries, problem, capsys):
    assert make(entries) == 2
    assert problem in " ".join(capsys.readouterr().err.split())
