"""Encrypts the rows that a table had before it got its key, a page for each call of the control plane.

A row keeps its stamp and its content, so it is no change to transactions, streams, indexes or other regions.
"""

from __future__ import annotations

from cluster.core.items import is_encrypted
from cluster.core.side import is_side
from cluster.node import calls
from cluster.node.replicas.term import Terms
from cluster.node.rpc import RpcError


def _is_plain(key: bytes, image: bytes | None) -> bool:
    return image is not None and not is_side(key) and not is_encrypted(image)


class LateEncryption:
    """Serves the RPC ``encrypt-rows``, which encrypts rows written before their table had a key."""

    def __init__(self, terms: Terms) -> None:
        self._terms = terms
        terms.rpc.register_async(calls.ENCRYPT_ROWS, self._encrypt, tuple[str, bytes])

    async def _encrypt(self, sender: str, params: tuple[str, bytes]) -> bytes:
        """Encrypt one page of rows from a key on; return the next key, empty at the end of the table. Idempotent."""
        group, start = params
        term = self._terms.serving(group)
        rows, rest = await term.try_read(start, term.spec.end)
        # Nothing is awaited from here until the rows are proposed: a client's write in between would be undone.
        machine, coming = term.machine, term.machine.unapplied()
        if machine.cipher is None or machine.locked or any(_is_plain(*row) for row in coming):
            raise RpcError("not-yet", group)
        # A row with a write under way gets that write once more, so that the answer waits for it.
        newest = dict(coming)
        await term.try_write([(key, machine.stored(newest.get(key, row))) for key, row in rows if _is_plain(key, row)])
        return rest or term.spec.end
