"""``blackstart serve``: what it prints once clients can come."""

from __future__ import annotations

import re
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from chaos.cli import load_command, run
from cluster.commands import serving
from cluster.topology import DIRECTORY, LEAN, load


@pytest.fixture(autouse=True)
def _ends_at_once(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Whoever started it has gone already; the signals are the test runner's again afterwards."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.delenv("BLACKSTART_TOKEN", raising=False)
    before = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGINT)}
    with Path("/dev/null").open() as nobody:
        monkeypatch.setattr("sys.stdin", nobody)
        yield
    for number, handler in before.items():
        signal.signal(number, handler)


def test_who_asks_for_a_control_port_learns_which_it_is(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["serve", "--port", "0", "--control-port", "0", "--with-parent"]) == 0
    said = capsys.readouterr().out
    line = r'^faults: curl -H "Authorization: Bearer [\w-]{32}" http://127\.0\.0\.1:[1-9]\d+/faults$'
    assert re.search(line, said, re.M)


def test_it_starts_without_what_only_faults_verdicts_and_other_runtimes_need() -> None:
    command = [sys.executable, "-X", "importtime", "-m", "blackstart", "serve", "--port", "0", "--with-parent"]
    done = subprocess.run([*command, "--accept-any-credentials"], input="", capture_output=True, text=True, check=True)
    imported = {line.rpartition("|")[2].strip() for line in done.stderr.splitlines()}
    assert "cluster.node.router.node" in imported
    libraries = {"cryptography", "docker", "html", "http.client", "jinja2", "obstore", "rich", "uvloop"}
    libraries |= {"pydantic", "typer", "yaml"}
    ours = {"canaries", "chaos.faults", "chaos.playbook", "chaos.machines.agent.hostops", "loadgen", "reports"}
    assert not imported & (libraries | ours)


EVERY_OPTION = (
    "--seed template.yaml --seed orders=orders.csv "
    "--port 1 --topology t --data d --accept-any-credentials --listen l --region-port 2 --control-port 3 "
    "--with-parent --json"
)


@pytest.mark.parametrize("line", ["", EVERY_OPTION, "--port 65533 --port 7", "--topology --json"])
def test_a_plain_command_line_means_the_same_without_typer(line: str, monkeypatch: pytest.MonkeyPatch) -> None:
    served = []
    monkeypatch.setattr(serving, "serve", served.append)
    assert run(["serve", *line.split()]) == 0
    assert served == [serving.plainly(line.split())]
    assert all(flag in EVERY_OPTION.split() for option in load_command("serve").params for flag in option.opts)


@pytest.mark.parametrize("line", ["--help", "-h", "--port", "--port x", "--port 65534", "--port=1", "--data null", "x"])
def test_any_other_is_left_to_typer(line: str) -> None:
    assert serving.plainly(line.split()) is None


def test_the_topology_that_needs_no_file_is_the_shipped_one() -> None:
    assert load("lean") == LEAN


@pytest.mark.parametrize("option", ["--port", "--region-port", "--control-port"])
def test_a_port_that_somebody_has_is_told(option: str, capsys: pytest.CaptureFixture[str]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        assert run(["serve", "--port", "0", "--with-parent", option, f"{port}"]) == 2
    said = " ".join(capsys.readouterr().err.split())
    assert f"port {port} of 127.0.0.1 cannot be used: Address already in use" in said
    assert f"{option} 0 for any" in said


@pytest.mark.parametrize(
    ("region", "control", "whose"),
    [(28460, 0, "zone a"), (0, 28462, "zone c"), (28470, 28470, "the region")],
)
def test_a_port_for_two_is_told(region: int, control: int, whose: str, capsys: pytest.CaptureFixture[str]) -> None:
    ports = ["--port", "28460", "--region-port", f"{region}", "--control-port", f"{control}"]
    assert run(["serve", *ports, "--with-parent"]) == 2
    assert f"port {max(region, control)} is the endpoint of {whose}" in " ".join(capsys.readouterr().err.split())


def test_a_token_that_was_given_is_not_repeated(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("BLACKSTART_TOKEN", "hunter2")
    assert run(["serve", "--port", "0", "--control-port", "0", "--with-parent"]) == 0
    said = capsys.readouterr().out
    assert "Bearer $BLACKSTART_TOKEN" in said
    assert "hunter2" not in said


@pytest.mark.parametrize(
    "command", [["serve", "--port", "0", "--with-parent"], ["cluster", "up", "--runtime", "embedded"]]
)
def test_an_archive_that_would_stay_empty_is_refused(
    command: list[str], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    mine = tmp_path / "mine.yaml"
    mine.write_text((DIRECTORY / "lean.yaml").read_text() + f"archive: {{url: 'file://{tmp_path}/archive'}}\n")
    assert run([*command, "--topology", str(mine)]) == 2
    said = capsys.readouterr().err
    assert f"an embedded cluster cannot write to the archive file://{tmp_path}/archive" in said
    assert "Omit archive.url" in said
    assert not (tmp_path / "blackstart" / "clusters").exists() or not any((tmp_path / "blackstart/clusters").iterdir())


@pytest.mark.long
def test_a_data_directory_remembers_its_topology(tmp_path: Path) -> None:
    again = ["serve", "--port", "0", "--with-parent", "--data", str(tmp_path / "data")]
    assert run([*again, "--topology", "small"]) == 0
    assert run(again) == 0


def test_its_help_shows_every_flag_whole(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    assert run(["serve", "--help"]) == 0
    assert "--accept-any-credentials " in capsys.readouterr().out


def test_data_in_a_file_is_told_to_need_a_directory(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "file").touch()
    assert run(["serve", "--data", str(tmp_path / "file")]) == 2
    assert "is a file\nGive a directory" in capsys.readouterr().err
