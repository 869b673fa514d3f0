"""The end of a simulated load."""

from pathlib import Path

import pytest

from chaos.engine.stop import StopRequest
from chaos.engine.system import RunOptions
from cluster.gameday.planning.prepare import prepare
from cluster.gameday.simulated.day import SimulatedDay

PLAYBOOK = """
title: Nothing waits
topology: lean
load: {rate: 120, users: 12, floor: 1, keys: 30}
canaries: {enabled: false}
method: [{action: human, prompt: p}]
report: {before: 1s, after: 1100ms}
"""


@pytest.mark.long
def test_what_falls_due_after_the_end_of_the_load_is_not_counted_as_never_sent(tmp_path: Path) -> None:
    (playbook := tmp_path / "calm.yaml").write_text(PLAYBOOK)
    options = RunOptions("simulated", tmp_path, None, None)
    verdict = SimulatedDay(prepare(str(playbook), seed=1), options, StopRequest(), lambda event: None).play()
    assert verdict.load.operations > 0
    assert verdict.load.skipped == 0
