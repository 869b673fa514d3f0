"""Goes round the partitions, one at a time, and has a worker tend the archived log of those that need it.

A partition is looked at when its log has grown, and then after pauses that double, up to a few times a day: the
archive may be behind the log, and log also grows old.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from cluster.core.backups.retention import keep_from_ms
from cluster.core.backups.tasks import TaskFailed, TendLog
from cluster.node.control.backups.workers import JobProgress, Workers, family_of, now_ms
from cluster.node.control.catalog import IN_TRANSITION, Catalog

IDLE_LOOK_S = 6 * 3600.0


class LogUpkeep:
    """Schedules maintenance of each partition's archived log while this node leads the control plane."""

    def __init__(self, workers: Workers) -> None:
        self._workers = workers
        self._state = workers.state
        self._looked: dict[str, tuple[int, float, float]] = {}
        """By group: how far its log was at the last look, since when, and when the next look is due."""

    async def once(self) -> None:
        """Make one pass over the partitions, maintaining the archived logs that are due. Raises NotActing."""
        catalog, world = self._workers.acting(), self._state.world
        self._looked = {group: look for group, look in self._looked.items() if group in catalog.groups}
        for group, commit in sorted(self._state.fleet.decided_before().items()):
            now = world.now()
            before, since, due = self._looked.get(group, (0, now, now))
            if commit > before or now >= due:
                since = now if commit > before else since
                self._looked[group] = commit, since, now + min(now - since, IDLE_LOOK_S)
                try:
                    await self._tend(group)
                except TaskFailed as error:
                    world.event("snapshot-failed", group=group, why=str(error))

    async def _tend(self, group: str) -> None:
        catalog = self._workers.acting()
        table = catalog.tables.get(catalog.groups[group].table) if group in catalog.groups else None
        if table is None or table.status in IN_TRANSITION or group not in table.groups:
            return
        family = family_of(catalog, table)
        leaf = next(leaf for leaf in family.leaves if leaf.group == group)
        keep_ms = keep_from_ms(table.id, catalog.windows.get(table.id), catalog.jobs.values(), now_ms(self._state))
        whole_ms = await self._workers.run(TendLog(family, leaf, keep_ms), group, JobProgress())
        name, table_id = table.name, table.id

        def shorten(catalog: Catalog) -> dict[str, Any]:
            window = catalog.windows.get(table_id)
            if window is None or whole_ms <= window.earliest_ms(now_ms(self._state)):
                return {}
            self._state.world.event("recovery-window-shortened", table=name, group=group, since_ms=whole_ms)
            return {"windows": (replace(window, since_ms=whole_ms),)}

        if whole_ms:
            await self._state.revise(shorten)
