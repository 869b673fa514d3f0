"""A repair that wipes an application's data also wipes the account with which the writes would be read."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace

import pytest

from blackstart.machine import MachineNode
from chaos import cli
from chaos.machines.record import TargetRecord
from chaos.systems import access, locks
from tests.helpers.platform.machines import PaperMachine

JOURNEY = """
setup: {post: /accounts, json: {}, capture: {account: {json: account}}}
write: {post: "/{account}/notes", json: {text: "{value}"}}
read: {get: "/{account}/notes/{value}"}
"""
PLAYBOOK = """
title: t
load: {rate: 10}
targets: {a: {select: node=a}}
method: [{action: restart, targets: a, until: mitigated, for: 20s}]
drill: {well-for: 5s}
report: {before: 2s, after: 1s}
"""
FAILURES_UNTIL_REPAIR = 30
"""Enough for two seconds: the load's statistics of the second in which the fault begins may not count."""


class Notes(ThreadingHTTPServer):
    """Its players repair it after some failed requests."""

    def __init__(self, machine, wipes):
        super().__init__(("127.0.0.1", 0), Handler)
        self.machine, self.wipes = machine, wipes
        self.accounts, self.made, self.failures = {}, 0, 0

    def answer(self, path, body):
        if self.machine.down:
            self.failures += 1
            if self.failures == FAILURES_UNTIL_REPAIR:
                self.accounts = {} if self.wipes else self.accounts
                self.machine.start(["a"])
            return 503, {}
        if path == "/accounts":
            self.made += 1
            self.accounts[f"account{self.made}"] = set()
            return 200, {"account": f"account{self.made}"}
        _, account, _, *value = path.split("/")
        if account not in self.accounts:
            return 401, {}
        if body is not None:
            self.accounts[account].add(body["text"])
            return 200, {}
        return (200, value) if value[0] in self.accounts[account] else (404, {})


class Handler(BaseHTTPRequestHandler):
    def do_GET(self, body=None):
        status, answer = self.server.answer(self.path, body)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())

    def do_POST(self):
        self.do_GET(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

    def log_message(self, *_):
        pass


@pytest.mark.slow
@pytest.mark.parametrize("wipes", [True, False])
def test_the_writes_are_lost_although_their_account_is_gone_too(tmp_path, monkeypatch, capsys, wipes):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    record = TargetRecord(id="bs123456", source="", members=(MachineNode(name="a", role="db", az="a"),))
    machine = PaperMachine(record.directory, "a")
    monkeypatch.setattr(access, "discover", lambda *_: record)
    for module in (access, locks):
        monkeypatch.setattr(module, "connect", lambda _: machine)
    monkeypatch.setattr(access.reaper, "start", lambda *_: SimpleNamespace(terminate=lambda: 0, wait=lambda _: 0))
    with Notes(machine, wipes) as notes:
        threading.Thread(target=notes.serve_forever, daemon=True).start()
        load = f"{{journey: [notes.yaml], host: 'http://127.0.0.1:{notes.server_port}', settle: 0s}}"
        for name, text in {"notes": JOURNEY, "drill": PLAYBOOK, "targets": f"compose: x\nload: {load}"}.items():
            Path(f"{name}.yaml").write_text(text)
        code = cli.run(["run", "drill.yaml", "--targets=targets.yaml", "--json"])
        notes.shutdown()
    verdict = json.loads(capsys.readouterr().out)
    lost = verdict["incident"]["lost_writes"]
    assert (code, lost > 10, notes.made) == ((1, True, 2) if wipes else (0, False, 1)), verdict["why"]
