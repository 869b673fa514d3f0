"""Alarms of a simulated game day whose canaries have a timeout of many windows."""

from __future__ import annotations

from pathlib import Path

from chaos.engine.stop import StopRequest
from chaos.engine.system import RunOptions
from cluster.gameday.planning.prepare import prepare
from cluster.gameday.simulated.day import SimulatedDay

PLAYBOOK = """
version: 1
title: A router hangs
topology: small
load: {profile: mixed, rate: 12, users: 12, floor: 1, keys: 30}
canaries: {interval: 1s, window: 3s, timeout: 48s}
targets: {router: {select: "role=router,az=b"}}
method: [{action: pause, targets: router, at: 1s, for: 15s}]
expect: {alarms: [{name: cfa-zone-b, within: 13s}], quiet: [cfa-zone-a]}
report: {before: 2s, after: 2s}
"""


def test_overdue_probes_raise_the_alarm_in_time_and_the_checkers_agree(tmp_path: Path) -> None:
    (playbook := tmp_path / "hang.yaml").write_text(PLAYBOOK)
    options = RunOptions("simulated", tmp_path, None, None, keep=False)
    verdict = SimulatedDay(prepare(str(playbook), seed=1), options, StopRequest(), lambda event: None).play()
    assert [one.result for one in verdict.expect if one.name.startswith("alarm ")] == ["ok", "ok"]
    assert [check.result for check in verdict.checks if check.name in ("alarms", "canaries")] == ["ok", "ok"]
