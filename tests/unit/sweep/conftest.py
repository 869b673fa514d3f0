import pytest


@pytest.fixture(autouse=True)
def no_pause_between_controls(monkeypatch):
    monkeypatch.setattr("blackstart.sweep.judge.PAUSE_S", 0)
