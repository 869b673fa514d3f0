"""`blackstart canaries` at two databases side by side, one of which goes away: moto's server, and a cluster of ours."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import pytest

from canaries.dashboard import view
from canaries.dashboard.source import Follower
from loadgen.dynamodb.table import Admin, TableFailed
from reports.rundir import read_events
from tests.helpers.blackstart import wait_until
from tests.helpers.embedded import serving
from tests.helpers.places import ROOT
from tests.helpers.servers.load import deaf
from tests.helpers.servers.ports import reserved_port
from tests.helpers.servers.receiver import Receiver, receiving

pytestmark = [pytest.mark.slow, pytest.mark.skipif(find_spec("moto") is None, reason="needs moto (extra: dev)")]
TABLE = "blackstart-canaries"


@contextmanager
def moto(port: int, admin: Admin) -> Iterator[None]:
    environment = os.environ | {"MOTO_ALLOW_NONEXISTENT_REGION": "true"}  # that of our clusters
    command = [sys.executable, "-m", "moto.server", "-p", str(port)]
    process = subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def answers() -> bool:
        try:
            return admin.call("ListTables", {})[0] == 200
        except TableFailed:
            return False

    try:
        wait_until(answers)
        yield
    finally:
        process.kill()
        process.wait()


@pytest.fixture
def hook(tmp_path: Path) -> Iterator[Receiver]:
    """A webhook, named in ``notify.json``."""
    with receiving() as receiver:
        told = {"version": 1, "receivers": [{"name": "hook", "webhook": receiver.url}]}
        (tmp_path / "notify.json").write_text(json.dumps(told))
        yield receiver


def test_an_endpoint_that_goes_away_is_told_from_one_that_stays(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, hook: Receiver
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
    monkeypatch.delenv("AWS_SESSION_TOKEN", raising=False)
    with serving(tmp_path) as cluster:
        keys = {
            "AWS_ACCESS_KEY_ID": cluster.access_key, "AWS_SECRET_ACCESS_KEY": cluster.secret_key,
            "AWS_REGION": cluster.region,
        }  # fmt: skip
        port = reserved_port()
        ours, theirs = cluster.endpoints["a"], f"http://127.0.0.1:{port}"
        at_ours, at_theirs = (
            Admin([url], cluster.access_key, cluster.secret_key, cluster.region) for url in (ours, theirs)
        )
        command = [
            sys.executable, "-m", "blackstart", "canaries",
            "--endpoint", f"ours={ours}", "--endpoint", f"moto={theirs}",
            "--interval", "200ms", "--window", "1s", "--timeout", "500ms", "--out", "runs", "--json",
            "--notify", "notify.json",
        ]  # fmt: skip
        environment = os.environ | keys | {"PYTHONPATH": str(ROOT)}

        def alarms() -> list[tuple[str, str]]:
            (path,) = (tmp_path / "runs").glob("*-canaries-endpoints-*")
            return [(e["name"], e["state"]) for e in read_events(path / "events.jsonl")[0] if e["event"] == "alarm"]

        with moto(port, at_theirs):
            watching = subprocess.Popen(command, cwd=tmp_path, env=environment, stdout=subprocess.PIPE, text=True)
            try:
                wait_until(lambda: [*(tmp_path / "runs").glob("*/canaries/here.jsonl")])
                wait_until(lambda: b'"moto"' in next((tmp_path / "runs").glob("*/canaries/here.jsonl")).read_bytes())
                time.sleep(2.0)
                assert alarms() == []
            except BaseException:
                watching.kill()
                raise
        try:
            with deaf(port):
                wait_until(lambda: ("cfa-endpoint-moto", "fired") in alarms())
            (path,) = (tmp_path / "runs").glob("*-canaries-endpoints-*")
            page = page_of(path)
            assert "Failing: moto." in page["banner"].sentence
            assert [(zone["az"], zone["alarm"]) for zone in page["zones"]] == [("moto", True), ("ours", False)]
            with moto(port, at_theirs):
                # It has forgotten everything, and gets the table again.
                wait_until(lambda: ("cfa-endpoint-moto", "cleared") in alarms())
                watching.send_signal(signal.SIGINT)
                said = json.loads(watching.communicate(timeout=60)[0])
                assert watching.returncode == 0
                assert TABLE not in at_theirs.call("ListTables", {})[1]["TableNames"]
        finally:
            watching.kill()
            watching.wait()
        assert TABLE not in at_ours.call("ListTables", {})[1]["TableNames"]
    assert {alarm["name"] for alarm in said["alarms"]} == {"cfa-endpoint-moto", "cfa-availability"}
    assert "--endpoint moto=" in page_of(path)["banner"].more
    assert hook.taken() == [(alarm["name"], alarm["state"]) for alarm in said["alarms"]]


def page_of(path: Path) -> dict[str, Any]:
    follower = Follower(path)
    follower.look()
    return view.page(
        follower.state, view.FileSigns(follower.now_s(), follower.age_s, follower.alive, follower.unreadable)
    )
