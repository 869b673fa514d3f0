"""Searches every batch of an encrypted table for plain text and for nonces that were used before, and the history for
answers that a disabled key should have prevented."""

from __future__ import annotations

import math
from typing import Final

from cluster.core.items import STAMP_BYTES, is_encrypted
from cluster.core.probes import Step, intercept
from cluster.core.shape import INDEX_SEPARATOR
from cluster.core.side import is_side
from cluster.explore.database import TABLE, SimulatedDatabase
from cluster.node.replicas import payload
from cluster.node.replicas.replica import Replica
from cluster.store.cipher import nonce_of

PLAIN: Final = b'"pk":{"S"'
"""In the JSON of every item and of every index's row."""


class Secrecy:
    """Checks an encrypted table for plain text, reused nonces, and requests served while its key was disabled."""

    def __init__(self, database: SimulatedDatabase) -> None:
        self._database = database
        self._by_nonce: dict[bytes, bytes] = {}
        self.disabled = (math.inf, 0.0)
        """The interval from all nodes confirming that the key is disabled to the request to enable it."""
        self._wrong = ""

    def watch(self, replica: Replica) -> None:
        if replica.spec.table.partition(INDEX_SEPARATOR)[0] != TABLE:
            return

        def watched(take_batch: Step, wall_ms: int) -> bytes:
            body: bytes = take_batch(wall_ms)
            self._wrong = self._wrong or self._flaw(replica.spec.group, body)
            return body

        intercept(replica.proposer, "batch-take", watched)

    def _flaw(self, group: str, body: bytes) -> str:
        images = [image for key, image in payload.decode(body).writes if image and not is_side(key)]
        if PLAIN in body or not all(map(is_encrypted, images)):
            return f"the leader of {group} proposed an item in plain text"
        for image in images:
            if self._by_nonce.setdefault(nonce_of(image), image[STAMP_BYTES:]) != image[STAMP_BYTES:]:
                return f"the leader of {group} proposed a second image with the nonce {nonce_of(image).hex()}"
        return ""

    def wrong(self) -> str:
        """Describe an encryption violation, such as a read served while the key was disabled; empty if none."""
        since, until = self.disabled
        for one in self._database.history:
            if one.observes and since < one.invoked_ns / 1e9 and one.ended_ns / 1e9 < until:
                return f"{one.op} {one.name} was served at {one.invoked_ns / 1e9:.3f} s, while the key was disabled"
        return self._wrong
