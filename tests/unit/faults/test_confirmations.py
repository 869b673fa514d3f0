"""A fault is confirmed only on evidence. tests/helpers/no_data/faults.py asks the same of every kind."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from blackstart.change import Effect
from blackstart.errors import InputError
from blackstart.fault import Spec
from blackstart.machine import MachineNode
from chaos.faults.node.fd_exhaustion import FdExhaustion
from chaos.machines.record import TargetRecord
from chaos.machines.ssh.machine import SshMachine
from chaos.nemesis.nemesis import Nemesis
from chaos.planning.guard import BeyondBudget
from cluster.gameday.faults.drain import Draining, in_progress
from cluster.sim.simulation import Simulation
from tests.helpers.platform import smallest_system
from tests.helpers.platform.simulator import simulated
from tests.helpers.platform.smallest_system import PLAYBOOK, Switch, Switches, game_day


def effects(tmp_path):
    verdict = game_day(tmp_path)[0].play()
    return verdict.verdict, [fault.effect for fault in verdict.faults]


def test_the_simulator_refuses_a_fault_that_it_does_not_know():
    with Simulation(1) as sim, pytest.raises(InputError, match="there is no fault 'flood'"):
        Nemesis(simulated(sim)).prepare("flood", "f0", Spec("flood", ("a",), {}))


def test_an_action_without_targets_is_skipped(tmp_path, monkeypatch):
    monkeypatch.setattr(smallest_system, "PLAYBOOK", PLAYBOOK.replace("az=c}", "az=z, on-empty: skip}"))
    assert effects(tmp_path) == ("passed", ["confirmed", "skipped"])


@pytest.mark.parametrize(
    ("verify", "effect"), [(lambda _: Effect("mismatch", "it answers"), "mismatch"), (lambda _: 1 / 0, "not-confirmed")]
)
def test_a_good_end_does_not_make_up_for_a_failed_read_back(tmp_path, monkeypatch, verify, effect):
    monkeypatch.setattr(Switch, "verify", verify)
    monkeypatch.setattr(Switch, "heal", lambda _: Effect("confirmed", "what was not synced is gone"))
    assert effects(tmp_path) == ("invalid", [effect, effect])


def test_a_patient_power_off_waits_until_a_delayed_one_has_left_its_target(tmp_path, monkeypatch):
    day = PLAYBOOK.replace("for: 9s", "for: 2s, patience: 9s").replace("at: 2s", "at: 4s, patience: 9s")
    monkeypatch.setattr(smallest_system, "PLAYBOOK", day.replace("az=c", "az=b"))
    refusals = [BeyondBudget("not yet")] * 5

    def prepare(switches, kind, fault_id, spec):
        if refusals:
            raise refusals.pop()
        return Switch(switches, spec.name)

    monkeypatch.setattr(Switches, "prepare", prepare)
    game, _, events = game_day(tmp_path)
    game.play()
    order = [(event["name"], event["state"]) for event in events if event.get("state") in ("injected", "healed")]
    assert order == [("first", "injected"), ("first", "healed"), ("second", "injected"), ("second", "healed")]


@pytest.mark.parametrize(("nodes", "state"), [([], "not-confirmed"), (["storage-a1"], "mismatch")])
def test_a_drain_that_the_control_plane_does_not_list_is_not_confirmed(nodes, state):
    draining = Draining(lambda *_: {"drained": {}, "needed_by": []}, ["admin"], lambda _: None)
    assert in_progress(draining, nodes).state == state


def test_a_service_that_runs_without_its_pidfile_has_not_stopped():
    answers = {"service_process": [7, 1], "alive": True}
    machine = SshMachine(TargetRecord(id="bs000001", source="", members=(MachineNode(name="a", role="a", az="a"),)))
    machine.host_of = lambda _: SimpleNamespace(call=lambda operation, **_: answers[operation])
    assert machine.running("a")
    answers["service_process"] = None
    assert machine.running("a")
    answers["alive"] = False
    assert not machine.running("a")


@pytest.mark.parametrize(
    ("in_force", "state"), [({"7": 9}, "confirmed"), ({"7": 1024}, "mismatch"), ({}, "not-confirmed")]
)
def test_a_target_that_dies_without_descriptors_is_judged_by_the_limit_that_it_had(in_force, state):
    answers = iter([[{"process": [7, 1], "tight": 9}], in_force, []])
    victim = SimpleNamespace(process=[7, 1], host=SimpleNamespace(call=lambda *_, **__: next(answers)))
    fault = FdExhaustion({})
    fault.inject(victim)
    assert fault.verify(victim).state == state
