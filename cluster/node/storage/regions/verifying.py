"""Compares a partition of a global table with the same keys in each other region, a page at a time.

Regions share no log position, and a write in flight is a legitimate difference. So an item counts only if it differs in
the same way in two readings.
"""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.core.routing import Route
from cluster.node import calls
from cluster.node.replicas.term import Term
from cluster.node.rpc import RpcError
from cluster.store.digest import Digest

CALL_TIMEOUT_S = 10.0
PAGE_PAUSE_S = 0.05
APART_S = 10.0
SUSPECTS_MAX = 100

_routes = msgspec.msgpack.Decoder(tuple[int, list[tuple[str, Route]]])


class RegionCheck:
    """Implements :class:`cluster.node.storage.verification.Check`."""

    def applies(self, term: Term) -> bool:
        return bool(_regions(term))

    async def run(self, term: Term, digest: Digest) -> str:
        for region in _regions(term):
            suspects: dict[bytes, Any] = {}
            start: bytes | None = term.spec.start
            while start is not None:
                found, start = await _differences(term, region, start)
                suspects |= found
                if suspects and (start is None or len(suspects) >= SUSPECTS_MAX):
                    await term.sleep(APART_S)
                    for key, sums in suspects.items():
                        if (await _differences(term, region, key))[0].get(key) == sums:
                            return f"items differ from those in {region} for {APART_S:g} s or longer"
                    suspects.clear()
        return ""


def _regions(term: Term) -> list[str]:
    stream = term.machine.stream
    return [link.region for link in stream.links] if stream is not None and stream.own is not None else []


async def _differences(term: Term, region: str, start: bytes) -> tuple[dict[bytes, Any], bytes | None]:
    """The differing items in the page from a key on, and the next key, or None at the end of the partition."""
    rpc, spec = term.rpc, term.spec
    nodes = term.config.abroad(region, "memds")
    memds = nodes[term.world.rng.randrange(0, len(nodes))]
    _, routes = await rpc.start(memds, calls.LOOKUP, [(spec.table, start)], CALL_TIMEOUT_S, _routes)
    if not routes or not (route := routes[0][1]).leader:
        raise RpcError("no-leader", region)
    ours, our_next = await rpc.call(term.config.name, calls.ITEM_SUMS, (spec.group, start), CALL_TIMEOUT_S)
    theirs, their_next = await rpc.call(route.leader, calls.ITEM_SUMS, (route.group, start), CALL_TIMEOUT_S)
    await term.sleep(PAGE_PAUSE_S)
    end = min(filter(None, (our_next, their_next, route.end, spec.end)), default=b"")
    pairs = {key: (ours.get(key), theirs.get(key)) for key in ours | theirs if not end or key < end}
    return {key: pair for key, pair in pairs.items() if pair[0] != pair[1]}, None if end == spec.end else end
