"""A partition of hosts. They share no bridge, so each gets rules of its own, and the cut is not atomic."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from chaos.faults.hosts.armed import Armed
from chaos.faults.kind import Effect, Victim
from chaos.faults.network.rules import Filter
from chaos.machines.nft import NEW_ONLY
from chaos.playbook.actions import PartitionOptions

if TYPE_CHECKING:
    from chaos.faults.base import Spec
    from cluster.runtime.base import Cluster


class HostCut(Filter[PartitionOptions]):
    """One host's share. A receiver drops, since a sender would be told; the other two are the sender's."""

    takes = PartitionOptions

    def peers(self) -> Sequence[str] | None:
        return ()  # not everybody: the plan has chosen the pairs

    def rules(self) -> Mapping[str, Sequence[str]]:
        drop = "counter name hit drop"
        if self.options.how == "reset":
            return {"output": ["meta l4proto tcp counter name hit reject with tcp reset", drop]}
        return {"output": [NEW_ONLY + drop]} if self.options.how == "new" else {"input": [drop]}

    def verify(self, victim: Victim) -> Effect:
        expected = "refused" if self.options.how == "reset" else "silent"
        if self.witness is None:
            return self.stopped(victim, expected)
        # No counter is asked: the rule that stops this probe may be the other side's.
        result = self.reach(victim, timeout_s=0.6)["result"]
        return Effect.of(result == expected, f"a connection to {self.witness[0]} was {result}")


class HostPartition(Armed):
    form = HostCut
    needs_process = False

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        at_receiver = spec.options.get("how", "drop") == "drop"
        pairs = frozenset((right, left) for left, right in spec.pairs) if at_receiver else spec.pairs
        sides = tuple(sorted({left for left, _ in pairs}))
        return super().undo_record(cluster, entry_id, replace(spec, targets=sides, pairs=pairs))
