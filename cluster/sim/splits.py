"""Checks the partition split invariant on all groups' decided log entries, for :mod:`cluster.sim.invariants`."""

from __future__ import annotations

from cluster.core.partition import entry_kinds
from cluster.core.paxos.messages import DATA, Entry
from cluster.core.splits.lineage import Split, is_child
from cluster.node.replicas import payload


class Succession:
    """Checks that one group owns a key at a time: a parent commits nothing after its split, a child nothing before."""

    def __init__(self) -> None:
        self._ended: dict[str, Split] = {}
        self._born: dict[str, int] = {}
        """By child: the slot of its birth."""

    def decided(self, group: str, entry: Entry) -> str:
        """Check a decided log entry against the split invariant; return a violation message, or an empty string."""
        if entry.kind != DATA:
            return ""
        if group in self._ended and entry.slot > self._ended[group].slot:
            return f"{group} was split at slot {self._ended[group].slot}, and goes on with slot {entry.slot}"
        kind = payload.peek(entry.payload).kind
        if kind == entry_kinds.BIRTH:
            return self._birth(group, entry.slot, payload.split_of(payload.decode(entry.payload)))
        if group not in self._born and is_child(group):
            return f"{group} decides slot {entry.slot} before it is born"
        if kind == entry_kinds.SPLIT:
            self._ended[group] = payload.split_of(payload.decode(entry.payload))._replace(slot=entry.slot)
        return ""

    def _birth(self, group: str, slot: int, split: Split) -> str:
        end = self._ended.get(split.parent.group)
        if self._born.setdefault(group, slot) != slot:
            return f"{group} is born twice, at slots {self._born[group]} and {slot}"
        if end is None:
            return f"{group} is born while its parent {split.parent.group} has not stopped"
        if end != split:
            return f"{group} is born of a parent that was split into {end.left} and {end.right}, at slot {end.slot}"
        return ""
