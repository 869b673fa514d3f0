"""Options that belong elsewhere are refused before anything is started."""

import pytest

from chaos import cli


@pytest.mark.parametrize("command", ["plan", "run"])
def test_a_private_copy_needs_a_target_file(command, capsys):
    assert cli.run([command, "az-power-off", "--compose", "compose.yaml"]) == 2
    assert "--compose needs --targets" in capsys.readouterr().err


def test_a_scenario_is_not_taken_for_a_compose_file(tmp_path, capsys):
    (tmp_path / "seed.yaml").write_text("# reduced\nexplore: 2\nseed: 1\n")
    assert cli.run(["explore", str(tmp_path / "seed.yaml")]) == 2
    assert "blackstart explore --replay" in capsys.readouterr().err
