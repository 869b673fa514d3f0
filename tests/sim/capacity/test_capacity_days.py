"""The playbooks about capacity pass, and fail without what they are about."""

from __future__ import annotations

from pathlib import Path

import pytest

from chaos.engine.stop import StopRequest
from chaos.engine.system import RunOptions
from cluster.core.capacity.peaks import Peak
from cluster.gameday.planning.prepare import prepare
from cluster.gameday.plants import DIRECTORY
from cluster.gameday.simulated.day import SimulatedDay
from cluster.node.control.capacity.balancer import Balancer
from reports.rundir import Verdict

pytestmark = pytest.mark.slow

GROWN_AND_DARK = """
title: A zone grows, and goes dark
topology: shared
seed: 1
load: {rate: 30, keys: 50}
targets: {b: {select: az=b}}
method:
  - {action: grow, for: 4s, with: {in: [b]}}
  - {action: power-off, targets: b, at: 5s, for: 3s}
report: {before: 5s, after: 5s}
"""


def verdict_of(out: Path, playbook: str, plant: str | None = None) -> Verdict:
    return SimulatedDay(prepare(playbook), RunOptions("simulated", out, plant, DIRECTORY), StopRequest(), print).play()


def broken(verdict: Verdict) -> list[str]:
    return [each.name for each in (*verdict.checks, *verdict.expect) if each.result == "failed"]


@pytest.mark.parametrize("playbook", ["noisy-neighbour", "node-added", "prime-day"])
def test_the_playbook_passes(tmp_path: Path, playbook: str) -> None:
    verdict = verdict_of(tmp_path, playbook)
    assert verdict.verdict == "passed", verdict.why


def test_everybody_bursting_at_once_costs_a_table_its_share(tmp_path: Path) -> None:
    assert {"fair_share", "throttled (load, from 0 s)"} <= {
        *broken(verdict_of(tmp_path, "noisy-neighbour", "burst-at-once"))
    }


def test_a_table_that_forgets_its_peak_fails_prime_day(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Peak, "sample", lambda *_: None)
    assert "throttled (load, from 24 s)" in broken(verdict_of(tmp_path, "prime-day"))


@pytest.mark.parametrize("effect", ["confirmed", "mismatch"])
def test_an_added_node_must_fill_and_shares_its_zones_fate(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, effect: str
) -> None:
    async def idle(self: Balancer) -> None:
        return

    if effect == "mismatch":
        monkeypatch.setattr(Balancer, "step", idle)
    (tmp_path / "day.yaml").write_text(GROWN_AND_DARK)
    verdict = verdict_of(tmp_path, str(tmp_path / "day.yaml"))
    assert [fault.effect for fault in verdict.faults] == [effect, "confirmed"], verdict.why
    assert "storage-b2" in verdict.faults[1].targets
    assert broken(verdict) == []
