"""Journeys from HAR files. tests/e2e/journeys has one that Chromium records."""

import json
import re

import pytest
import yaml

from chaos import cli
from tests.helpers.in_process.recordings import HOST, entry
from tests.helpers.servers.shop import PASSWORD

TOKEN, CSRF, LATER_CSRF = "e1f2" * 6, "a1b2" * 6, "c3d4" * 6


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
    monkeypatch.setenv("APP_USER", "tester")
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
        {"url": "/in", "sends": {"benutzer": "hunter2", "passwort": "x"}},
        {"url": "/login", "sends": {"who": "ada", "geheim": "hunter2", "remember": "on"}},
        {"url": "/rest/login?u=ada&p=hunter2"},
        {"url": "/q", "sends": {"query": "mutation($p:String){in(password:$p)}", "variables": {"p": "hunter2"}}},
        {"url": "/q", "sends": {"query": 'mutation { signIn(who: "ada", word: "hunter2") { token } }'}},
        {"url": "/q", "sends": {"jsonrpc": "2.0", "method": "login", "params": ["ada", "hunter2"]}},
        {"url": "/in", "text": "user=ada&password=hunter2"},
        {"url": "/login", "text": "<in><who>ada</who><word>hunter2</word></in>"},
        {"url": "/login", "text": "ada:hunter2"},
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
        (
            [entry("GET", "wss://shop.invalid/", 101) | {"_webSocketMessages": [{"data": "zebra4711"}]}],
            "log.entries[0] sends the marker, but journeys use HTTP/1.1, and support neither WebSocket",
        ),
        (
            [entry("POST", "/new", 201, sends="a=zebra4711"), entry("POST", "/open", body="zebra4711")],
            "log.entries[1] shows it, but may change something",
        ),
    ],
    ids=range(10),
)
def test_a_broken_recording_is_refused_with_the_place(make, entries, problem, capsys):
    assert make(entries) == 2
    assert problem in " ".join(capsys.readouterr().err.split())


@pytest.fixture
def journey_from(make, tmp_path):
    def journey_from(*entries):
        assert make(list(entries)) == 0
        return yaml.safe_load((tmp_path / "shop.journey.yaml").read_text())

    return journey_from


SAVE = entry("POST", "/notes", 201, sends={"note": "zebra4711"}, body={"id": 57})
OPEN = entry("GET", "/notes/57", body={"note": "zebra4711"})


def test_a_form_says_which_field_is_the_password_and_which_are_its_own(journey_from):
    form = "<input name=n><input type=password name=p><input type=hidden name=step value=1>"
    journey = journey_from(
        entry("GET", "/", body=form), entry("POST", "/", 303, sends="u=ada&p=ada&step=1"), SAVE, OPEN
    )
    assert journey["login"][-1]["form"] == {"u": "${APP_USER}", "p": "${APP_PASSWORD}", "step": "1"}


def test_a_login_on_another_host_names_that_by_a_variable(journey_from):
    code = {"Location": f"{HOST}/back?code=c0de12345678"}
    journey = journey_from(
        entry("POST", "https://id.invalid/auth", 302, sends="username=ada&password=hunter2", answers=code),
        entry("POST", "https://id.invalid/token", sends="code=c0de12345678", body={"access_token": TOKEN}),
        SAVE,
        OPEN,
    )
    first, second = journey["login"]
    assert (first["post"], second["post"]) == ("${APP_LOGIN_URL}/auth", "${APP_LOGIN_URL}/token")
    assert re.search(first["capture"]["code"]["pattern"], "/back?state=1&code=other")[1] == "other"
    assert (second["form"], journey["headers"]) == ({"code": "{code}"}, {"Authorization": "Bearer {token}"})


@pytest.mark.parametrize(
    ("read", "sent"),
    [
        (entry("POST", "/q", sends={"query": "{ note(id: 57) { text } }"}), "{ note(id: {id}) { text } }"),
        (entry("POST", "/q", sends={"jsonrpc": "2.0", "id": 1, "method": "get", "params": {"id": 57}}), "'id': '{id}'"),
        (entry("GET", "/trpc/note.get?input=%7B%22id%22%3A57%7D"), '{"id":{id}}'),
    ],
)
def test_an_id_within_a_query_is_that_of_each_write(journey_from, read, sent):
    assert sent in str(journey_from(SAVE, read | {"response": OPEN["response"]})["read"])


def test_a_search_by_post_is_not_the_write_and_a_mutation_can_delete(journey_from):
    search = entry("POST", "/notes/search", sends={"q": "zebra4711"}, body={"hits": [{"note": "zebra4711"}]})
    delete = entry("POST", "/q", sends={"query": "mutation { deleteNote(id: 57) }"})
    journey = journey_from(search, SAVE | {"response": SAVE["response"] | {"status": 200}}, search, OPEN, delete)
    assert ([step["post"] for step in journey["write"]], journey["list"]["post"]) == (["/notes"], "/notes/search")
    assert journey["delete"][0]["json"] == {"query": "mutation { deleteNote(id: {id}) }"}


def test_every_request_is_used_or_listed_whatever_their_order(journey_from, capsys):
    entries = [
        entry("POST", "/cart", 201, sends={"sku": 7}),
        entry("POST", "/feedback", 201, sends={"stars": 5}),
        entry("GET", "/missing", 404),
        entry("GET", "/manifest", body="no base64!"),
        SAVE,
        OPEN,
    ]
    entries[3]["response"]["content"]["encoding"] = "base64"
    dated = [one | {"startedDateTime": f"2030-01-01T10:00:0{second}Z"} for second, one in enumerate(entries)]
    journey = journey_from(*reversed(dated), {"request": {}})
    assert [step["post"] for step in journey["write"]] == ["/cart", "/notes"]
    left_out = [line for line in capsys.readouterr().out.splitlines() if line.startswith("left out")]
    assert [line.partition("): ")[2][:14] for line in left_out] == [
        "GET /missing",
        "GET /manifest",
        "log.entries[6]",
        "POST /feedback",
    ]


def test_an_upload_is_read_back_as_a_file_and_a_bookmark_is_made_unique(journey_from):
    parts = [("url", "https://example.com/", None), ("title", "zebra4711", None), ("photo", "", "me.JPG")]
    upload = entry("POST", "/photos", 201, body={"id": 57, "file": "/media/me_1a2b.jpg"})
    params = [{"name": name, "value": value, "fileName": file} for name, value, file in parts]
    upload["request"]["postData"] = {"mimeType": "multipart/form-data; boundary=B", "params": params}
    pictures = [entry("GET", path, answers={"Content-Type": "image/png"}) for path in ("/logo", "/media/me_1a2b.jpg")]
    journey = journey_from(upload, *pictures)
    (write,) = journey["write"]
    assert write["multipart"] == {"url": "https://example.com/?n={number}", "title": "{value}"}
    assert (write["files"], write["capture"]) == ({"photo": {"name": "{value}.png"}}, {"file": {"json": "file"}})
    assert journey["read"] == {"get": "{file}"}


@pytest.mark.parametrize(
    "second_step",
    [
        entry("POST", "/two-factor-challenge", 302, sends="code=492817"),
        entry("POST", "/mfa/verify/492817"),
        entry("POST", "/login", sends={"password": "hunter2"}, headers={"X-Otp": "492817"}),
    ],
)
def test_a_one_time_code_belongs_to_the_login_and_is_not_kept(journey_from, capsys, second_step):
    mistyped = entry("POST", "/mfa/verify/135790", 401)
    journey = journey_from(entry("POST", "/login", sends={"password": "hunter2"}), mistyped, second_step, SAVE, OPEN)
    said = capsys.readouterr().out
    assert ("${APP_CODE}" in str(journey["login"]), "cannot be sent again" in said) == (True, True)
    assert not re.search("492817|135790", f"{journey} {said}")


def test_a_password_that_each_call_repeats_is_not_kept(journey_from):
    def call(method, *arguments):
        return {"jsonrpc": "2.0", "method": "call", "params": {"method": method, "args": arguments}}

    save = entry("POST", "/rpc", sends=call("create", "hunter22", "ada:hunter22", "zebra4711"), body={"id": 57})
    login = entry("POST", "/rpc", sends=call("login", "ada", "hunter22"))
    assert "hunter2" not in str(journey_from(login, save, OPEN))


def test_a_login_goes_where_its_form_says_if_that_has_a_token(journey_from):
    action = "/authenticate?session_code=a1b2c3d4e5&tab_id=x"
    form = entry("GET", "/auth", body=f'<form action="{action}"><input type=password name=password></form>')
    page, login = journey_from(form, entry("POST", action, 302, sends="password=hunter2"), SAVE, OPEN)["login"]
    assert page["capture"] == {"action": {"html": 'form[action*="authenticate"]'}}
    assert (login["post"], "query" in login) == ("{action}", False)


def test_an_item_with_its_parents_id_or_an_id_in_its_slug(journey_from, tmp_path):
    save = entry("POST", "/projects/1/tasks", 201, sends={"note": "zebra4711"}, body={"id": 1})
    read = entry("GET", "/projects/1/tasks/1", body={"note": "zebra4711"})
    assert journey_from(save, read)["read"] == {"get": "/projects/1/tasks/{id}"}
    (tmp_path / "shop.journey.yaml").unlink()
    save = entry("POST", "/posts", 302, sends="title=zebra4711", answers={"Location": "/posts/41-zebra4711"})
    read = entry("GET", "/posts/41-zebra4711", body="zebra4711")
    journey = journey_from(save, read, entry("POST", "/posts/41-zebra4711", 302, sends="_method=delete"))
    assert (journey["read"], journey["delete"][0]["post"]) == ({"get": "/posts/{id}"}, "/posts/{id}")


@pytest.mark.parametrize(
    ("path", "sends", "is_read"),
    [
        ("/notes/57/add-to-list", {"id": 57}, False),
        ("/q", {"operationName": "MoveToList", "variables": {"id": 57}}, False),
        ("/q", {"operationName": "GetNote", "variables": {"id": 57}}, True),
        ("/q", {"query": "fragment F on Note { text } query { note(id: 57) { ...F } }"}, True),
        ("/q", {"query": "query A { note(id: 57) } mutation B { pin(id: 57) }", "operationName": "B"}, False),
    ],
)
def test_a_post_is_the_read_only_if_it_says_that_it_changes_nothing(make, path, sends, is_read):
    assert make([SAVE, entry("POST", path, sends=sends, body={"note": "zebra4711"})]) == (0 if is_read else 2)


def test_a_change_of_an_existing_item_gives_an_update(make, tmp_path):
    changed = {"bio": "zebra4711"}
    assert make([entry("PUT", "/me", sends=changed), entry("GET", "/me", body=changed)]) == 0
    journey = yaml.safe_load((tmp_path / "shop.journey.yaml").read_text())
    assert (journey["updates"], journey["read"]) == (True, {"get": "/me"})


@pytest.mark.parametrize("had_it_before", [False, True])
def test_only_a_cookie_from_before_the_recording_must_come_from_the_environment(make, tmp_path, had_it_before):
    cookie, order = {"Cookie": "visit=abcdef123456"}, {"id": 1, "note": "zebra4711"}
    entries = [
        entry("GET", "/", headers=cookie if had_it_before else {}, answers={"Set-Cookie": "visit=abcdef123456"}),
        entry("POST", "/orders", 201, sends={"note": "zebra4711"}, body=order, headers=cookie),
        entry("GET", "/orders/1", body=order, headers=cookie),
    ]
    assert make(entries) == 0
    journey = yaml.safe_load((tmp_path / "shop.journey.yaml").read_text())
    assert ("headers" in journey, "login" in journey) == (had_it_before, not had_it_before)


def test_an_attachment_is_read_by_its_link_on_the_page_of_its_item(make, tmp_path):
    write = entry("POST", "/app/issue", 302, answers={"Location": "/app/issue1"})
    fields = [{"name": "title", "value": "zebra4711"}, {"name": "file", "fileName": "notes.txt", "value": "text"}]
    write["request"]["postData"] = {"mimeType": "multipart/form-data; boundary=B", "params": fields}
    download = entry("GET", "/app/file7/notes.txt", body="text")
    download["response"]["content"]["mimeType"] = "text/plain"
    page = entry("GET", "/app/issue1", body="<h1>zebra4711</h1><a href=file7/notes.txt>notes.txt</a>")
    assert make([write, page, download]) == 0
    journey = yaml.safe_load((tmp_path / "shop.journey.yaml").read_text())
    assert journey["read"] == {"get": "/app/{file}/{value}.txt"}
    assert journey["write"][-1]["capture"]["file"]["containing"] == "{value}.txt"


def test_a_project_is_made_in_the_setup_and_a_list_keeps_its_own_number(make, tmp_path):
    entries = [
        entry("POST", "/login", 303, sends="password=hunter2", answers={"Location": "/"}),
        entry("GET", "/projects/new", body=f"<form><input type=hidden name=csrf value={CSRF}></form>"),
        entry("POST", "/projects/new", 303, sends=f"name=demo&csrf={CSRF}", answers={"Location": "/demo"}),
        entry("POST", "/demo/new", 303, sends="title=zebra4711", answers={"Location": "/demo/ticket/1"}),
        entry("GET", "/demo/ticket/1", body="<h1>zebra4711</h1>"),
        entry("GET", "/demo/report/1", body="<ul id=tickets><li><a>zebra4711</a></ul>"),
    ]
    assert make(entries) == 0
    journey = yaml.safe_load((tmp_path / "shop.journey.yaml").read_text())
    page, creation = journey["setup"]
    assert (page["get"], creation["form"]["csrf"], creation["signed-in"]) == ("/projects/new", "{csrf}", True)
    assert (journey["read"]["get"], journey["list"]["get"]) == ("/demo/ticket/{id}", "/demo/report/1")


@pytest.mark.parametrize(
    ("path", "sends", "template"),
    [
        ("/login/ada/hunter2", None, "/login/${APP_USER}/${APP_PASSWORD}"),
        ("/api/v1/sign-in/ada/open%20sesame/", {"locale": "en"}, "/api/v1/sign-in/${APP_USER}/${APP_PASSWORD}/"),
        ("/login/sesame", {"user": "ada"}, "/login/${APP_PASSWORD}"),
        ("/login/sesame", {"password": "sesame"}, "/login/${APP_PASSWORD}"),
        ("/enter/password/sesame", None, "/enter/password/${APP_PASSWORD}"),
        ("/login/user/ada/pwd/sesame", None, "/login/user/${APP_USER}/pwd/${APP_PASSWORD}"),
        ("/enter;password=sesame;x=1", None, "/enter;password=${APP_PASSWORD};x=1"),
        ("/login/v2/password", None, "/login/v2/password"),
        ("/admin/login/staff", {"password": "admin"}, "/admin/login/staff"),
    ],
)
def test_a_password_in_the_path_of_a_login_becomes_a_variable(journey_from, path, sends, template):
    assert journey_from(entry("POST", path, sends=sends), SAVE, OPEN)["login"][0]["post"] == template


@pytest.mark.parametrize("method", ["GET", "POST"])
def test_a_password_in_a_path_is_neither_repeated_nor_printed(journey_from, capsys, method):
    journey = journey_from(
        entry(method, "/auth/ada/sesamy", 401),
        entry(method, "/auth/ada/sesame", body={"token": TOKEN}),
        entry("GET", "/ada/sesame/news"),
        entry("POST", "/ada/sesame/notes", 201, sends={"note": "zebra4711"}, body={"id": 57}, headers={"Token": TOKEN}),
        OPEN,
    )
    assert journey["write"][-1]["post"] == "/ada/${APP_PASSWORD}/notes"
    assert "sesam" not in f"{journey} {capsys.readouterr()}"


def test_a_path_that_a_form_has_given_is_not_typed(journey_from):
    form = entry("GET", "/", body="<form action=/login/staff><input name=word></form>")
    journey = journey_from(form, entry("POST", "/login/staff", sends="word=sesame"), SAVE, OPEN)
    assert journey["login"][0]["post"] == "/login/staff"


@pytest.mark.parametrize(
    ("recorded", "read"),
    [
        ("cut \ud83d", "cut \ufffd"),
        ("\ude00\ud83d😀", "\ufffd\ufffd😀"),
        ("\\ud83d", "\\ud83d"),
        ("\\\ud83d", "\\\ufffd"),
    ],
    ids=["half", "halves beside a pair", "no escape", "after a backslash"],
)
def test_half_of_a_surrogate_pair_is_read_as_a_replacement_character(journey_from, recorded, read):
    save = entry("POST", "/notes", 201, sends={"note": "zebra4711", "preview": recorded}, body={"id": 57})
    journey = journey_from(entry("GET", "/", body=recorded), save, OPEN)
    assert journey["write"][0]["json"]["preview"] == read
