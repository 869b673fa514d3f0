"""Who can abort a game day from the live page, which one, and what becomes of it."""

from __future__ import annotations

import http.client
import json
import threading
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from canaries.dashboard.source import ShownRun
from reports.rundir.playing import abort, abortable, is_abortable, played
from tests.helpers.platform import smallest_system
from tests.helpers.servers.dashboard import TOKEN, served

KEY = "the-abort-token"


def post(url: str, body: Any, headers: dict[str, str] | None = None, method: str = "POST") -> int:
    with closing(http.client.HTTPConnection(urlsplit(url).netloc, timeout=60)) as connection:
        sent = {"Authorization": f"Bearer {TOKEN}", "X-Abort-Token": KEY, **(headers or {})}
        connection.request(method, "/abort", json.dumps(body), sent)
        return connection.getresponse().status


@pytest.fixture(scope="module")
def shown(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[str, Path]]:
    path = tmp_path_factory.mktemp("run")
    with served(ShownRun(path.parent, path), KEY) as url:
        yield url, path


@pytest.mark.parametrize(
    ("body", "headers", "status"),
    [
        ({}, {"X-Abort-Token": ""}, 403),
        ({}, {"X-Abort-Token": TOKEN}, 403),
        ({}, {"Authorization": ""}, 403),
        ({}, {"Origin": "http://127.0.0.1:1"}, 403),
        ({}, {"Origin": "null"}, 403),
        ({}, {"Sec-Fetch-Site": "same-site"}, 403),
        ({}, {"Host": "other.example"}, 403),
        ({"run": "the-one-before"}, {}, 409),
        ({"who": " "}, {}, 400),
        ({"who": "\x1b[2J"}, {}, 400),
        ({"who": None}, {}, 400),
        ({"who": "x" * 5000}, {}, 413),
        ({}, {}, 202),
    ],
)
def test_only_a_proper_request_is_heard(shown: tuple[str, Path], body: Any, headers: Any, status: int) -> None:
    url, path = shown
    with abortable(path) as asked:
        assert post(url, {"run": path.name, "who": "ops"} | body, headers) == status
        assert asked() == ("ops aborted it on the live page" if status == 202 else "")


def test_neither_a_link_nor_a_preflight_gets_anywhere(shown: tuple[str, Path]) -> None:
    assert [post(shown[0], {}, method=method) for method in ("GET", "OPTIONS")] == [405, 405]


def test_a_dashboard_only_reads_unless_it_was_told_otherwise(tmp_path: Path) -> None:
    with served(ShownRun(tmp_path, tmp_path)) as url, abortable(tmp_path) as asked:
        for key in ("", TOKEN, KEY):
            assert post(url, {"run": tmp_path.name, "who": "ops"}, {"X-Abort-Token": key}) == 403
        assert asked() == ""


def test_a_run_that_does_not_listen_is_not_said_to_be_aborted(shown: tuple[str, Path]) -> None:
    url, path = shown
    with played(path):  # by an older release
        assert post(url, {"run": path.name, "who": "ops"}) == 409
    (path / "abort").touch()  # left by a controller that was killed
    assert post(url, {"run": path.name, "who": "ops"}) == 409


@pytest.mark.long
def test_faults_are_healed_although_a_question_is_unanswered(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    asking = "  - {name: ask, action: human, at: 3s, prompt: Go on}\nreport:"
    monkeypatch.setattr(smallest_system, "PLAYBOOK", smallest_system.PLAYBOOK.replace("report:", asking))
    game, system, _ = smallest_system.game_day(tmp_path)
    over = threading.Event()

    def away(prompt: str, timeout_s: float) -> None:
        assert system.store.off == ["first", "second"]
        abort(game.run.path, "ops had enough")
        assert over.wait(60)

    game.options = replace(game.options, ask=away)
    verdict = game.play()
    over.set()
    assert "was interrupted: ops had enough" in " ".join(verdict.why)
    assert "AssertionError" not in game.run.events.read_text()
    assert system.store.off == []
    assert not is_abortable(game.run.path)
    assert not (game.run.path / "abort").exists()
