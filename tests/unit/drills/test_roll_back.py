"""The undo of a fault that has deployed a changed Compose file."""

from unittest.mock import Mock

import pytest

from chaos.faults.changes.rollout import BEFORE, roll_back
from chaos.machines.docker.compose import PlayersProject


def document(**variables):
    return {"services": {"web": {"image": "shop", "environment": variables}}}


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.setattr("chaos.machines.state_dir.copies", lambda: tmp_path)
    (tmp_path / "bs123456").mkdir()
    project = PlayersProject("bs123456")
    project.begin_history(document(HOST="db"), document(HOST="wrong"))
    project.write(document(HOST="db"), BEFORE)
    project.compose = Mock()
    return project


def test_what_the_players_have_added_stays(project):
    project.write(document(HOST="wrong", DEBUG="1"))
    roll_back(Mock(project=project), "history/2.yaml", ["web"])
    assert project.read() == document(HOST="db", DEBUG="1")


@pytest.mark.parametrize("half_edited", ["services: {web: [", "services:\n  web:\n"])
def test_a_file_that_the_players_have_broken_is_replaced(project, half_edited):
    project.file.write_text(half_edited)
    roll_back(Mock(project=project), "history/2.yaml", ["web"])
    assert project.read() == document(HOST="db")
    project.compose.assert_called_once()
