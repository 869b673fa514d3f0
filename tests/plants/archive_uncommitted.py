"""A leader archives what it has proposed and not committed, once that has been stuck for a moment."""

from __future__ import annotations

from cluster.core.archive import Cutter
from cluster.core.paxos.messages import Entry
from cluster.core.probes import Step, intercept
from cluster.node.archive.archiver import Archiver
from cluster.node.archive.lane import ArchiveLane, Segment
from cluster.node.process import Node
from cluster.node.replicas.replica import Replica

STUCK_S = 0.4


def install(node: Node) -> None:
    archiver = getattr(node.role, "archiver", None)
    if not isinstance(archiver, Archiver):
        return
    since: dict[str, tuple[int, float]] = {}
    taken: dict[tuple[str, int, int], list[Entry]] = {}

    def entries(decided: Step, replica: Replica, first: int, last: int) -> list[Entry]:
        return taken.get((replica.spec.group, first, last)) or decided(replica, first, last)

    def planted(cut: Step, lane: ArchiveLane) -> Segment | None:
        found = cut(lane)
        group, now = lane.replica.group, node.world.now()
        commit, began = since.get(group.name, (-1, now))
        if group.last_slot <= group.commit or commit != group.commit:
            since[group.name] = (group.commit, now)
            return found
        if found is None and now - began >= STUCK_S and lane.replica.leading and lane.cutter.first <= group.last_slot:
            whole = group._state.log.slice(lane.cutter.first, group.last_slot)
            taken[group.name, whole[0].slot, whole[-1].slot] = whole
            lane.cutter = Cutter(lane.cutter.first, lane.cutter.span_ms)
            lane.whole = found = Segment(whole, 0, 0, now)
        return found

    intercept(archiver, "segment-cut", planted)
    intercept(archiver, "segment-read", entries)
