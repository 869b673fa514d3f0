"""The scrub's procedure for one group, against nodes that are only said to be there."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from cluster.node.rpc import RpcError
from cluster.node.storage.scrub_group import Scrubbed, scrub_group

MEMBERS = ["storage-a1", "storage-b1", "storage-c1"]


class HandingOver:
    """Implements ``Calls``: the leader has stepped down, and its successor leads from ``elected_s`` on."""

    def __init__(self, elected_s: float) -> None:
        self.time = 0.0
        self.elected_s = elected_s

    async def call(self, node: str, method: str, params: Any, timeout_s: float) -> Any:
        if method == "digest":
            return {"slot": params["slot"], "digest": "same"}
        assert method == "barrier"
        if node != "storage-b1" or self.time < self.elected_s:
            raise RpcError("not-leader", node)
        return {"slot": 7}

    async def sleep(self, seconds: float) -> None:
        self.time += seconds

    def now(self) -> float:
        return self.time


class LargePartition(HandingOver):
    """Each replica holds 100 MiB; that of zone c has its digest after ``digest_s``."""

    def __init__(self, digest_s: float) -> None:
        super().__init__(0.0)
        self.digest_s = digest_s

    async def call(self, node: str, method: str, params: Any, timeout_s: float) -> Any:
        if (node, method) == ("storage-c1", "digest"):
            self.time = min(self.time + params["timeout_s"], self.digest_s)
            if self.time < self.digest_s:
                raise RpcError("not-yet")
        return await super().call(node, method, params, timeout_s) | {"bytes": 100 << 20}


@pytest.mark.parametrize(("digest_s", "missing"), [(110, {}), (130, {"storage-c1": "not-yet"})])
def test_the_time_for_a_digest_fits_the_size(digest_s: float, missing: dict[str, str]) -> None:
    assert asyncio.run(scrub_group(LargePartition(digest_s), "g", "storage-b1", MEMBERS)).missing == missing


def scrubbed(elected_s: float) -> Scrubbed:
    return asyncio.run(scrub_group(HandingOver(elected_s), "g", "storage-a1", MEMBERS))


def test_a_hand_over_is_waited_for() -> None:
    result = scrubbed(elected_s=0.4)
    assert (result.error, result.slot) == (None, 7)
    assert [answer.digest for answer in result.answers] == ["same"] * 3


def test_a_group_that_nobody_leads_is_told_of_with_what_its_last_leader_said() -> None:
    assert scrubbed(elected_s=1e9).error == "no barrier: not-leader: storage-a1"


@pytest.mark.parametrize("broken", ["barrier", "digest"])
def test_a_bug_is_not_taken_for_a_node_that_does_not_answer(broken: str) -> None:
    class Buggy(HandingOver):
        async def call(self, node: str, method: str, params: Any, timeout_s: float) -> Any:
            if method == broken:
                raise TypeError
            return await super().call(node, method, params, timeout_s)

    with pytest.raises(TypeError):
        asyncio.run(scrub_group(Buggy(0.0), "g", "storage-b1", MEMBERS))
