"""A store takes some writes after a restart although its disk is still full. That is no mitigation."""

from unittest.mock import Mock

import pytest

from blackstart.fault import Spec
from chaos.faults.node.disk_full import DiskFull
from tests.helpers.platform.drills import FAILS, FINE, INJECTED_S, play
from tests.helpers.platform.smallest_system import Switch

FULL = "the disk of db is still full"


@pytest.mark.parametrize(
    ("external", "free_mib", "left_mib", "remains"),
    [
        (True, 0, 0, FULL),
        (True, 3, 0, FULL),
        (True, 13, 12, FULL),
        (True, 5, 0, ""),
        (True, None, 0, ""),
        (False, 0, 0, ""),
    ],
)
def test_a_full_disk_remains_while_its_node_runs_without_more_room_than_a_restart_frees(
    external, free_mib, left_mib, remains
):
    machine = Mock(external=external, free_bytes=lambda _: free_mib and free_mib << 20)
    assert DiskFull({"left-mib": left_mib}).remains(machine, Spec("full", ("db",), {})) == remains


@pytest.mark.parametrize(
    ("relapse_s", "freed_s", "word", "mitigated_s", "ended_s"),
    [
        (45, 999, "failed", None, 120),
        (999, 999, "invalid", None, 120),
        (45, 60, "passed", 60, 72),
        (999, 50, "passed", 20, 50),
    ],
    ids=["a relapse", "the time is up first", "a repair after the relapse", "a repair before it"],
)
def test_a_healthy_load_is_no_mitigation_while_the_disk_is_full(
    tmp_path, monkeypatch, relapse_s, freed_s, word, mitigated_s, ended_s
):
    freed = []
    monkeypatch.setattr(Switch, "remains", lambda _: "" if freed else FULL, raising=False)

    def fate_at(at_s):
        return FAILS if 0 <= at_s < 20 or relapse_s <= at_s < freed_s else FINE

    verdict, _ = play(tmp_path, fate_at, actions=[(freed_s, freed.append)])
    assert (verdict.verdict, FULL in verdict.why[0]) == (word, word == "invalid")
    assert verdict.incident.mitigated_s == pytest.approx(mitigated_s, abs=0.2)
    assert verdict.faults[0].healed_s - INJECTED_S == pytest.approx(ended_s, abs=2)
