"""What a playbook leaves unchecked is not held against its run."""

import pytest

from chaos import cli

DAY = """
title: No time for a scrub
load: {rate: 40, keys: 20}
targets: {one: {select: node=gac-a}}
method: [{action: restart, targets: one, for: 1s}]
verify: {scrub: none}
report: {before: 2s, after: 12s}
"""


@pytest.mark.slow
def test_a_cluster_with_an_archive_passes_without_a_scrub(tmp_path):
    (tmp_path / "day.yaml").write_text(DAY)
    assert cli.run(["run", str(tmp_path / "day.yaml"), "--runtime", "simulated", "--seed=1", f"--out={tmp_path}"]) == 0
