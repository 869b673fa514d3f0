"""Planted bugs: game days and exploring know of one another's; what a finding says to everybody."""

from __future__ import annotations

import json

import pytest

from chaos.cli import run
from cluster.explore.plain_words import PLAIN_WORDS
from cluster.explore.play import PROPERTIES
from cluster.explore.workers import CRASHED
from cluster.sim.properties import PROPERTIES as INVARIANTS


def test_plants_lists_those_that_only_exploring_finds(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["cluster", "plants"]) == 0
    lines = {line.split()[0]: line for line in capsys.readouterr().out.splitlines()}
    assert lines["no-joint"].split()[-1] == "configurations-overlap"
    assert lines["no-fsync"].split()[-1] == "durability"
    assert run(["cluster", "plants", "--json"]) == 0
    told = json.loads(capsys.readouterr().out)
    names = [{plant["name"] for plant in told[kind]} for kind in ("plants", "explored")]
    assert not names[0] & names[1]


@pytest.mark.parametrize(
    ("command", "advice"),
    [
        (["cluster", "up", "--plant", "no-fsnc"], "Did you mean 'no-fsync'?"),
        (["explore", "--plant", "mute-alarms"], "blackstart run playbooks/plants/zone-dark.yaml --plant mute-alarms"),
        (["run", "az-power-off", "--dry", "--plant", "no-fsnc"], "Did you mean 'no-fsync'?"),
        (["explore", "--plant", "no-jiont"], "Did you mean 'no-joint'?"),
    ],
)
def test_who_asks_at_the_wrong_door_is_shown_the_right_one(
    command: list[str], advice: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(command) == 2
    assert advice in capsys.readouterr().err


def test_a_game_day_takes_the_explorers_bugs_too(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["run", "heal-under-load", "--dry", "--runtime=simulated", "--plant", "unpinned-snapshot"]) == 0
    assert "nothing holds the log" in " ".join("".join(capsys.readouterr()).split())


def test_every_finding_has_a_sentence_for_everybody() -> None:
    assert set(PLAIN_WORDS) == {*PROPERTIES, *INVARIANTS, CRASHED}
    jargon = ("quorum", "ballot", "replica", "voter", "lease", "slot", "configuration")
    assert [text for text in PLAIN_WORDS.values() if any(word in text.lower() for word in jargon)] == []
