"""Reads and builds TCP segments in IPv4 packets. Pure."""

from __future__ import annotations

import struct
from typing import NamedTuple

FIN, SYN, RST, PSH, ACK = 1, 2, 4, 8, 16
TCP = 6
FORGED_ID, FORGED_TTL = 0xB5B5, 213
"""Together they tell a packet that was built here from the target's own."""
_SEQUENCE_SPACE = 1 << 32

Endpoint = tuple[bytes, int]
"""An address of four bytes, and a port."""


class Segment(NamedTuple):
    """A TCP segment, read from an IPv4 packet or to be sent in one."""

    source: Endpoint
    destination: Endpoint
    sequence: int
    acknowledged: int
    flags: int
    data: bytes = b""
    """Of a large segment that was read, only the beginning."""
    size: int = 0
    """Of all its data."""
    forged: bool = False

    @property
    def end(self) -> int:
        """The sequence number that follows this segment."""
        counted_flags = bool(self.flags & SYN) + bool(self.flags & FIN)
        return (self.sequence + self.size + counted_flags) % _SEQUENCE_SPACE


def is_after(number: int, other: int) -> bool:
    """Compare sequence numbers, which wrap around."""
    return 0 < (number - other) % _SEQUENCE_SPACE < _SEQUENCE_SPACE // 2


def read_segment(beginning: bytes, length: int) -> Segment | None:
    """The segment in a packet of ``length`` bytes that begins so. None for a later fragment, or a broken packet."""
    try:
        first, identity, fragment, ttl, source, destination = struct.unpack_from(">B3xHHB3x4s4s", beginning)
        tcp_at = 4 * (first & 0xF)
        from_port, to_port, sequence, acknowledged, offset, flags = struct.unpack_from(">HHIIBB", beginning, tcp_at)
    except struct.error:
        return None
    if fragment & 0x1FFF:
        return None
    data_at = tcp_at + 4 * (offset >> 4)
    forged = (identity, ttl) == (FORGED_ID, FORGED_TTL)
    ends = (source, from_port), (destination, to_port)
    return Segment(*ends, sequence, acknowledged, flags, beginning[data_at:], max(0, length - data_at), forged)


def packet_of(segment: Segment) -> bytes:
    """A packet for a raw socket, which fills in the checksum of the IP header."""
    (source, from_port), (destination, to_port) = segment.source, segment.destination
    numbers = (segment.sequence, segment.acknowledged)
    head = struct.pack(">HHIIBBH", from_port, to_port, *numbers, 5 << 4, segment.flags, 0xFFFF)
    tail = bytes(2) + segment.data  # the urgent pointer is unused
    length = len(head) + 2 + len(tail)
    pseudo_header = source + destination + struct.pack(">HH", TCP, length)
    tcp = head + _checksum(pseudo_header + head + tail) + tail
    return struct.pack(">BxHH2xBB2x", 0x45, 20 + length, FORGED_ID, FORGED_TTL, TCP) + source + destination + tcp


def _checksum(data: bytes) -> bytes:
    """RFC 1071."""
    data += bytes(len(data) % 2)
    total: int = sum(struct.unpack(f">{len(data) // 2}H", data))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return struct.pack(">H", ~total & 0xFFFF)
