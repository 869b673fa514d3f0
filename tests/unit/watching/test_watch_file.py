"""The watch file: what it means, what is wrong with it, and canaries that follow one."""

from __future__ import annotations

import json
import urllib.request
from pathlib import Path

import jsonschema
import pytest
import yaml

from canaries.commands.request import wanted_by
from canaries.dashboard.banner import unwatched
from canaries.dashboard.source import Follower
from canaries.dynamodb.cost import monthly_usd
from canaries.history.requests import read_newest
from canaries.model.operations import ALL_OPERATIONS, STEPS
from chaos.cli import run
from reports.rundir import read_probes
from tests.helpers.blackstart import wait_until
from tests.helpers.embedded import serving
from tests.helpers.servers.odd_endpoint import error, odd_endpoint
from tests.helpers.servers.ports import reserved_port
from tests.helpers.servers.receiver import receiving
from tests.helpers.watching import alarms_below, watching

Capture = pytest.CaptureFixture[str]
URL = "'http://127.0.0.1:1'"


def test_the_example_fits_the_schema_and_has_the_defaults(tmp_path: Path, capsys: Capture) -> None:
    assert run(["schema", "watch", "--example"]) == 0
    (file := tmp_path / "w.yaml").write_text(capsys.readouterr().out)
    assert run(["schema", "watch"]) == 0
    jsonschema.validate(yaml.safe_load(file.read_text()), json.loads(capsys.readouterr().out))
    example = wanted_by(str(file), (), None, {})
    file.write_text("version: 1\nendpoints: [{name: local, url: 'http://127.0.0.1:8000'}]")
    assert wanted_by(str(file), (), None, {}) == example
    assert (example.spec.interval, example.spec.window) == (10, 300)
    assert round(monthly_usd(1.0, example.probing.operations), 2) == 12.32


def test_options_go_before_the_file_and_keep_their_defaults_without_one(tmp_path: Path) -> None:
    (file := tmp_path / "w.yaml").write_text("version: 1\ninterval: 2s\ntable: theirs\noperations: [query, put]")
    it = wanted_by(str(file), (), "mine", {"window": "1m"})
    assert (it.spec.interval, it.spec.window, it.table, it.probing.operations) == (2, 60, "mine", ("put", "query"))
    it = wanted_by(None, (), None, {})
    assert (it.spec.window, it.probing.operations, it.probing.excusing) == (10, STEPS, False)


@pytest.mark.parametrize(
    ("text", "wanted"),
    [
        (f"endpoints: [{{url: {URL}, zone: a}}]", "write 'az'"),
        (f"endpoints: [{{url: {URL}, az: a}}, {{url: {URL}, az: a}}]", "two are called 'a'"),
        ("endpoints: [{url: 'http://me:hush@127.0.0.1:1'}]", "must not contain credentials"),
        ("endpoints: []", "at least 1"),
        ("operations: [scan]", "'transaction'"),
        ("table: 'a\"b'", "not a valid table name"),
        ("interval: 2d", "interval"),
        ("sources: [{name: s}]", "one of 'access-log', 'prometheus'"),
        ("sources: [{name: canaries, histories: runs}]", "two are called 'canaries'"),
        (f"sources: [{{name: s, prometheus: {URL}, query: up}}]", "$window"),
        ("sources: [{name: s, prometheus: 'http://me:hush@127.0.0.1:1'}]", "authorization-file"),
        ("rules: []", "this is a rules file"),
    ],
)
def test_mistakes_are_told_with_their_line(text: str, wanted: str, tmp_path: Path, capsys: Capture) -> None:
    (tmp_path / "w.yaml").write_text(f"version: 1\n{text}")
    assert run(["canaries", "--watch", str(tmp_path / "w.yaml"), "--cluster", "none"]) == 2
    said = " ".join(capsys.readouterr().err.split())
    assert wanted in said
    assert "line 2" in said
    assert "hush" not in said


@pytest.mark.parametrize(
    ("options", "wanted"),
    [
        ("--by az --cluster none", "are for --show"),
        ("--show latest", "have stored no requests"),
        ("--show latest --by zone", "service, table, az"),
        ("--show latest --last soon", "--last"),
    ],
)
def test_wrong_use_of_show(options: str, wanted: str, tmp_path: Path, capsys: Capture) -> None:
    assert run(["canaries", *options.split(), "--out", str(tmp_path)]) == 2
    assert wanted in capsys.readouterr().err


@pytest.mark.long
def test_every_operation_is_tried_timed_and_broken_down(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    objectives = [{"name": "mine", "target": "99%"}]
    rules = {"version": 1, "objectives": objectives, "rules": [{"alert": "low", "availability": {"threshold": 0.5}}]}
    (tmp_path / "rules.json").write_text(json.dumps(rules))
    with serving(tmp_path) as cluster:
        a, b, c = (cluster.endpoints[az] for az in "abc")
        endpoints = [{"url": a, "az": "a"}, {"url": b, "az": "a", "name": "a2"}, {"url": c, "az": "c", "table": "own"}]
        file = {"endpoints": endpoints, "fresh-every": 2, "sources": [{"name": "clients", "histories": "none"}]}
        port, keys = reserved_port(), (cluster.access_key, cluster.secret_key)
        with watching(tmp_path, file, "--metrics", str(port), "--rules", "rules.json", keys=keys) as process:
            (store,) = wait_until(lambda: [*tmp_path.glob("runs/*/canaries/sources.sqlite")])
            wait_until(lambda: any(len(reading.counts) == 3 * 7 for reading in read_newest(store)))

            def scraped(line: str) -> bool:
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=30) as answer:
                    return line in answer.read().decode()

            wait_until(lambda: scraped('blackstart_source_up{source="clients"} 0'))
            wait_until(lambda: scraped('probe_phase_seconds_count{az="a2",connection="fresh",phase="connect"}'))
            process.terminate()
            said = json.loads(process.communicate(timeout=60)[0])
    probes, _ = read_probes(store.parent)
    assert {probe.op for probe in probes if probe.outcome == "ok"} == set(ALL_OPERATIONS)
    assert not [probe for probe in probes if probe.outcome == "wrong"]
    fresh = ["connect" in probe.phases_ms for probe in probes if probe.op == "put" and probe.outcome == "ok"]
    assert sum(fresh) > len(fresh) / 3
    assert set(said["phases_ms"]["a"]["kept"]) == {"first_byte", "answer"}
    assert [budget["objective"] for budget in said["budgets"]] == ["mine", "source-clients"]
    show = ["canaries", "--show", "latest", "--out", str(tmp_path / "runs"), "--by", "az,table"]
    assert run([*show, "--json"]) == 0
    rows = json.loads(capsys.readouterr().out)["rows"]
    assert [(row["az"], row["table"]) for row in rows] == [("a", "blackstart-canaries"), ("c", "own")]
    assert run(show) == 0
    # On a slow machine an alarm may fire, and its incident is listed last.
    assert ["c", "own", "canaries"] in [line.split()[:3] for line in capsys.readouterr().out.splitlines()]


@pytest.mark.slow
def test_throttles_have_their_own_alarm_which_outlives_a_crash(tmp_path: Path) -> None:
    def changes(name: str) -> list[str]:
        return [state for alarm, state in alarms_below(tmp_path) if alarm == name]

    with odd_endpoint() as endpoint:
        file = {"endpoints": [{"url": endpoint.url, "name": "x"}], "operations": ["query"], "timeout": "500ms"}
        endpoint.answers["Query"] = lambda body: error("ThrottlingException")
        with watching(tmp_path, file):
            wait_until(lambda: changes("canaries-refused-x"))
        endpoint.answers["Query"] = lambda body: error("InternalServerError", 500)
        with watching(tmp_path, file) as process:
            wait_until(lambda: changes("cfa-endpoint-x") and "cleared" in changes("canaries-refused-x"))
            process.terminate()
            assert process.wait(60) == 0
        assert endpoint.tables == {}
    assert changes("canaries-refused-x") == ["fired", "cleared"]
    (directory,) = tmp_path.glob("runs/*/canaries")
    assert {(it.status, it.good) for it in read_probes(directory)[0] if it.status} == {(400, True), (500, False)}


@pytest.mark.slow
def test_alarms_of_a_removed_endpoint_end_at_the_receivers(tmp_path: Path, capfd: Capture) -> None:
    with odd_endpoint() as endpoint, receiving() as hook:
        endpoint.answers["Query"] = lambda body: error("InternalServerError", 500)
        (tmp_path / "n.json").write_text(json.dumps({"version": 1, "receivers": [{"name": "h", "webhook": hook.url}]}))
        x, y = ({"endpoints": [{"url": endpoint.url, "name": name}], "operations": ["query"]} for name in "xy")
        options = ("--out", "kept", "--notify", "n.json", "--metrics", "0")
        with watching(tmp_path, x, *options):
            (log,) = wait_until(
                lambda: [it for it in tmp_path.glob("kept/*/events.jsonl") if '"told"' in it.read_text()]
            )
        (follower := Follower(log.parent)).look()
        command = f"cd {tmp_path} && blackstart canaries --watch watch.json {' '.join(options)} --json"
        assert unwatched(follower.state, 60).more.endswith(command)
        with watching(tmp_path, y, *options):
            wait_until(lambda: ("cfa-endpoint-y", "fired") in hook.taken())
    # Delivery is at least once: the kill may come before the outbox has stored its success.
    *firings, cleared = (it.body for it in hook.heard if it.body["alarm"] == "cfa-endpoint-x")
    assert {(fired["id"], fired["state"]) for fired in firings} == {(cleared["id"], "fired")}
    assert cleared["state"] == "cleared"
    assert "its endpoint or its rule has gone" in cleared["summary"]
    said = capfd.readouterr().err
    assert len(list(tmp_path.glob("kept/*-canaries-*"))) == 1
    assert "heartbeat: 1m" in said
