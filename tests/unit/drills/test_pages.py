"""What the pages of a drill show to whom, and what each token can do."""

import io
import json
import re
import shutil
import urllib.error
import urllib.request
from contextlib import closing
from urllib.parse import parse_qs, urlsplit

import pytest
from rich.console import Console

from blackstart._shared.documents.units import parse_duration
from canaries.dashboard.source import ShownRun
from chaos.cli import run as blackstart
from chaos.commands.drills.pages import DrillPages
from reports.rundir import RunDir
from reports.rundir.entries import read_entries
from tests.helpers.blackstart import wait_until
from tests.helpers.platform.drills import PLAYBOOK, outage, play
from tests.helpers.servers.dashboard import TOKEN, served

SECRETS = (
    *("secret title", "secret description", "secret fault", "secret hint", "secret-service", "secret-file", "987654"),
    *("power-off", "zone b lost"),
)
PUBLIC = "drill.example.org"


@pytest.fixture(autouse=True)
def quick_looks(monkeypatch):
    monkeypatch.setattr("canaries.dashboard.board.LOOK_S", 0.02)


@pytest.fixture(scope="module")
def played(tmp_path_factory):
    """A drill in the middle of its fault."""
    folder = tmp_path_factory.mktemp("played")
    (folder / "runbook.md").write_text("Look at <the> logs")
    drill = "drill: {runbook: runbook.md, hints: [secret hint, next], solution: [{compose: [start, secret-service]}], "
    _, run = play(folder, {"GET /cart": outage(0, 30)}, playbook=PLAYBOOK.replace("drill: {", drill))
    lines = run.events.read_text().splitlines(keepends=True)
    run.events.write_text("".join(line for line in lines if json.loads(line)["t"] < 30))
    run.verdict.unlink()
    return run


@pytest.fixture
def run(played, tmp_path):
    """A copy of it that a test may change."""
    return RunDir.open(shutil.copytree(played.path, tmp_path / "runs" / played.path.name))


class Page:
    def __init__(self, url, port):
        self.url = url.replace(f"https://{PUBLIC}", f"http://127.0.0.1:{port}")
        self._parts = urlsplit(self.url)
        self.tokens = {
            name: value for name, (value,) in parse_qs(f"{self._parts.query}&{self._parts.fragment}").items()
        }

    def request(self, path, body=None, token=None, **headers):
        address = f"http://{self._parts.netloc}{self._parts.path}{path}?token={token or self.tokens['token']}"
        data = None if body is None else json.dumps(body).encode()
        try:
            with urllib.request.urlopen(urllib.request.Request(address, data, headers), timeout=30) as response:
                return response.status, (response.readline() if path == "events" else response.read()).decode()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read().decode()

    def enter(self, mark, text="a text", **headers):
        headers = {"X-Entry-Token": self.tokens.get("entry", ""), **headers}
        return self.request("entries", {"who": "on call", "mark": mark, "text": text}, **headers)[0]

    def everything(self):
        return "".join(self.request(path)[1] for path in ("", "state.json", "events", "metrics"))


@pytest.fixture
def pages(run):
    made, output = DrillPages(0, f"https://{PUBLIC}"), io.StringIO()
    made.announce(Console(file=output, width=500), is_hidden=True)
    made.show(run.path)
    port = re.search(r"127.0.0.1:(\d+)", output.getvalue())[1]
    with made.served():
        yield [Page(url, port) for url in re.findall(r"https://\S+", output.getvalue())]


def secrets_in(text):
    return [secret for secret in SECRETS if secret in text]


def test_players_see_nothing_of_the_plan_until_it_is_revealed(pages):
    players, facilitator = pages
    assert secrets_in(facilitator.everything()) == list(SECRETS[:-1])
    assert (facilitator.enter("hint", "look at the <b>lights</b>"), players.enter("acknowledged", "")) == (201, 201)
    wait_until(lambda: "look at the &lt;b&gt;lights" in players.request("")[1])
    assert "You are on call" in players.everything()
    assert secrets_in(players.everything()) == []
    assert facilitator.enter("reveal", "") == 201
    wait_until(lambda: "secret fault" in players.everything())


def test_only_the_facilitator_sees_which_routes_are_awaited(pages):
    assert ["no recovery of GET /cart" in page.everything() for page in pages] == [False, True]


def test_only_the_facilitator_sees_what_remains_of_the_fault(run, pages):
    events = [{"event": "awaited", "harmed": [], "unknown": []}, {"event": "remains", "what": "a disk is full"}]
    with run.events.open("a") as file:
        file.writelines(json.dumps({"t": 30, **event}) + "\n" for event in events)
    players, facilitator = pages
    wait_until(lambda: "the load is healthy, but a disk is full" in facilitator.everything())
    assert "a disk is full" not in players.everything()


def test_the_usual_dashboard_keeps_the_secret_and_only_reads(run):
    with served(ShownRun(run.path.parent)) as url:
        page = Page(f"{url}?token={TOKEN}", 0)
        assert "You are on call" in page.everything()
        assert secrets_in(page.everything()) == []
        assert page.enter("note", **{"X-Entry-Token": TOKEN}) == 403


def test_the_plan_stays_secret_while_the_first_event_cannot_be_read(run):
    run.events.write_text('{"t": 0.0, "ev')
    with closing(ShownRun(None, run.path).look()) as follower:
        assert follower.state.plan.title == "Drill"


def test_the_token_for_entries_can_do_nothing_else(pages, run):
    players, facilitator = pages
    token = players.tokens["entry"]
    refused = [
        players.enter("hint"),
        players.enter("reveal"),
        players.enter("note", **{"X-Entry-Token": players.tokens["token"]}),
        players.request("abort", {"run": "drill", "who": "a"}, **{"X-Abort-Token": token})[0],
        players.request("state.json", token=token)[0],
        facilitator.request("state.json", token=players.tokens["token"])[0],
        facilitator.enter("reveal", **{"X-Entry-Token": token}),
    ]
    assert (set(refused), read_entries(run.path)) == ({403}, [])


@pytest.mark.parametrize(
    ("headers", "status"),
    [
        ({"Host": PUBLIC, "Origin": f"https://{PUBLIC}"}, 201),
        ({"Origin": f"https://{PUBLIC}"}, 201),
        ({"Host": "other.example.org"}, 403),
        ({"Origin": f"https://{PUBLIC}.other.example.org"}, 403),
    ],
)
def test_only_the_given_host_name_reaches_the_page(pages, headers, status):
    assert pages[0].enter("note", **headers) == status


def test_a_reverse_proxy_is_told_not_to_hold_events_back(pages):
    with urllib.request.urlopen(pages[0].url.replace("/?", "/events?"), timeout=30) as response:
        assert response.headers["X-Accel-Buffering"] == "no"


def test_a_note_from_a_terminal(pages, run, capsys):
    url = pages[0].url
    assert blackstart(["note", url, "disk\x1b[2J is\nfull ✓", "--mark=cause-found", "--name=second"]) == 0
    (entry,) = read_entries(run.path)
    assert (entry.who, entry.mark, entry.text) == ("second", "cause-found", "disk [2J is full ✓")
    for words, why in (
        ([url], "needs a text"),
        ([url, "x" * 2001], "limit"),
        ([url.partition("#")[0], "x"], "only reads"),
    ):
        assert blackstart(["note", *words]) == 2
        assert why in capsys.readouterr().err


def test_the_players_have_their_runbook_their_limit_and_the_time_that_is_left(pages):
    page = pages[0].request("")[1]
    for text in ("Look at &lt;the&gt; logs", "You have 2m to repair the fault", "Time left for the repair"):
        assert text in page


def test_the_facilitator_gives_the_hints_in_turn(pages, run):
    assert [pages[1].enter("hint", "") for _ in range(3)] == [201, 201, 400]
    assert [entry.text for entry in read_entries(run.path)] == ["secret hint", "next"]


@pytest.mark.parametrize(("text", "added"), [("", "5m"), ("2", None), ("90s", "1m30s"), ("soon", None), ("9h", None)])
def test_the_facilitator_adds_time(pages, run, text, added):
    assert (pages[0].enter("more-time", text), pages[1].enter("more-time", text)) == (403, 201 if added else 400)
    assert [parse_duration(entry.text) for entry in read_entries(run.path)] == (
        [parse_duration(added)] if added else []
    )


def test_a_mark_before_the_fault_is_told_at_once_that_it_does_not_count(pages, run, capsys):
    lines = run.events.read_text().splitlines(keepends=True)
    run.events.write_text("".join(line for line in lines if json.loads(line)["t"] < 12))
    assert blackstart(["note", pages[0].url, "--mark=acknowledged"]) == 0
    assert "does not count" in capsys.readouterr().err
    wait_until(lambda: "Too early" in pages[0].request("")[1])
