"""A release that brings a format, for the tests of activations while the release before has the newest one too."""

from __future__ import annotations

import pytest

from cluster.core.formats import OLDEST

NEXT = OLDEST + 1
READERS_OF_NEWEST = (
    "cluster.commands.cluster.formats",
    "cluster.explore.settled",
    "cluster.node.control.activation",
    "cluster.node.process",
    "cluster.node.replicas.groups",
    "cluster.store.superblock",
)


def bring_next_format(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in READERS_OF_NEWEST:
        monkeypatch.setattr(f"{module}.NEWEST", NEXT)
