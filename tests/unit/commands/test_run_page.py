"""The live page that ``blackstart run`` serves."""

import json
import socket
import threading
from urllib.error import HTTPError
from urllib.parse import urlsplit
from urllib.request import ProxyHandler, Request, build_opener

import pytest

from canaries.dashboard import server
from chaos.cli import run as blackstart
from chaos.commands.following.run_page import RunPage
from tests.helpers.blackstart import wait_until

SHORT = """
title: t
load: {rate: 40, floor: 0, keys: 20}
targets: {one: {select: node=storage-a1}}
method: [{action: pause, targets: one, for: 500ms}]
canaries: {enabled: false}
report: {before: 1s, after: 1s}
"""


def fetch(url, method="GET"):
    with build_opener(ProxyHandler({})).open(Request(url, method=method), timeout=30) as response:
        return response.read()


@pytest.fixture
def servers(monkeypatch):
    """The dashboard's servers that have been built."""
    built, server_of = [], server.server_of

    def recorded(sites):
        built.append(server_of(sites))
        return built[-1]

    monkeypatch.setattr(server, "server_of", recorded)
    return built


@pytest.mark.long
def test_a_server_runs_only_while_somebody_looks(tmp_path, monkeypatch, servers):
    monkeypatch.setattr("chaos.commands.following.run_page.IDLE_S", 0.5)
    with RunPage(0, "").served() as page:
        page.show(tmp_path)
        assert not servers
        state = page.url.replace("/?", "/state.json?")
        assert json.loads(fetch(state))["run"] == tmp_path.name
        wait_until(servers[0].lifespan.shutdown_event.is_set)
        assert json.loads(fetch(state))["run"] == tmp_path.name
        assert len(servers) == 2
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", urlsplit(page.url).port))


@pytest.mark.long
def test_it_needs_its_token_and_only_reads():
    with RunPage(0, "").served() as page:
        for url, method in ((page.url.partition("?")[0], "GET"), (page.url.replace("/?", "/abort?"), "POST")):
            with pytest.raises(HTTPError, match="403") as refused:
                fetch(url, method)
            refused.value.close()


def test_a_server_that_fails_does_not_crash_its_thread(monkeypatch, capsys):
    crashes = []
    monkeypatch.setattr(threading, "excepthook", crashes.append)
    monkeypatch.setattr(server, "server_of", lambda sites: 1 / 0)
    with RunPage(0, "").served() as page, socket.create_connection(("127.0.0.1", urlsplit(page.url).port)):
        wait_until(lambda: "the live page failed: ZeroDivisionError" in capsys.readouterr().err)
    assert not crashes


@pytest.mark.long
@pytest.mark.parametrize(("runtime", "has_page"), [("embedded", True), ("simulated", False)])
def test_a_run_on_the_real_clock_prints_the_url_first_and_keeps_stdout_clean(tmp_path, capsys, runtime, has_page):
    (tmp_path / "day.yaml").write_text(SHORT)
    blackstart(["run", str(tmp_path / "day.yaml"), f"--runtime={runtime}", f"--out={tmp_path}", "--json"])
    said = capsys.readouterr()
    assert said.err.startswith("live page: http://127.0.0.1:") == has_page
    assert json.loads(said.out)["logical_validation"]["result"] == "passed"


def test_a_port_is_refused_in_virtual_time(tmp_path, capsys):
    assert blackstart(["run", "az-power-off", "--runtime=simulated", f"--out={tmp_path}", "--port=8765"]) == 2
    assert "this run has none" in capsys.readouterr().err
