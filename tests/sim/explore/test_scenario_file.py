"""Saved scenarios speak the language of playbooks, and those of version 1 mean what they meant."""

import pytest
import yaml

from blackstart.errors import InputError
from chaos.playbook import load
from cluster.explore.generator import generate
from cluster.explore.language.file import from_yaml, to_yaml
from cluster.explore.play import play
from cluster.explore.scenario import LEADER, Action, Scenario

SCHEDULE = """
targets:
  zone: {select: az=b}
  boss: {select: role=storage, mode: leader-of(load)}
  somebody: {select: role=storage, mode: one}
method:
  - {name: cut, action: partition, targets: boss, at: 500ms, for: 3s, with: {from: role=storage}}
  - {action: clock-skew, targets: zone, at: 1s, for: 1s, when: election, with: {by: 1m}}
  - {action: crash, targets: somebody, at: 4s, for: 200ms, when: acknowledgement}
  - {action: slow-disk, targets: zone, at: 4s, when: recovery, with: {lag: 20ms}}
"""


def test_the_schedule_of_a_playbook_plays_in_a_scenario(tmp_path):
    (tmp_path / "playbook.yaml").write_text(f"title: t{SCHEDULE}")
    assert len(load(str(tmp_path / "playbook.yaml"))[0].method) == 4
    scenario = from_yaml(f"explore: 2\nseed: 1\nsafety_s: 7{SCHEDULE}", "x.yaml")
    assert scenario.method[0] == Action("partition", 0.5, 3.0, [LEADER], {"from": "role=storage"})
    assert (scenario.method[3].targets, scenario.method[3].for_) == (["storage-b1"], 7)
    outcome = play(scenario)
    assert (outcome.finding, outcome.unplayed) == (None, [])
    assert outcome.covered.faults["partition"] == {"leader of load": 1}
    assert outcome.covered.elections >= 1


def test_a_saved_schedule_without_the_simulators_own_options_is_a_playbooks(tmp_path):
    actions = [action for seed in range(100) for action in generate(seed).method]
    common = [action for action in actions if action.kind in ("power-off", "partition", "disk-error", "disk-full")]
    saved = yaml.safe_load(to_yaml(Scenario(seed=1, method=[action for action in common if action.when is None])))
    playbook = {"title": "t", "targets": saved["targets"], "method": saved["method"]}
    (tmp_path / "playbook.yaml").write_text(yaml.safe_dump(playbook))
    assert len(load(str(tmp_path / "playbook.yaml"))[0].method) > 50


def test_a_scenario_survives_being_written():
    for seed in range(60):
        scenario = generate(seed)
        assert from_yaml(to_yaml(scenario, "why\nand how"), "x.yaml") == scenario


@pytest.mark.parametrize(
    ("name", "options", "kind", "now"),
    [
        ("disk-loss", {}, "power-off:wipe", {}),
        ("midway-off", {"messages": 3}, "power-off:after-messages", {"after-messages": 3}),
        ("blink", {"cut_s": 4}, "power-off:others-cut-for", {"others-cut-for": 4}),
        ("partition", {"from": "storage"}, "partition", {"from": "role=storage"}),
        ("partition", {"from": ["memds-a"]}, "partition", {"from": ["node=memds-a"]}),
        ("flapping", {"period_s": 1, "direction": "inbound"}, "partition:flap", {"flap": 1, "direction": "inbound"}),
        ("links", {"loss": 0.1}, "latency:both-ways", {"loss": 0.1, "delay": 0.0003}),
        ("clock-rate", {"error": -0.25}, "clock-drift:monotonic", {"percent": 25, "direction": "back"}),
        ("wall-jump", {"seconds": 9}, "clock-skew:stays", {"by": 9, "direction": "ahead"}),
        ("slow-disk", {"sync_s": [1, 2]}, "slow-disk:up-to", {"lag": 1, "up-to": 2}),
        ("disk-error", {"op": "read"}, "disk-error", {"fails": "reads"}),
        ("fsync-failure", {}, "disk-error", {"fails": "syncs"}),
        ("lost-write", {}, "disk-error:once", {}),
        ("read-only-disk", {}, "disk-read-only", {}),
        ("full-disk", {}, "disk-full", {"left-mib": 0}),
        ("filling-disk", {"left": 1 << 19}, "disk-full", {"left-mib": 0.5}),
        ("fault", {"name": "latency", "options": {"delay": "1s"}}, "latency", {"delay": "1s"}),
    ],
)
def test_the_names_of_version_1_are_aliases(name, options, kind, now):
    method = [{"action": name, "at": 1, "for": 2, "targets": ["leader"], "with": options | {"of": 2}}]
    scenario = from_yaml(yaml.safe_dump({"explore": 1, "seed": 1, "method": method}), "x.yaml")
    (action,) = scenario.method
    assert (action.kind, action.group) == (kind, 2)
    assert action.with_.items() >= now.items()
    assert from_yaml(to_yaml(scenario), "x.yaml") == scenario


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("[]", "is no scenario"),
        ("a: b: c", "is no scenario"),
        ("explore: 1", "is no scenario"),
        ("explore: 1\nseed: x", "is no scenario"),
        ("explore: 3\nseed: 1", "version 3"),
        ("explore: 1\nseed: 1\nmethod: [{action: meteor, at: 1}]", "no action 'meteor'"),
        ("explore: 2\nseed: 1\nmethod: [{action: wall-jump}]", "no action 'wall-jump'"),
        ("explore: 2\nseed: 1\nmethod: [{action: pause, targets: b}]", "no set 'b'"),
        ("explore: 2\nseed: 1\nmethod: [{action: pause, at: soon}]", "'soon' is not a duration"),
        ("explore: 2\nseed: 1\nmethod: [{action: latency, with: {loss: 0.1}}]", "latency at 0 s: loss"),
        ("explore: 2\nseed: 1\ntargets: {b: {select: az=z}}\nmethod: [{action: pause, targets: b}]", "has no node"),
    ],
)
def test_a_mistake_is_named(text, said):
    with pytest.raises(InputError, match=rf"(?s)x\.yaml.*{said}"):
        from_yaml(text, "x.yaml")
