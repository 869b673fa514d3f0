"""How a MemDS node catches up with a peer or the control plane: it descends where digests differ, and copies only that.

A plan is copied into a draft, which is served once it is the other side's plan of one version. Where that changes
meanwhile, another pass copies what changed: so a large map arrives although it never stands still for long. Standings
are taken one by one, the later one winning.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from copy import copy

import msgspec

from cluster.core.metadata.perkle import Perkle, Summary
from cluster.node import calls
from cluster.node.metadata.routing_map import RoutingMap, Rows
from cluster.node.rpc import Responder, Rpc

PLAN, STANDINGS = "plan", "standings"
PREFIXES_MAX = 64
"""In one request. Its answer is then of bounded size, and the peer's look-ups do not wait for long."""
HELLO_TIMEOUT_S = 0.3
ROUND_TIMEOUT_S = 1.0

COMPARE_INSTEAD = "compare-instead"
"""How the control plane refuses MemDS a whole map."""

Question = tuple[str, list[bytes]]
"""The parameters of ``compare``: a tree, and prefixes in it."""

_answer = msgspec.msgpack.Decoder(tuple[int, list[Summary]])


def answer(routing: RoutingMap, question: Question, responder: Responder) -> None:
    """Serve the ``compare`` RPC: reply with the routing map's Merkle summaries for the requested prefixes."""
    name, prefixes = question
    tree = {PLAN: routing.plan, STANDINGS: routing.standings}.get(name)
    if routing.version < 0 or tree is None:
        responder.refuse("cold", "this node has no such map yet")
    else:
        responder.reply((routing.version, [tree.summary(prefix) for prefix in prefixes]))


class MerkleComparison:
    """Syncs the routing map through ``compare`` calls. Its methods raise :class:`~cluster.node.rpc.RpcError`."""

    def __init__(self, rpc: Rpc, routing: RoutingMap) -> None:
        self._rpc = rpc
        self._map = routing
        self._draft: Perkle | None = None
        """It outlasts a comparison that fails, so that the next one goes on from there."""
        self._drafting = asyncio.Lock()
        self.received = 0
        """Entries that others have sent, ever."""

    async def catch_up(self, peer: str) -> None:
        """Copy newer leader announcements and partition placement from another MemDS node."""
        version, _ = await self._rpc.start(peer, calls.COMPARE, (PLAN, []), HELLO_TIMEOUT_S, _answer)
        # Standings first: a node that has a plan answers, and should know who leads.
        later: list[int] = []
        await self._pass(peer, STANDINGS, self._map.standings, lambda rows: later.append(self._map.merge(rows)))
        self._tell(peer, sum(later) + await self._copy_plan(peer, version))

    async def reach(self, source: str, version: int) -> None:
        """Copy partition placement from ``source`` until the local routing map has at least ``version``."""
        self._tell(source, await self._copy_plan(source, version))

    def _tell(self, source: str, copied: int) -> None:
        if copied:
            self._rpc.world.event("map-copied", peer=source, entries=copied, version=self._map.version)

    async def _copy_plan(self, source: str, version: int) -> int:
        """Sync partition placement from ``source`` up to at least ``version``; return the number of rows copied."""
        async with self._drafting:
            copied = 0
            while self._map.version < version:
                draft = self._draft = self._draft or copy(self._map.plan)
                versions, rows = await self._pass(source, PLAN, draft, draft.update)
                copied, version = copied + rows, versions[-1]
                if min(versions) == max(versions) > self._map.version:
                    self._map.advance(version, draft)
            self._draft = None
            return copied

    async def _pass(self, source: str, name: str, ours: Perkle, take: Callable[[Rows], None]) -> tuple[list[int], int]:
        """Compare a Merkle tree with a peer's once; return each reply's version and how many rows differed."""
        versions, differed, waiting = [], 0, [b""]
        while waiting:
            asked = waiting[-PREFIXES_MAX:]
            del waiting[-PREFIXES_MAX:]
            version, summaries = await self._rpc.start(source, calls.COMPARE, (name, asked), ROUND_TIMEOUT_S, _answer)
            rows: Rows = {}
            for prefix, summary in zip(asked, summaries, strict=True):
                found, deeper = ours.compare(prefix, summary)
                self.received += len(summary.entries)
                rows.update(found)
                waiting += deeper
            take(rows)
            versions.append(version)
            differed += len(rows)
        return versions, differed
