"""A history that loses its end after the run, together with the load's statistics."""

import os
import shutil

from chaos import cli
from reports.judges.judge import gather, judge
from reports.rundir import RunDir

PLAYBOOK = """
version: 1
title: A short pause
topology: small
seed: 1
canaries: {enabled: false}
load: {rate: 20, keys: 5}
targets: {one: {select: role=memds, mode: one}}
method: [{name: pause, action: pause, targets: one, for: 1s}]
report: {before: 2s, after: 2s}
"""


def test_a_history_that_lacks_its_last_byte_or_a_file_is_invalid(tmp_path):
    (tmp_path / "short.yaml").write_text(PLAYBOOK)
    assert cli.run(["run", str(tmp_path / "short.yaml"), "--runtime", "simulated", "--out", str(tmp_path)]) == 0
    run = RunDir.open(next(tmp_path.glob("*/history")).parent)
    shutil.rmtree(run.load)
    assert judge(gather(run)).verdict == "passed"
    file = min(run.history.glob("*.log"))
    for damage in (lambda: os.truncate(file, file.stat().st_size - 1), file.unlink):
        damage()
        verdict = judge(gather(run))
        assert verdict.verdict == "invalid"
        assert any(file.name in why and "truncated or removed" in why for why in verdict.why)
