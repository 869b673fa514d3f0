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


def test_a_promise_that_can_never_pass_is_refused_before_any_copy(tmp_path, capsys):
    (tmp_path / "targets.yaml").write_text(
        """
        compose: ${BLACKSTART_PROJECT}
        nodes: {a: {role: db}, b: {role: db}}
        roles: {db: {leader: {tcp: 1}}}
        load: {client: redis, follow-leader: all}
        consistency: eventual
        explore: {survives: [crash]}
        """
    )
    assert cli.run(["explore", "--targets", str(tmp_path / "targets.yaml")]) == 2
    assert "follow-leader: all" in capsys.readouterr().err


def test_the_time_for_shrinking_is_a_duration(capsys):
    assert cli.run(["explore", "compose.yaml", "--shrink-for", "soon"]) == 2
    assert "--shrink-for" in capsys.readouterr().err
