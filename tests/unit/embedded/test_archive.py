"""Controllers and the archive of an embedded cluster, whose node has an address that may be somebody else's."""

from __future__ import annotations

from pathlib import Path

import pytest

from cluster.gameday.evidence.scrub import reader_of
from cluster.runtime import embedded
from cluster.runtime.embedded import EmbeddedCluster
from cluster.runtime.state import archive_of
from cluster.topology import load


def test_nobody_is_asked_at_an_imagined_address(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    record = embedded.create(load("small"))
    assert archive_of(record) is not None, "the topology has one"
    assert reader_of(EmbeddedCluster(record, None)) is None
