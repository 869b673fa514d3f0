"""The privileged helper container of a user without root."""

from unittest.mock import MagicMock

import pytest

from chaos.machines.docker import helper
from chaos.machines.errors import RuntimeFailed


@pytest.fixture
def api(monkeypatch):
    """An engine that only keeps the names of its containers."""
    api = MagicMock(containers=set())
    api.create_container.side_effect = lambda image, name, **_: api.containers.add(name) or {"Id": name}
    api.remove_container.side_effect = lambda name, force: api.containers.discard(name)
    api.logs.return_value = b"its last words"
    monkeypatch.setenv("BLACKSTART_HELPER", "1")
    monkeypatch.setattr(helper, "Images", MagicMock())
    return api


@pytest.mark.parametrize(("is_running", "cause"), [(False, "has stopped"), (True, "gave no answer")])
def test_one_that_does_not_answer_is_removed_and_the_error_says_why(api, tmp_path, monkeypatch, is_running, cause):
    monkeypatch.setattr(helper, "START_TIMEOUT_S", 0)
    api.inspect_container.return_value = {"State": {"Running": is_running}}
    with pytest.raises(RuntimeFailed, match=f"{cause}.*\nits last words"):
        helper.host_for(api, "bs1", tmp_path)
    assert api.containers == set()


def test_ctrl_c_during_its_start_removes_it(api, tmp_path):
    api.inspect_container.side_effect = KeyboardInterrupt
    with pytest.raises(KeyboardInterrupt):
        helper.host_for(api, "bs1", tmp_path)
    assert api.containers == set()


def test_one_that_answers_stays(api, tmp_path, monkeypatch):
    monkeypatch.setattr(helper, "answers", lambda host: bool(api.containers))
    helper.host_for(api, "bs1", tmp_path)
    assert api.containers == {"bs1-helper"}
