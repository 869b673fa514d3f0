from types import SimpleNamespace

import pytest

from chaos.kubernetes import permissions, site
from tests.unit.kubernetes.namespace import Namespace


@pytest.fixture
def namespace(tmp_path, monkeypatch):
    made = Namespace(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.setattr(site, "Api", lambda _: made)
    watch = SimpleNamespace(pods=lambda: made.pods, labelled=lambda _: [], last_seen=made.pods.get)
    monkeypatch.setattr(site, "PodWatch", lambda *_: watch)
    monkeypatch.setattr(permissions, "require", lambda *_: None)
    for name, zone in {"one": "a", "two": "a", "three": "b"}.items():
        made.add(name, zone)
    return made
