"""Machines, clients and checkers as plug-ins. CI also installs the example from outside the tree, and plays it."""

import importlib

import pytest

import blackstart
from blackstart import Checker, Client, Invocation, Result
from blackstart.machine import MachineNode
from chaos import cli
from loadgen.plugin import has
from reports.conclude import unrepeatable
from tests.helpers.places import DOCS
from tests.helpers.platform import clients, machines
from tests.helpers.platform.smallest_system import PLAYBOOK, game_day

EXAMPLE = DOCS / "example-plug-in"


def test_every_public_name_can_be_imported():
    assert all(getattr(blackstart, name) for name in blackstart.__all__)


def test_each_example_has_fewer_than_60_lines():
    assert max(len(path.read_text().splitlines()) for path in EXAMPLE.glob("acme/*.py")) < 60


@pytest.mark.long
def test_the_example_machine_and_client_keep_their_contracts(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(EXAMPLE)
    monkeypatch.setenv("PYTHONPATH", str(EXAMPLE))
    settings = {"directory": str(tmp_path)}
    nodes = [MachineNode(name=n, role="store", az=n, address=f"127.0.1.{ord(n)}", settings=settings) for n in "ab"]
    machine = importlib.import_module("acme.machine").Processes("bs000001", nodes, tmp_path)
    try:
        machine.start("ab")
        for kind in ("restart", "crash"):
            machines.keeps_the_contract(machine, kind, "a", "b")
        clients.keeps_the_contract(f"{EXAMPLE}/acme/client.py:Store", nodes[0].address, lambda: machine.kill("a"))
    finally:
        machine.kill("ab")


@pytest.mark.parametrize(
    ("flags", "said"),
    [([], "no checker plug-in 'acme.absent'"), (["--targets", "t.yaml"], "no machine 'acme.absent'")],
)
def test_a_plug_in_that_is_not_installed_is_named_by_the_plan(tmp_path, monkeypatch, capsys, flags, said):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "t.yaml").write_text("machine: acme.absent\nnodes: {b: {}, c: {}}")
    (tmp_path / "p.yaml").write_text(PLAYBOOK + ("" if flags else "verify: {checks: acme.absent}"))
    assert cli.run(["plan", "p.yaml", *flags]) == 2
    assert said in capsys.readouterr().err


@pytest.mark.parametrize(
    ("check", "result", "verdict"),
    [
        (lambda evidence: Result(len(evidence.operations)), "ok", "passed"),
        (lambda evidence: Result(1, [evidence.operations[0].key]), "failed", "failed"),
        (lambda evidence: Result(0), "unknown", "invalid"),
        (lambda evidence: Result(1, doubt="it gave up"), "unknown", "invalid"),
        (lambda evidence: None, "unknown", "invalid"),
        (lambda evidence: 1 / 0, "unknown", "invalid"),
    ],
)
def test_a_checker_passes_only_on_evidence(tmp_path, monkeypatch, check, result, verdict):
    checker = type("Mine", (Checker,), {"name": "acme.mine", "__doc__": "It holds.", "check": staticmethod(check)})
    for module in ("chaos.planning.prepare", "reports.judges.checkers.registry", "reports.conclude"):
        monkeypatch.setattr(f"{module}.installed", lambda: {checker.name: checker})
    game = game_day(tmp_path, PLAYBOOK + "verify: {checks: [acme.mine]}")[0]
    found = game.play()
    assert unrepeatable(game.run) == [], "a recheck runs the plug-in again, and drops its old result"
    assert ([it.result for it in found.checks if it.name == "acme.mine"], found.verdict) == ([result], verdict)


def test_a_client_may_define_invoke_alone():
    class Mine(Client):
        functions = ("read", "write", "compare_and_set")

        def invoke(self, operation):
            return operation == Invocation("compare_and_set", "k", value="new", expected="old")

    assert Mine().invoke(Invocation("compare_and_set", "k", "new", "old")) is True
    assert (has(Mine, "compare_and_set"), has(Mine, "append")) == (True, False)
