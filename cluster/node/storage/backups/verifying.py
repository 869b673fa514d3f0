"""Compares a partition with what a restore would make of its archive, in bounded memory."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from cluster.core.archive import ChainOwner, Damaged
from cluster.core.backups.cut import Cut, Family
from cluster.core.backups.tasks import scratch_prefix
from cluster.core.splits.lineage import Range, Split, is_child
from cluster.node.replicas import payload
from cluster.node.replicas.term import Term
from cluster.node.storage.backups.archived_log import ArchivedLog
from cluster.node.storage.backups.replay import Replay
from cluster.node.storage.backups.workbench import Workbench
from cluster.store.digest import Digest, Digester

ARCHIVED_WAIT_S = 30.0


class ArchiveCheck:
    """Implements :class:`cluster.node.storage.verification.Check`. One runs at a time on a node."""

    def __init__(self, workbench: Callable[[str], Workbench]) -> None:
        self._workbench = workbench

    def applies(self, term: Term) -> bool:
        return True

    async def run(self, term: Term, digest: Digest) -> str:
        scratch = scratch_prefix(term.config.cluster, f"scrub-{term.config.name}")
        bench, spec, slot = self._workbench(f"{scratch}/"), term.spec, digest.position
        deadline = term.world.now() + ARCHIVED_WAIT_S
        await term.until(lambda: (bench.partitions.archived(spec.group) or 0) >= slot or term.world.now() > deadline)
        leaf, digester = Range(spec.group, spec.start, spec.end), Digester()
        splits = await _ancestry(bench, spec.table, leaf)
        cut = Cut({split.parent.group: split.slot for split in splits} | {spec.group: slot})
        async for page in Replay(bench, Family(spec.table, (leaf,), splits), leaf, cut).rows():
            await bench.compute(digester.add, page)
        for name in await bench.store.list(scratch):  # also what an interrupted check has left
            await bench.store.remove(name)
        if digester.digest(slot).digest == digest.digest:
            return ""
        problem = f"the archive gives other rows than the replicas at slot {slot}"
        term.world.event("archive-disagrees", group=spec.group, by="scrub", first=slot, slot=slot, detail=problem)
        return problem


async def _ancestry(bench: Workbench, table: str, group: Range) -> tuple[Split, ...]:
    """The splits that led to a group, oldest first, from the first entry of each log. Where that entry has expired, a
    snapshot stands for all before it."""
    if is_child(group.group):
        log = await ArchivedLog.open(bench, ChainOwner(bench.cluster, table, *group))
        with suppress(Damaged):  # the replay raises it again if it needs this part
            async for segment in log.segments(None, await log.end()):
                for _, first in await log.entries(segment):
                    birth = payload.split_of(first)
                    return (*await _ancestry(bench, table, birth.parent), birth)
    return ()
