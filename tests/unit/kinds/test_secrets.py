"""A secret in every field that takes one reaches no page, message or file, though every server repeats it."""

import json
import os
import re
import subprocess
import sys

import pytest

from blackstart._shared.web.client import exchange
from canaries.masking import masked, secrets_of
from tests.helpers.blackstart import wait_until
from tests.helpers.places import ROOT
from tests.helpers.servers.pages import answering
from tests.helpers.servers.ports import reserved_port
from tests.helpers.servers.receiver import receiving
from tests.helpers.watching import QUICK, alarms_below

SECRET = "opensesameplease"
"""It has no digit, so nothing takes it for a token by its looks."""
JOURNEY = """
headers: {X-Key: "${KEY}"}
write: {put: "/notes/{value}", text: "{value}", query: {key: "${KEY}"}}
read: {get: "/notes/{value}"}
delete: {delete: "/notes/{value}"}
"""
CLIENT = """
import pathlib
from blackstart import Client
class Store(Client):
    values = {}
    def open(self, node): pass
    def read(self, key): return self.values.get(key)
    def write(self, key, value):
        if pathlib.Path("broken").exists():
            raise OSError(f"refused {self.settings} {self.password}")
        self.values[key] = value
"""


@pytest.mark.parametrize(
    ("value", "text", "shown"),
    [
        ("https://shop.test/k/sesame/health?key=other", "GET /k/sesame/health", "GET /${V}"),
        ("https://shop.test/k/sesame/health?key=other", "shop.test: no sesame, other", "shop.test: no ${V}, ${V}"),
        ("Bearer a b&sesame", "token sesame, or Bearer+a+b%26sesame", "token ${V}, or ${V}"),
        ("shop.test", "shop.test is down", "shop.test is down"),
        ("200", "HTTP 200", "HTTP 200"),
    ],
)
def test_a_variable_is_masked_whole_or_in_part_but_not_its_host(value, text, shown):
    assert masked(text, secrets_of({"V": value}, readable=["shop.test:443"])) == shown


def watch_file(url):
    login = {"post": "/in/${KEY}", "form": {"word": "${KEY}"}, "login": True}
    endpoints = {
        "whole": {"http": "${URL}"},
        "parts": {"http": url + "/${KEY}?a=${KEY}", "headers": {"X-Key": "${KEY}"}, "method": "POST", "body": "${KEY}"},
        "body": {"http": f"{url}/fine", "expect": {"body": "${KEY}"}},
        "header": {"http": f"{url}/fine", "expect": {"headers": {"X-Key": "${KEY}"}}},
        "contains": {"http": f"{url}/fine", "expect": {"contains": "${KEY}"}},
        "lacks": {"http": url + "/fine/${KEY}", "expect": {"not-contains": "${KEY}"}},
        "json": {"http": f"{url}/fine", "expect": {"json": {"key": "${KEY}"}}},
        "redirect": {"http": url + "/away/${KEY}"},
        "site": {"site": "${URL}", "headers": {"X-Key": "${KEY}"}, "steps": [login, {"get": "/${KEY}"}]},
        "dns": {"dns": "a.test", "server": "127.0.0.1:1", "type": "TXT", "expect": {"answers": "${KEY}"}},
        "job": {
            "job": "job",
            "secret": "${KEY}",
            "period": "1s",
            "grace": "1s",
            "listen": f"127.0.0.1:{reserved_port()}",
        },
        "journey": {"journey": "notes.yaml", "host": url + "/app/${KEY}"},
        "client": {
            "client": "store.py:Store",
            "host": "127.0.0.1",
            "settings": {"key": "${KEY}"},
            "password": "${KEY}",
        },
    }
    return QUICK | {
        "endpoints": [{"name": name, "title": name, "public": True, **fields} for name, fields in endpoints.items()],
        "sources": [{"name": "servers", "prometheus": "${URL_PATH}", "tenant": "${KEY}", "query": "${KEY}[$window]"}],
        "maintenance": [{"start": "2099-01-01 00:00", "duration": "1h", "reason": "${KEY}"}],
        "status-page": {"directory": "status"},
    }


@pytest.mark.slow
def test_no_page_message_or_file_has_a_secret(tmp_path):
    notes = {}

    def answer(request):
        echo = json.dumps({"path": request.path, "headers": dict(request.headers), "body": request.body})
        note = request.path.partition("?")[0]
        if "/fine" in request.path:
            return 200, echo
        if "/away" in request.path:
            return 302, echo, {"Location": f"http://127.0.0.2:1{request.path}"}
        if "/notes/" not in note or (tmp_path / "broken").exists():
            return 500, echo
        if request.command == "PUT":
            notes[note] = request.body
        if request.command == "DELETE":
            return 200, notes.pop(note, "")
        return (200, notes[note]) if note in notes else (404, echo)

    def blackstart(*arguments):
        with (tmp_path / "output.log").open("a") as log:
            command = [sys.executable, "-m", "blackstart", *arguments]
            return subprocess.Popen(command, cwd=tmp_path, env=environment, stdout=log, stderr=log)

    with answering(answer) as url, receiving() as receiver:
        variables = {"KEY": SECRET, "URL": f"{url}/v1/{SECRET}/x?key={SECRET}", "URL_PATH": f"{url}/{SECRET}"}
        environment = os.environ | variables | {"PYTHONPATH": str(ROOT)}
        receivers = [
            {"name": "hook", "webhook": receiver.url},
            {"name": "chat", "webhook": receiver.url, "format": "slack", "gather": 0},
            {"name": "refusing", "webhook": "${URL}", "headers": {"X-Key": "${KEY}"}},
            {"name": "alertmanager", "alertmanager": "${URL_PATH}"},
            {"name": "grafana", "grafana": "${URL_PATH}", "headers": {"Authorization": "Bearer ${KEY}"}},
            {"name": "apprise", "apprise": url.replace("http://", "json://me:${KEY}@") + "/${KEY}", "gather": 0},
            {"name": "command", "command": ["sh", "-c", "echo $0; exit 1", "${KEY}"]},
        ]
        file, port = watch_file(url), reserved_port()
        files = {"w.json": json.dumps(file), "n.json": json.dumps({"version": 1, "receivers": receivers})}
        for name, text in (files | {"notes.yaml": JOURNEY, "store.py": CLIENT}).items():
            (tmp_path / name).write_text(text)
        canaries = ["canaries", "--watch=w.json", "--notify=n.json", "--allow-writes"]
        monitor = blackstart(*canaries, "--json")
        wait_until(lambda: alarms_below(tmp_path), 60, (tmp_path / "output.log").read_text)
        dashboard = blackstart("dashboard", f"--port={port}")
        try:
            (tmp_path / "broken").touch()
            names = [endpoint["name"] for endpoint in file["endpoints"]]
            expected = {(f"cfa-endpoint-{name}", "fired") for name in names}
            wait_until(lambda: expected <= set(alarms_below(tmp_path)), 60, (tmp_path / "output.log").read_text)
            pages = pages_of(tmp_path / "output.log", names)
        finally:
            for process in (monitor, dashboard):
                process.terminate()
                process.wait(60)
        assert blackstart(*canaries, "--test").wait(60) == 1
    texts = {"pages": pages.encode(), "messages": str(receiver.heard).encode()}
    for path in tmp_path.rglob("*"):
        if path.is_file() and ".canary-writes" not in path.parts:
            texts[str(path)] = path.read_bytes()
    assert all(b"${KEY}" in texts[name] for name in ("pages", "messages"))
    leaks = {name: re.findall(rb".{0,80}sesame.{0,20}", text)[:3] for name, text in texts.items() if b"sesame" in text}
    assert leaks == {}


def pages_of(log, names):
    found = wait_until(
        lambda: re.search(r"(http://127\.0\.0\.1:\d+)/\?token=([\w-]+)", log.read_text()), 60, log.read_text
    )
    pages = ""
    for path in ("/", "/metrics", *(f"/endpoints/{name}" for name in names)):
        with exchange(found[1] + path, timeout_s=30, headers={"Authorization": f"Bearer {found[2]}"}) as response:
            assert response.status == 200, path
            pages += response.read().decode()
    return pages
