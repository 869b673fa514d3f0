"""Probes, the faults that wait for them, BUGGIFY, knobs, and mutants that aim at what an earlier run reached."""

from __future__ import annotations

import asyncio
import json
import shlex
from pathlib import Path

import pytest
from msgspec.structs import replace

from blackstart.errors import InputError
from chaos import cli
from cluster.commands import explore as command
from cluster.core import probes
from cluster.explore import workers
from cluster.explore.faults import ExploredFaults
from cluster.explore.feedback import Corpus
from cluster.explore.generator import generate
from cluster.explore.language.file import from_yaml, to_yaml
from cluster.explore.play import Finding, play
from cluster.explore.scenario import HIT, Action, Scenario, Trigger
from cluster.explore.subjects.knobs import KNOBS
from cluster.node.config import Limits
from cluster.node.control.state import ControlState, NotActing
from cluster.sim.probes import DISTURBANCES_MAX, MESSAGE_DELAYS_S, Buggify

CALM = Scenario(seed=1, clients=1, rate=8.0, keys=4, safety_s=1.5)
MAKE_TABLE = Action("make-table", 0.3, 0.0, [], {"pick": 0})


def observed(scenario):
    """The outcome, every hit as (time, node, probe), and every fault's event."""
    hits, faults = [], []

    def listen(cluster):
        cluster.probes.listeners.append(lambda node, probe, _: hits.append((cluster.sim.now, node, probe)))

    def ended(cluster, _):
        faults.extend(event for event in cluster.sim.events if event["event"] == "fault")

    outcome = play(scenario, on_begin=listen, on_end=ended)
    assert outcome.finding is None
    return outcome, hits, faults


@pytest.mark.parametrize(
    ("probe", "kind"),
    [
        ("replica-creating", "power-off"),
        ("event:replica-created", "pause"),
        ("call:create-replica", "partition"),
        ("reply:create-replica", "power-off"),
        ("disk:Tree.open", "power-off"),
    ],
)
def test_a_fault_strikes_the_node_of_the_nth_hit_in_the_same_instant(probe, kind):
    strike = Action(kind, 0.3, 0.2, [HIT], when=Trigger(probe, 2))
    _, hits, (made, struck) = observed(replace(CALM, tables=True, method=[MAKE_TABLE, strike]))
    at, node, _ = [hit for hit in hits if hit[2] == probe and hit[0] >= made["t"]][1]
    assert (struck["t"], struck["targets"], struck["kind"]) == (at, [node], kind)


def test_a_trigger_that_never_fires_changes_nothing():
    waiting = Action("power-off", 0.1, 0.2, [HIT], when=Trigger("split-proposed"))
    assert play(replace(CALM, method=[waiting])).fingerprint == play(CALM).fingerprint


@pytest.mark.parametrize(("otherwise", "injected"), [("skip", []), ("inject", [0.5])])
def test_a_trigger_waits_only_until_its_deadline(otherwise, injected):
    waiting = Action("power-off", 0.1, 0.2, [HIT], when=Trigger("split-proposed", within=0.4, otherwise=otherwise))
    _, _, (first, *others) = observed(replace(CALM, method=[Action("burst", 0, 0, [], {"factor": 1}), waiting]))
    assert [fault["t"] - first["t"] for fault in others] == pytest.approx(injected)


def test_a_schedule_runs_into_overtime_for_an_action_that_is_late():
    first, second = Action("pause", 0.1, CALM.safety_s, ["storage-a1"]), Action("pause", 0.2, 0.1, ["storage-a1"])
    late = replace(CALM, method=[first, second], retries=50)
    assert (play(late).drawn, play(late).played) == ({"pause": 2}, {"pause": 1})
    assert play(replace(late, overtime_s=1)).played == {"pause": 2}


@pytest.mark.slow
def test_nearly_all_drawn_actions_are_played():
    outcomes = [play(generate(seed)) for seed in range(30)]
    drawn, played = (sum(sum(getattr(one, name).values()) for one in outcomes) for name in ("drawn", "played"))
    assert played >= 0.95 * drawn > 0


def test_a_fault_of_the_bootstrap_precedes_the_table():
    _, hits, (struck,) = observed(replace(CALM, bootstrap=[Action("power-off", 0, 9, [HIT], when=Trigger(hit=5))]))
    assert struck["t"] < min(at for at, _, probe in hits if probe == "event:table-creating")


def test_an_impossible_action_is_retried():
    early = replace(CALM, tables=True, method=[Action("delete-table", 0.1, 0.0, [], {"pick": 0}), MAKE_TABLE])
    assert play(early).seen["skipped"] == {"delete-table": 1}
    assert play(replace(early, retries=5)).seen["faults"] == {"delete-table": 1, "make-table": 1}


def test_buggify_disturbs_some_probes_for_a_while():
    buggify = Buggify(1, 0.25)
    delays = [[buggify.delay_s(f"call:{n}", MESSAGE_DELAYS_S) for _ in range(99)] for n in range(200)]
    assert 30 < sum(map(any, delays)) < 70
    assert not any(delay for each in delays for delay in each[4 * DISTURBANCES_MAX :])
    assert play(replace(CALM, buggify=1.0)).fingerprint != play(CALM).fingerprint


def test_every_limit_is_a_knob_with_smaller_values():
    assert KNOBS.keys() == set(Limits.__struct_fields__)
    assert all(max(values) < getattr(Limits(), name) for name, values in KNOBS.items())


@pytest.mark.parametrize("knobs", [{"cache": 1}, {"scan_rows": 0}, {"scan_rows": 1.5}])
def test_a_wrong_knob_is_refused_by_name(knobs):
    with pytest.raises(InputError, match=next(iter(knobs))):
        from_yaml(to_yaml(replace(CALM, knobs=knobs)), "x.yaml")


def test_seeds_have_long_faults_much_data_and_faults_on_every_role():
    scenarios = [generate(seed) for seed in range(500)]
    roles = {name.split("-")[0] for one in scenarios for action in one.method for name in action.targets}
    assert roles >= {"storage", "autoadmin", "memds", "gac", "identity", "router", "archive"}
    assert any(min(action.for_, one.safety_s - action.at) > 10 for one in scenarios for action in one.method)
    assert any(one.keys > 16 and one.preloaded and one.steady_load and one.scrub_bytes_per_s for one in scenarios)


def test_a_mutant_reaches_the_probe_that_its_parent_reached():
    parent, corpus = replace(CALM, tables=True, method=[MAKE_TABLE]), Corpus(0)
    outcome = play(parent)
    outcome = replace(outcome, reached=[pair for pair in outcome.reached if pair[0] == "replica-creating"])
    corpus.add(parent, replace(outcome, finding=Finding("progress", "", 0.0)))
    assert not corpus
    corpus.add(parent, outcome)
    for _ in range(3):
        mutant = corpus.mutant()
        assert Trigger("replica-creating") in [action.when for action in mutant.method]
        assert outcome.reached[0] in play(mutant).reached


def test_a_failing_mutant_is_saved_replayed_and_reduced(monkeypatch, tmp_path, capsys):
    monkeypatch.setattr(workers, "scenario_of", lambda *_: replace(CALM, method=[MAKE_TABLE]))
    monkeypatch.setattr(Corpus, "mutant", lambda _: replace(CALM, plant="ack-before-fsync"))
    assert cli.run(["explore", "--seeds=1", "--mutants=1", "--jobs=1", "--json", f"--out={tmp_path}"]) == 1
    summary = json.loads(capsys.readouterr().out)
    assert (summary["played"], summary["mutants"]) == (1, 1)
    replay = shlex.split(summary["failures"][0]["replay"])
    assert cli.run(replay[1:]) == 1
    assert cli.run(["explore", "--shrink", replay[-1], f"--out={tmp_path}"]) == 0
    assert len(list(tmp_path.glob("*-reduced.yaml"))) == 1


def test_a_soak_has_fresh_seeds_and_fails_on_an_unreached_probe(monkeypatch, capsys):
    monkeypatch.setattr(workers, "scenario_of", lambda *_: CALM)
    soak = ["explore", "--soak", "--seeds=1", "--jobs=1", "--json"]
    assert cli.run(soak) == 0
    assert json.loads(capsys.readouterr().out)["start"] in command.FRESH_STARTS
    monkeypatch.setattr(command, "PROBED_RUNS_MIN", 1)
    assert cli.run(soak) == 1
    assert "no run reached the probes" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize("path", sorted(Path(__file__).with_name("saved").glob("*.yaml")), ids=lambda path: path.stem)
def test_a_scenario_that_once_failed_passes(path):
    assert play(from_yaml(path.read_text(), path.name)).finding is None


def test_a_probe_is_intercepted_on_one_object_also_where_a_subclass_overrides_its_method():
    class Base:
        @probes.probe("step")
        def _step(self, number):
            raise NotImplementedError

    class Doubler(Base):
        def _step(self, number):
            return 2 * number

    subject = Doubler()
    probes.intercept(subject, "step", lambda proceed, number: proceed(number + 1))
    probes.intercept(subject, "step", lambda proceed, number: -proceed(number))
    assert (subject._step(1), Doubler()._step(1)) == (-4, 2)
    with pytest.raises(LookupError, match="Doubler has no probe 'stop'"):
        probes.intercept(subject, "stop", print)


def test_a_move_that_an_expired_control_plane_refuses_is_no_finding(monkeypatch):
    revise, refused = ControlState.revise, []

    async def expired(state, *arguments):
        if "explorer-move" in asyncio.current_task().get_name():
            refused.append(state)
            raise NotActing
        return await revise(state, *arguments)

    monkeypatch.setattr(ControlState, "revise", expired)
    move = Action("move", 0.3, 0.0, [], {"of": 0, "pick": 0})
    assert play(replace(CALM, storage=6, method=[move])).finding is None
    assert refused


def test_a_load_that_sends_no_write_for_a_while_is_no_lack_of_progress(monkeypatch):
    heal = ExploredFaults.heal

    def then_pause_the_load(faults, *dark):
        if dark:
            faults.cluster.set_load(0)
            faults.sim.loop.call_later(20, faults.cluster.set_load)
        heal(faults, *dark)

    monkeypatch.setattr(ExploredFaults, "heal", then_pause_the_load)
    outcome = play(CALM)
    assert (outcome.finding, outcome.virtual_s > 20) == (None, True)


@pytest.mark.parametrize(
    ("line", "code", "said"),
    [
        ("method: [{action: pause, at: 0, targets: [hit], when: {probe: replica-creatng}}]", 3, "'replica-creating'?"),
        ("method: [{action: pause, at: 0, wen: {}}]", 2, "unknown field `wen`"),
        ("method: [{action: slow-disk, at: 0, targets: [storage-a1]}]", 2, "with: {sync_s"),
        ("ops: {putt: 1}", 2, "no operation 'putt'"),
    ],
)
@pytest.mark.parametrize("command", [["explore", "--replay"], ["run"]])
def test_a_mistake_in_a_scenario_is_no_pass(tmp_path, capsys, command, line, code, said):
    (tmp_path / "it.yaml").write_text(f"explore: 1\nseed: 1\nsafety_s: 1\n{line}")
    assert cli.run([*command, str(tmp_path / "it.yaml"), f"--out={tmp_path}"]) == code
    assert said in "".join(capsys.readouterr())


@pytest.mark.parametrize(
    ("when", "code", "said"),
    [
        ("{probe: split-proposed, within: 500ms}", 3, "'split-proposed' was never hit\n"),
        ("{probe: split-propsed}", 3, "did you mean 'split-proposed'?"),
        ("{probe: split-proposed, within: 500ms, otherwise: inject}", 0, "action 1 was played although its probe"),
        ("{probe: split-proposed, within: soon}", 2, "within"),
    ],
)
def test_a_replay_says_what_became_of_an_action_whose_probe_never_came(tmp_path, capsys, when, code, said):
    action = f"{{action: pause, at: 0, for: 100ms, targets: hit, when: {when}}}"
    (tmp_path / "it.yaml").write_text(f"explore: 2\nseed: 1\nsafety_s: 1\nmethod: [{action}]")
    assert cli.run(["explore", f"--replay={tmp_path}/it.yaml"]) == code
    assert said in "".join(capsys.readouterr())


def test_a_saved_scenario_takes_a_seeded_bug(tmp_path):
    (tmp_path / "it.yaml").write_text(to_yaml(CALM))
    assert cli.run(["explore", f"--replay={tmp_path}/it.yaml", "--plant=ack-before-fsync"]) == 1
