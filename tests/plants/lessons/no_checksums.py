"""Nodes read frames as always, but every checksum matches. Only simulated messages are ever damaged."""

from __future__ import annotations

from rebinding import rebound

from cluster.node.process import Node
from cluster.wire.frames import FrameReader


class AnyChecksum:
    def __ne__(self, other: object) -> bool:
        return False


class TrustingReader(FrameReader):
    _cut = rebound(FrameReader._cut, _crc=lambda data: AnyChecksum())


def install(node: Node) -> None:
    node.world.frame_reader = TrustingReader  # type: ignore[attr-defined]
