"""Every implementation of ``System``, and plug-ins that misbehave."""

import pkgutil
import threading

import pytest

from chaos.systems.environment import TargetFileEnvironment
from cluster.commands.environment import ClusterEnvironment
from tests.helpers.places import DOCS
from tests.helpers.platform.systems import keeps_the_contract, play

EXAMPLE = DOCS / "example-plug-in"
REAL = [
    pytest.param(runtime, marks=[pytest.mark.slow, mark])
    for runtime, mark in (("local", pytest.mark.root), ("docker", pytest.mark.docker))
]


@pytest.fixture(autouse=True)
def own_state(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


@pytest.fixture
def example(tmp_path, monkeypatch):
    """The example's target file, with its plug-ins as if they were installed."""
    monkeypatch.syspath_prepend(EXAMPLE)
    (tmp_path / "acme-1.dist-info").mkdir()  # for the reaper
    (tmp_path / "acme-1.dist-info/entry_points.txt").write_text("[blackstart.machines]\nit = acme.machine:Processes")
    monkeypatch.setenv("PYTHONPATH", f"{EXAMPLE}:{tmp_path}")
    monkeypatch.setenv("STORE", str(tmp_path / "store"))
    for module, name in (
        ("chaos.machines.registry", "acme.machine:Processes"),
        ("chaos.systems.resolve", "acme.system:StoreSystem"),
        ("chaos.planning.prepare", "acme.checker:Prompt"),
        ("reports.judges.checkers.registry", "acme.checker:Prompt"),
    ):
        found = pkgutil.resolve_name(name)
        monkeypatch.setattr(f"{module}.installed", {found.name: found}.copy)
    text = (EXAMPLE / "targets.yaml").read_text()
    (tmp_path / "targets.yaml").write_text(
        text.replace("client: acme.store", f"client: '{EXAMPLE}/acme/client.py:Store'")
    )
    return TargetFileEnvironment(tmp_path / "targets.yaml")


def running(game):
    return game.system.machine.running(game.system.nodes)


@pytest.mark.timeout(300)
@pytest.mark.parametrize("runtime", ["simulated", pytest.param("embedded", marks=pytest.mark.slow), *REAL])
def test_our_database_keeps_the_contract(tmp_path, runtime):
    keeps_the_contract(ClusterEnvironment(runtime), tmp_path, "storage-b1")


def test_a_plug_in_keeps_the_contract_and_adds_its_checker_and_its_section(tmp_path, example, monkeypatch):
    monkeypatch.setattr("acme.system.StoreSystem.report", lambda self: {"Files": ["<b>one</b>"]})
    game, verdict = keeps_the_contract(example, tmp_path, "two")
    assert {"acme.prompt", "recovered", "durability"} <= {it.name for it in verdict.checks if it.result == "ok"}
    page = game.run.report.read_text()
    assert "<h2>Files</h2>" in page
    assert "<li>&lt;b&gt;one" in page
    assert running(game) == []


def test_a_plug_in_whose_set_up_fails_is_torn_down(tmp_path, example, monkeypatch):
    monkeypatch.setattr("acme.system.StoreSystem.set_up", lambda self: [self.machine.start(["one"]), 1 / 0])
    game, verdict = play(example, tmp_path, "two")
    assert (verdict.verdict, running(game)) == ("invalid", [])
    assert f"set_up() of acme.store raised ZeroDivisionError: division by zero ({__file__}:" in verdict.why[0]


@pytest.mark.parametrize(("result", "why"), [("it is read-only", "it is read-only"), (False, "returned False")])
def test_no_fault_is_injected_into_a_plug_in_that_is_not_healthy(tmp_path, example, monkeypatch, result, why):
    monkeypatch.setattr("acme.system.StoreSystem.health", lambda self, node: result)
    monkeypatch.setattr("chaos.systems.system.HEALTHY_S", 0.0)
    game, verdict = play(example, tmp_path, "two")
    assert (verdict.verdict, game.method, running(game)) == ("invalid", None, [])
    assert why in game.stop.reason


def test_a_set_up_that_hangs_can_be_interrupted(tmp_path, example, monkeypatch):
    games, over = [], threading.Event()

    def hang(self):
        self.machine.start(["one"])
        games[0].stop.request("interrupted", "Ctrl-C")
        over.wait()

    monkeypatch.setattr("acme.system.StoreSystem.set_up", hang)
    monkeypatch.setattr("chaos.systems.plug_in.GRACE_S", 0.0)
    game, verdict = play(example, tmp_path, "two", lambda game, _: games.append(game))
    over.set()
    assert (verdict.verdict, running(game)) == ("interrupted", [])
