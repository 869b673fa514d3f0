"""Computes disk corruption. Pure: it reads files through :class:`DataFiles` and writes nothing.

The modes model real disk failures: ``bit-flip``; ``chunk-copy``: a sector has data from elsewhere in the file (a
misdirected write); ``old-chunk``: it has its previous content (a lost write); ``truncate``: the end of the file is
lost; ``helix``: each replica of a group has a flipped bit, no two in the same place.
"""

from __future__ import annotations

import base64
import hashlib
import random
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, Literal

from blackstart.capabilities import Damage, DataFiles

DamageSite = Literal["btree", "log", "archive"]
Mode = Literal["bit-flip", "chunk-copy", "old-chunk", "truncate", "helix"]

SECTOR_BYTES = 512

HASH_BYTES = 16


@dataclass(frozen=True, slots=True)
class DamageRequest:
    """The options of a ``bit-rot`` action, from which the corruption of a node's files is computed."""

    place: DamageSite
    mode: Mode
    of: str
    """Table or group to choose from; empty for any group of a table."""
    space: Literal["live", "free"]
    count: int
    """Places on each target."""


def fingerprint(data: bytes) -> str:
    """Hash a file's byte range to detect changes. Duplicated in ``hostops.damage``, which is standalone."""
    return hashlib.blake2b(data, digest_size=HASH_BYTES).hexdigest()


def read_range(files: DataFiles, name: str, offset: int, length: int) -> bytes | None:
    """Read a byte range of a node's data file; None if the file is gone."""
    return files.read(name, offset, length) if name in files.list() else None


def make(
    name: str,
    node: str,
    wanted: DamageRequest,
    extent: Any,
    files: DataFiles,
    others: Iterable[Any],
    rng: random.Random,
) -> Damage:
    """Choose the bytes to corrupt within a file extent, and compute their new content without writing it."""
    if wanted.mode == "truncate":
        end = files.list()[extent.file]
        offset, length = extent.offset + extent.length // 2, end - extent.offset - extent.length // 2
        before = files.read(extent.file, offset, length)
        after = b""
    else:
        start = rng.randrange(0, max(1, extent.length), SECTOR_BYTES)
        offset, length = extent.offset + start, min(SECTOR_BYTES, extent.length - start)
        before = files.read(extent.file, offset, length)
        after = changed(wanted.mode, before, extent, start, files, others, rng)
    return Damage(
        name, node, extent.file, wanted.mode, wanted.place, offset, len(before), fingerprint(before),
        fingerprint(after), base64.b64encode(after).decode(), extent.live, extent.what, extent.groups,
        (extent.offset, extent.length),
    )  # fmt: skip


def changed(
    mode: str, before: bytes, extent: Any, start: int, files: DataFiles, others: Iterable[Any], rng: random.Random
) -> bytes:
    """A sector's corrupted content. Falls back to a bit flip if the mode would change nothing."""
    after = before
    if mode == "chunk-copy":
        for other in others:
            if other.offset != extent.offset and other.file == extent.file:
                after = files.read(extent.file, other.offset + start, len(before)).ljust(len(before), b"\0")
                if after != before:
                    break
    elif mode == "old-chunk":
        # A lost write that extended the file leaves zeros.
        older = extent.older
        after = bytes(len(before)) if older is None else files.read(extent.file, older + start, len(before))
    if after != before:
        return after
    at = rng.randrange(len(before))
    return before[:at] + bytes([before[at] ^ 1 << rng.randrange(8)]) + before[at + 1 :]
