"""Playbooks: every mistake at once, with its line; and the ones that we ship are right."""

from __future__ import annotations

import json
from pathlib import Path

import jsonschema
import pytest
import yaml

from blackstart.errors import InputError
from chaos.errors import FileProblems
from chaos.faults.fields import duration
from chaos.playbook import Playbook, find, json_schema, load, parse
from cluster import topology
from cluster.gameday.planning.prepare import prepare
from tests.helpers.places import PLAYBOOKS

SHIPPED = sorted(path for path in PLAYBOOKS.rglob("*.yaml") if "\nmethod:" in path.read_text())

BAD = """\
version: 2
titel: x
load: {profile: mixed, users: -1, flor: 3}
targets:
  zone_b: {select: zone=b, mode: every}
  other: {select: az=b}
safety: {max-duration: ten, lease: 1s, budget: {quorum-loss: maybe}}
method:
  - {name: x, action: power-of, targets: zone_b}
  - {name: y, action: power-off, targets: zone_c, for: 0s, with: {unsynced: looose}}
  - {action: partition, targets: zone_b, with: {cut: halves, from: az=a}}
  - {name: noaction}
seed: 1
seed: 2
"""

EXPECTED = [
    "line 1: title: is required",
    "line 1: version: should be 1, not 2",
    "line 2: titel: unknown field; did you mean 'title'?",
    "line 3: load.flor: unknown field; did you mean 'floor'?",
    "line 3: load.users: should be greater than or equal to 1, not -1",
    "line 5: targets.zone_b.mode: 'every' is not understood",
    "line 5: targets.zone_b.select: 'zone=b' is not understood",
    "line 6: targets.other: is used by no action",
    "line 7: safety.budget.quorum-loss: 'maybe' is not understood",
    "line 7: safety.lease: a lease must be between 2s and 10m",
    "line 7: safety.max-duration: 'ten' is not a duration",
    "line 9: method[0]: unknown action 'power-of'",
    "line 10: method[1].for: a fault must last longer than 0s",
    "line 10: method[1].targets: no target set named 'zone_c'; did you mean 'zone_b'?",
    "line 10: method[1].with.unsynced: should be 'lose' or 'keep', not 'looose'",
    "line 11: method[2].with: 'from' and 'direction' belong to the cuts isolate and isolate-each, not to 'halves'",
    "line 12: method[3]: 'action' is required",
    "line 14: 'seed' is given twice (first on line 13)",
]


def probe(query: str, tolerance: str) -> str:
    return f"steady-state-hypothesis: {{probes: [{{name: p, query: {query}, tolerance: '{tolerance}'}}]}}"


def stop(query: str, when: str) -> str:
    return f"safety: {{stop-conditions: [{{name: s, query: {query}, when: '{when}'}}]}}"


def test_every_mistake_is_reported_at_once_with_its_line() -> None:
    with pytest.raises(FileProblems) as caught:
        parse(BAD, "bad.yaml")
    assert caught.value.exit_code == 2
    assert len(caught.value.problems) == len(EXPECTED)
    for got, wanted in zip(caught.value.problems, EXPECTED, strict=True):
        assert got.startswith(wanted)


@pytest.mark.parametrize(
    ("text", "wanted"),
    [
        ("", "the file is empty"),
        ("[1, 2]", "line 1: a playbook is a mapping"),
        ("title: [", "line 1: not valid YAML"),
        ("title: \t x\nmethod: {", "not valid YAML"),
        ("title: x\nmethod: []\n", "line 2: method: should have at least 1 item, not []"),
        ("title: x\nmethod: 3\n", "line 2: method[0]: should be a mapping with"),
        ("name: x\nzones: {}\n", "line 2: this is a topology"),
        ("explore: 1\nseed: 3\n", "line 1: this is a scenario of 'blackstart explore'"),
    ],
)
def test_files_that_are_no_playbook(text: str, wanted: str) -> None:
    with pytest.raises(FileProblems) as caught:
        parse(text, "x.yaml")
    assert wanted in str(caught.value)


CLEAN = """\
title: x
load: {profile: mixed, rate: 60}
targets: {z: {select: "az=b,role=storage", mode: random(2)}}
safety: {budget: {quorum-loss: 2}}
method: [{action: power-off, targets: z, at: 2s, for: 90s, with: {unsynced: lose}}]
expect: {alarms: [{name: cfa-zone-b}]}
"""


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("90s", "1m30s"),
        ("for: 90s", 'for: "90"'),
        ("at: 2s", "at: PT2S"),
        ("az=b,role=storage", " az = b , Role=Storage"),
        ("random(2)", "Random( 2 )"),
        ("{name: cfa-zone-b}", "cfa-zone-b"),
        ("quorum-loss: 2", 'quorumLoss: "2"'),
        ("action: power-off", "action: Power_Off"),
        ("unsynced: lose", "unsynced: LOSE"),
        ("{profile: mixed, rate: 60}", '{Profile: Mixed, rate: "60"}'),
    ],
)
def test_a_playbook_as_people_write_it(old: str, new: str) -> None:
    assert old in CLEAN
    assert parse(CLEAN.replace(old, new), "x") == parse(CLEAN, "x")


@pytest.mark.parametrize(
    ("more", "why"),
    [
        (
            "expect: {availability: 0.9}",
            "there are recovery, data, alarms, quiet, throttled, response, healing, failover; availability is",
        ),
        ("load: {profile: mine}", "load.profile: there is no load profile 'mine'; there are balanced, bank,"),
        (probe("availability", ">= 95"), "can never hold: availability is a share between 0 and 1; write '>= 0.95'"),
        (probe("redundancy", "> 1"), "can never hold: redundancy is a share between 0 and 1"),
        (probe("operations-per-second", "< 0"), "can never hold: operations a second are never below 0"),
        (stop("availability", "< 50"), "always holds, so that every run would be aborted"),
    ],
)
def test_what_can_be_known_beforehand_is_said_beforehand(more: str, why: str) -> None:
    with pytest.raises(FileProblems) as caught:
        parse(f"title: x\nmethod: [{{action: human, prompt: go}}]\n{more}\n", "x")
    (problem,) = caught.value.problems
    assert why in problem


@pytest.mark.parametrize("text", [probe("availability", "== 1"), probe("operations-per-second", ">= 95")])
def test_what_may_hold_is_left_alone(text: str) -> None:
    parse(f"title: x\nmethod: [{{action: human, prompt: go}}]\n{text}\n", "x")


def test_a_method_that_cannot_be_played() -> None:
    text = """\
title: x
targets: {z: {select: az=b}}
safety: {max-duration: 20s}
method:
  - {action: power-off, targets: z, at: 5s}
  - {action: power-off, targets: z, at: 1s, for: 30s}
  - {action: power-off, targets: z, at: 40s}
"""
    with pytest.raises(FileProblems) as caught:
        parse(text, "x.yaml")
    assert "line 3: safety.max-duration: the method lasts 40s, which is longer" in caught.value.problems
    assert "line 7: method[2].at: is beyond safety.max-duration (20s)" in caught.value.problems


def test_a_fault_without_a_length_must_not_start_when_the_method_ends() -> None:
    text = "title: x\ntargets: {z: {select: az=b}}\nmethod:\n  - {action: power-off, targets: z, at: 5s}\n"
    with pytest.raises(FileProblems, match=r"line 4: method\[0\]: would last no time at all"):
        parse(text, "x.yaml")


@pytest.mark.parametrize("path", SHIPPED, ids=lambda p: p.stem)
def test_shipped_playbooks_are_right_and_agree_with_the_schema(path: Path) -> None:
    playbook, found = load(str(path))
    assert found == path
    jsonschema.Draft202012Validator(json_schema()).validate(yaml.safe_load(path.read_text()))
    dumped = json.loads(playbook.model_dump_json(by_alias=True))
    assert Playbook.model_validate(dumped) == playbook, "a resolved playbook can be played again"


def test_published_schema_is_the_one_of_the_code() -> None:
    published = PLAYBOOKS / "schema.json"
    assert json.loads(published.read_text()) == json_schema(), "run: blackstart schema > playbooks/schema.json"


@pytest.mark.parametrize("path", sorted(topology.DIRECTORY.glob("*.yaml")), ids=lambda path: path.stem)
def test_shipped_topologies_agree_with_their_schema(path: Path) -> None:
    validator = jsonschema.Draft202012Validator(json_schema(topology.KIND))
    value = yaml.safe_load(path.read_text())
    validator.validate(value)
    assert not validator.is_valid(value | {"disks": {"storage": "big"}})
    assert not validator.is_valid(value | {"zoo": 1})


def test_schema_refuses_what_we_refuse() -> None:
    validator = jsonschema.Draft202012Validator(json_schema())
    bad = {"title": "x", "method": [{"action": "power-of", "targets": "z"}], "titel": 1}
    assert not validator.is_valid(bad)
    human = {"title": "x", "method": [{"action": "human", "prompt": "?"}]}
    assert validator.is_valid(human)
    given = {
        "load": {"rate": "${RATE:-60}", "profile": "${PROFILE}"},
        "x-shared": {},
        "expect": {"alarms": ["cfa-zone-b"]},
    }
    assert validator.is_valid({**human, **given})
    assert not validator.is_valid({**human, "load": {"rate": "many"}})


def test_find_by_name_by_path_and_not_at_all(tmp_path: Path) -> None:
    assert find("az-power-off").name == "az-power-off.yaml"
    with pytest.raises(InputError, match="Did you mean 'az-power-off'"):
        find("az-power-of")
    with pytest.raises(InputError, match="is a directory"):
        find(str(tmp_path))
    binary = tmp_path / "b.yaml"
    binary.write_bytes("version: 1\ntitle: Stromausfall für alle\n".encode("cp1252"))
    with pytest.raises(FileProblems, match=r"line 2: the byte 0xFC .* is not UTF-8: save the file as UTF-8"):
        load(str(binary))


@pytest.mark.parametrize("text", ["-1s", "8d", -1, float("nan"), "200h", "soon"])
def test_what_is_no_duration_in_a_playbook(text: object) -> None:
    with pytest.raises(ValueError, match="duration"):
        duration(text)


def test_selectors_that_mean_nobody_are_told_with_all_other_mistakes(tmp_path: Path) -> None:
    path = tmp_path / "mistaken.yaml"
    path.write_text(
        """title: Mistakes
targets:
  dark: {select: az=d}
  some: {select: [role=routers]}
  odd: {select: "role=router,node=storage-a1"}
  maybe: {select: az=d, on-empty: skip}
  either: {select: [az=d, az=a]}
method:
  - {action: power-off, targets: dark, for: 5x}
  - {action: restart, targets: some, for: 5s}
  - {action: restart, targets: odd, for: 5s}
  - {action: restart, targets: maybe, for: 5s}
  - {action: partition, targets: either, for: 5s, with: {from: az=q}}
"""
    )
    with pytest.raises(FileProblems) as caught:
        prepare(str(path))
    zones = "in this topology; there are a, b, c"
    dark, some, odd, length, cut = caught.value.problems
    assert dark == f"line 3: targets.dark.select: there is no zone 'd' {zones}"
    assert some.startswith("line 4: targets.some.select: there is no role 'routers' in this topology; there are ")
    assert some.endswith("; did you mean 'router'?")
    assert odd.startswith("line 5: targets.odd.select: role=router,node=storage-a1 matches no node")
    assert length.startswith("line 9: method[0].for: '5x' is not a duration")
    assert cut == f"line 13: method[4].with.from: there is no zone 'q' {zones}"


def test_a_mode_in_percent_and_a_target_that_is_only_an_anchor() -> None:
    text = """
title: Half a zone
targets:
  base: &base {select: az=b}
  half: {<<: *base, mode: 50%}
method: [{action: power-off, targets: half, for: 5s}]
"""
    assert parse(text, "half.yaml").targets["half"].mode == "percent(50)"
