"""A login and then pages: sessions, what may be sent, and how seldom a refused login is tried again."""

import time
from types import SimpleNamespace
from urllib.parse import parse_qs

import pytest

from blackstart._shared.documents.problems import DocumentError
from blackstart.errors import InputError
from canaries.kinds import site
from tests.helpers.servers.pages import answering
from tests.helpers.watching import Probing, wanted_of

PASSWORD = "p{w}${d} &1"
FORM = "<input name=csrf value=t0k3n><input type=password name=password>"
STEPS = [
    {"get": "/login", "capture": {"csrf": {"html": "input[name=csrf]"}}},
    {"post": "/login", "form": {"csrf": "{csrf}", "password": "${PASSWORD}"}, "login": True},
    {"get": "/orders", "capture": {"id": {"json": "[0].id"}}},
    {"get": "/orders/{id}", "expect": {"contains": "candle"}},
]


class Application:
    """``refusal`` is its answer to a wrong password, and ``stranger`` that to a request without a session."""

    def __init__(self):
        self.password, self.session, self.logins, self.order = PASSWORD, "1", 0, (200, "a candle")
        self.refusal, self.stranger = (200, FORM), (302, "", {"Location": "/login"})

    def __call__(self, request):
        if request.command == "POST":
            self.logins += 1
            if parse_qs(request.body) != {"csrf": ["t0k3n"], "password": [self.password]}:
                return self.refusal
            return 302, "", {"Location": "/", "Set-Cookie": f"session={self.session}"}
        if request.path == "/login":
            return 200, FORM
        if request.headers["Cookie"] != f"session={self.session}":
            return self.stranger
        return {"/orders": (200, '[{"id": 7}]'), "/orders/7": self.order}[request.path]


@pytest.fixture
def app(tmp_path, monkeypatch):
    monkeypatch.setenv("PASSWORD", PASSWORD)
    application = Application()
    application.ahead_s = 0.0
    clocks = {name: lambda name=name: getattr(time, name)() + application.ahead_s for name in ("time", "monotonic")}
    monkeypatch.setattr(site, "time", SimpleNamespace(**clocks))
    with answering(application) as url:
        application.start = lambda steps=STEPS: Probing(wanted_of(tmp_path, {"site": url, "steps": steps}), tmp_path)
        yield application


def test_one_login_serves_until_the_session_ends_or_is_old(app):
    canary = app.start()
    assert ([canary.probe().error for _ in range(3)], app.logins) == ([None] * 3, 1)
    app.session = "2"
    assert (canary.probe().error, app.logins) == (None, 2)
    app.ahead_s = 3601
    assert (canary.probe().error, app.logins) == (None, 3)


@pytest.mark.parametrize("order", [(500, ""), (404, ""), (200, "a torch")])
def test_a_broken_page_fails_and_clears_without_a_login_for_each_round(app, order):
    canary = app.start()
    assert canary.probe().good
    sound, app.order = app.order, order
    assert {canary.probe().error.partition(":")[0] for _ in range(10)} == {"GET /orders/{id}"}
    app.order = sound
    assert (canary.probe().error, app.logins <= 2) == (None, True)


@pytest.mark.parametrize("stranger", [(302, "", {"Location": "/login"}), (401, ""), (200, FORM)])
@pytest.mark.parametrize("refusal", [(200, FORM), (401, ""), (302, "", {"Location": "/login"})])
def test_a_refused_login_is_tried_ever_more_seldom_also_across_restarts(app, refusal, stranger):
    app.password, app.refusal, app.stranger = "another", refusal, stranger
    steps = [*STEPS[:2], {"get": "/orders"}]
    canary = app.start(steps)
    for minute in range(15):
        app.ahead_s = 61 * minute
        if minute % 5 == 0:
            canary = app.start(steps)
        assert not canary.probe().good
    assert app.logins == 3
    assert "the next login is at" in canary.probe().error
    app.password, app.ahead_s = PASSWORD, 3600
    assert canary.probe().good


def test_a_corrected_password_is_tried_at_once(app, monkeypatch):
    app.password = "corrected"
    assert not app.start().probe().good
    monkeypatch.setenv("PASSWORD", "corrected")
    assert app.start().probe().good


def test_a_login_that_is_down_is_tried_in_every_round(app):
    app.password, app.refusal = "another", (503, "")
    canary = app.start()
    assert canary.probe().error == "login: POST /login: HTTP 503"
    app.password = PASSWORD
    assert canary.probe().good


@pytest.mark.parametrize(
    ("steps", "what"),
    [
        ([{"post": "/in", "login": True}, {"get": "/"}], ""),
        ([{"post": "/in"}, {"get": "/"}], "POST /in"),
        ([{"delete": "/in", "login": True}, {"get": "/"}], "DELETE /in"),
        ([{"post": "/in", "login": True}, {"post": "/search"}], "POST /search"),
    ],
)
def test_only_the_login_may_post_unasked(tmp_path, steps, what):
    (service,) = wanted_of(tmp_path, {"site": "http://127.0.0.1:1", "steps": steps}).services
    assert service.what.partition(" at ")[0] == what


@pytest.mark.parametrize(
    ("steps", "said"),
    [
        ([{"post": "/in", "login": True}], "a page must follow"),
        ([{"post": "/in", "login": True}] * 2 + [{"get": "/"}], "only one step"),
        ([{"get": "http://127.0.0.2:1/"}], "only the path"),
        ([{"get": "/{id}"}], "no earlier step captures"),
    ],
)
def test_mistakes_are_refused(tmp_path, steps, said):
    with pytest.raises((DocumentError, InputError), match=said):
        wanted_of(tmp_path, {"site": "http://127.0.0.1:1", "steps": steps})
