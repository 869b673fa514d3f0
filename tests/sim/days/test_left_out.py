"""What a playbook leaves unchecked, or the simulator cannot play, is not held against its run."""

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


def play_with_the_shop(folder, rate):
    day = DAY.replace("rate: 40", f"rate: {rate}, locustfile: shop")
    (folder / "day.yaml").write_text(day)
    return cli.run(["run", str(folder / "day.yaml"), "--runtime", "simulated", "--seed=1", f"--out={folder}"])


@pytest.mark.long
def test_the_simulator_plays_without_a_locustfile_and_says_so(tmp_path, capsys):
    assert play_with_the_shop(tmp_path, rate=40) == 0
    (report,) = tmp_path.glob("*/report.html")
    for text in ("".join(capsys.readouterr()), report.read_text()):
        assert "cannot run a locustfile, so this game day is played without shop" in " ".join(text.split())


def test_the_simulator_refuses_a_playbook_whose_only_load_is_a_locustfile(tmp_path, capsys):
    assert play_with_the_shop(tmp_path, rate=0) == 2
    assert "--runtime embedded" in capsys.readouterr().err
