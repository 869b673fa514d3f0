"""A small file that lists the replicas that lost synced votes on this disk, so that no restart re-creates them. The log
shows such a loss only until the damaged segment is trimmed. Older releases ignore the file."""

from __future__ import annotations

from collections.abc import Mapping

import google_crc32c
import msgspec

from cluster.world import LogDirectory

NAME = "lost-votes"


def remember(directory: LogDirectory, found: Mapping[str, int]) -> dict[str, int]:
    """Durably record the highest replica id per group that recovery found to have lost votes. Return the entries of all
    restarts, or only the new ones if the file is damaged. Raises :class:`~cluster.world.DiskFailed`."""
    data = directory.read_small(NAME) or b""
    known = msgspec.json.decode(data[4:], type=dict[str, int]) if data[4:] and data[:4] == _check(data[4:]) else {}
    merged = known | {group: max(replica, known.get(group, 0)) for group, replica in found.items()}
    if merged != known:
        body = msgspec.json.encode(merged, order="sorted")
        directory.write_small(NAME, _check(body) + body)
    return merged


def _check(body: bytes) -> bytes:
    return int(google_crc32c.value(body)).to_bytes(4, "little")
