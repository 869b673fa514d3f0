"""Encrypts the rows that a table had before it got its key, a page for each call of the control plane.

A row keeps its stamp and its content, so it is no change to transactions, streams, indexes or other regions.
"""

from __future__ import annotations

from cluster.core.items import is_encrypted
from cluster.core.side import is_side
from cluster.node.replicas.answers import not_leader, replica_of
from cluster.node.replicas.host import ReplicaHost
from cluster.node.rpc import RpcError
from cluster.node.storage.range_reads import read_rows


def _is_plain(key: bytes, image: bytes | None) -> bool:
    return image is not None and not is_side(key) and not is_encrypted(image)


class LateEncryption:
    """Serves the RPC ``encrypt-rows``, which encrypts rows written before their table had a key."""

    def __init__(self, host: ReplicaHost) -> None:
        self._host = host
        host.rpc.register_async("encrypt-rows", self._encrypt, tuple[str, bytes])

    async def _encrypt(self, sender: str, params: tuple[str, bytes]) -> bytes:
        """Encrypt one page of rows from a key on; return the next key, empty at the end of the table. Idempotent."""
        group, start = params
        replica = replica_of(self._host, group)
        page = await read_rows(self._host, replica, start, replica.spec.end)
        # Nothing is awaited from here until the rows are proposed: a client's write in between would be undone.
        if not replica.serving:
            raise not_leader(replica)
        proposer = replica.proposer
        coming = proposer.unapplied()
        if page is None or proposer.cipher is None or proposer.locked or any(_is_plain(*row) for row in coming):
            raise RpcError("not-yet", group)
        rows, rest = page
        # A row with a write under way gets that write once more, so that the answer waits for it.
        newest = dict(coming)
        writes = [(key, proposer.stored(newest.get(key, image))) for key, image in rows if _is_plain(key, image)]
        if writes and await replica.write(writes):
            raise RpcError("not-yet", group)
        return rest or replica.spec.end
