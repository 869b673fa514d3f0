"""Clusters side by side: which of them a command touches, and what it says of the others."""

from __future__ import annotations

import json
import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from chaos.cli import run
from chaos.engine.realtime import RealClock
from chaos.engine.steady import Monitor
from chaos.engine.stop import StopRequest
from chaos.engine.system import Parts
from chaos.machines import claims, state_dir
from chaos.machines.agent.processes import command_line, start_time
from chaos.playbook import parse
from cluster import runtime, topology
from cluster.runtime import state

SMALL = topology.load("small")
ENDED = "1/1"
"""A process that is no more: number 1 began in another tick."""

CHANGES = {
    "down": ["cluster", "down"],
    "inject": ["fault", "inject", "power-off", "--select", "az=b", "--for", "90"],
    "heal": ["fault", "heal"],
    "load": ["cluster", "load", "--seconds", "1"],
    "canaries": ["canaries", "--interval", "2"],
    "scrub": ["cluster", "scrub"],
}
"""Every command that changes a cluster."""


class Reached(Exception):
    """A command has come to the point where it touches a cluster."""

    exit_code = 77


class Machine:
    """Records of clusters, and which of them a command went for. Nothing runs behind them."""

    def __init__(self) -> None:
        self.touched: list[str] = []

    def reach(self, cluster_id: str) -> Any:
        self.touched.append(cluster_id)
        raise Reached(cluster_id)

    def add(self, **labels: str) -> str:
        return state.create("local", SMALL, labels={f"blackstart.{name}": text for name, text in labels.items()}).id

    def by_hand(self, **more: str) -> str:
        return self.add(**{"for": claims.BY_HAND, "process": ENDED} | more)

    def game_day(self, name: str, **more: str) -> str:
        return self.add(run=name, **more)


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Machine:
    """Only this test's own records are to be found: a missing guard reaches nobody's cluster."""
    made = Machine()
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    for name in ("AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_DYNAMODB"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr(runtime, "list_clusters", lambda: dict.fromkeys(state_dir.known_ids(), "local"))
    monkeypatch.setattr(runtime, "attach", made.reach)
    monkeypatch.setattr(runtime, "remove", made.reach)
    return made


def named(command: str, cluster: str) -> list[str]:
    return [*CHANGES[command], *([cluster] if command == "down" else ["--cluster", cluster])]


@pytest.mark.parametrize("command", CHANGES)
def test_without_an_id_a_command_works_on_the_cluster_started_by_hand(machine: Machine, command: str) -> None:
    machine.game_day("one")
    mine = machine.by_hand()
    machine.game_day("two")
    machine.by_hand(user="somebody-else")
    assert run(CHANGES[command]) == Reached.exit_code
    assert machine.touched == [mine]


@pytest.mark.parametrize("command", CHANGES)
def test_a_game_day_s_cluster_is_left_alone_unless_somebody_insists(
    machine: Machine, command: str, capsys: pytest.CaptureFixture[str]
) -> None:
    theirs = machine.game_day("az-power-off-42")
    assert run(CHANGES[command]) == 2
    assert "you started no cluster yourself" in capsys.readouterr().err
    assert run(named(command, theirs)) == 2
    said = capsys.readouterr().err
    assert f"cluster {theirs}: it belongs to game day az-power-off-42 (user {claims.current_user()}, since " in said
    assert machine.touched == []
    assert run([*named(command, theirs), "--force"]) == Reached.exit_code
    assert machine.touched == [theirs]


def test_status_shows_nobody_elses_cluster_unasked(machine: Machine, capsys: pytest.CaptureFixture[str]) -> None:
    theirs = machine.game_day("az-power-off-42")
    assert run(["cluster", "status"]) == 2
    assert f"{theirs}: game day az-power-off-42" in capsys.readouterr().err
    assert machine.touched == []
    assert run(["cluster", "status", theirs]) == Reached.exit_code


def test_another_user_s_cluster_needs_force_too(machine: Machine, capsys: pytest.CaptureFixture[str]) -> None:
    theirs = machine.by_hand(user="somebody-else")
    assert run(["cluster", "down"]) == 2
    assert run(["cluster", "down", theirs]) == 2
    assert "cluster up (user somebody-else, since" in capsys.readouterr().err
    assert machine.touched == []


@pytest.mark.parametrize("command", ["status", "activate", "drain az=b", "undrain az=b", "recover", "down"])
def test_a_cluster_can_be_named_the_same_way_everywhere(
    machine: Machine, command: str, capsys: pytest.CaptureFixture[str]
) -> None:
    one, other = machine.by_hand(), machine.by_hand()
    argv = ["cluster", *command.split()]
    assert run(argv) == 2
    assert "which cluster?" in capsys.readouterr().err
    assert run([*argv, "--cluster", other]) == Reached.exit_code
    assert run([*argv, one]) == Reached.exit_code
    assert machine.touched == [other, one]
    assert run([*argv, one, "--cluster", other]) == 2
    assert f"which cluster, {one} or {other}?" in capsys.readouterr().err


def test_a_cluster_that_another_user_works_with_is_left_alone(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    mine = machine.by_hand()
    with monkeypatch.context() as patch:
        patch.setattr(claims, "current_user", lambda: "somebody-else")
        use = claims.Use(state_dir.clusters() / mine, "load")
    with use:
        assert run(named("inject", mine)) == 2
    assert run(named("inject", mine)) == Reached.exit_code


def test_with_two_clusters_the_hint_says_how_to_name_one(machine: Machine, capsys: pytest.CaptureFixture[str]) -> None:
    machine.by_hand()
    machine.by_hand()
    assert run(["fault", "heal"]) == 2
    assert "Name the one you mean with --cluster ID." in capsys.readouterr().err


def test_what_a_game_day_left_behind_goes_when_it_is_named(machine: Machine) -> None:
    left = machine.game_day("killed", process=ENDED)
    assert run(["cluster", "down"]) == 2
    assert machine.touched == []
    assert run(["cluster", "down", left]) == Reached.exit_code
    assert machine.touched == [left]


def test_a_cluster_without_a_record_may_be_anybody_s(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runtime, "list_clusters", lambda: {"bs0000aa": "local"})
    assert run(["cluster", "down"]) == 2
    assert run(["cluster", "down", "bs0000aa"]) == 2
    assert machine.touched == []


@pytest.mark.parametrize(("answer", "code"), [(True, Reached.exit_code), (False, 2)])
def test_at_the_terminal_somebody_is_asked(
    machine: Machine, monkeypatch: pytest.MonkeyPatch, answer: bool, code: int
) -> None:
    theirs = machine.game_day("one")
    monkeypatch.setattr("cluster.commands.ownership.at_terminal", lambda: True)
    monkeypatch.setattr("typer.confirm", lambda text, err: answer)
    assert run(["cluster", "down", theirs]) == code
    assert machine.touched == [theirs] * answer


def test_down_without_an_id_spares_a_cluster_that_is_in_use(
    machine: Machine, capsys: pytest.CaptureFixture[str]
) -> None:
    mine = machine.by_hand()
    with claims.Use(state_dir.clusters() / mine, "load") as load:
        assert run(["cluster", "down"]) == 2
        assert f"cluster {mine}: load (user" in capsys.readouterr().err
        assert (machine.touched, load.told()) == ([], None)
        # Faults are made for clusters with load on them.
        assert run(CHANGES["inject"]) == Reached.exit_code
        # Named, it goes, and both sides are told.
        assert run(["cluster", "down", mine]) == Reached.exit_code
        assert "loses its cluster" in capsys.readouterr().err
        assert load.told() == f"cluster {mine} was taken down by user {claims.current_user()}"
    assert run(["cluster", "down"]) == Reached.exit_code


def test_a_game_day_that_loses_its_cluster_knows_to_whom(tmp_path: Path) -> None:
    nobody: Any = SimpleNamespace(watch=None, recent=lambda seconds: [], died=lambda: None)
    playbook, stop = parse("title: x\nmethod: [{action: human, prompt: look}]\n", "x"), StopRequest()
    with claims.Use(tmp_path, claims.GAME_DAY) as use:
        monitor = Monitor(playbook, Parts(nobody, nobody, gone=use.told), RealClock(stop), lambda *_, **__: None, stop)
        monitor.look()
        assert not stop.requested
        claims.tell(tmp_path, "cluster bs000001 was taken down by user ada")
        monitor.look()
    assert (stop.ended, stop.reason) == ("interrupted", "cluster bs000001 was taken down by user ada")
    assert stop.hurry.is_set(), "there is nothing to wait for"


def test_all_means_what_nobody_else_has(
    machine: Machine, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    removed: list[str] = []
    monkeypatch.setattr(runtime, "remove", removed.append)
    theirs, mine, left = machine.game_day("one"), machine.by_hand(), machine.game_day("killed", process=ENDED)
    assert run(["cluster", "down", "--all", "--json"]) == 0
    out, err = capsys.readouterr()
    told = json.loads(out)
    assert sorted(removed) == sorted(told["removed"]) == sorted([mine, left])
    assert told["left"] == [theirs]
    assert f"{theirs} is left alone: game day one (user" in err
    # What others have must be named.
    assert run(["cluster", "down", "--all", "--force"]) == 2
    assert theirs not in removed


def test_list_tells_whose_each_is_and_who_uses_it(machine: Machine, capsys: pytest.CaptureFixture[str]) -> None:
    theirs, mine = machine.game_day("one"), machine.by_hand()
    with claims.Use(state_dir.clusters() / mine, "canaries"):
        assert run(["cluster", "list"]) == 0
        lines = dict(line.split("  ", 1) for line in capsys.readouterr().out.splitlines())
        assert "game day one (user" in lines[theirs]
        assert "cluster up (user" in lines[mine]
        assert "; used by canaries (user" in lines[mine]
        assert run(["cluster", "list", "--json"]) == 0
    told = {one["cluster"]: one for one in json.loads(capsys.readouterr().out)["clusters"]}
    assert (told[theirs]["owner"]["run"], told[theirs]["owner"]["running"]) == ("one", True)
    assert [use["for"] for use in told[mine]["used_by"]] == ["canaries"]


def test_a_program_s_cluster_is_listed_with_its_command_line(
    machine: Machine, capsys: pytest.CaptureFixture[str]
) -> None:
    """``python -c`` has no name of its own."""
    me = os.getpid()
    machine.add(**{"for": "-c", "process": f"{me}/{start_time(me)}"})
    machine.add(**{"for": "-c", "process": ENDED})
    assert run(["cluster", "list"]) == 0
    lines = [line.split("  ", 2)[2] for line in capsys.readouterr().out.splitlines()]
    assert all(line.startswith(f"a Python program (user {claims.current_user()}, since ") for line in lines)
    assert sorted(line.endswith(f"): {command_line(me)}") for line in lines) == [False, True]


@pytest.mark.parametrize("command", CHANGES)
def test_one_s_own_serve_minds_only_being_taken_down(machine: Machine, command: str) -> None:
    machine.add(**{"for": claims.SERVED})
    theirs = machine.add(**{"for": claims.SERVED}, user="somebody-else")
    assert run(CHANGES[command]) == (2 if command == "down" else Reached.exit_code)
    assert run(named(command, theirs)) == 2
