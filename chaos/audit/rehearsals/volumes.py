"""Compares every file of a copy's volumes before a backup and after its restore.

Any of them may hold a key or a setting, whatever it is called, and whoever mounts it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import NamedTuple

from blackstart._shared.phrases import shortened
from chaos.audit.copy.container import Content
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.data.files import EVER, File
from chaos.audit.model.layout import Layout, VolumeRef

SQLITES_OWN = ("-wal", "-shm", "-journal")

Files = Mapping[str, Content]
"""By path."""


class Versions(NamedTuple):
    """The files of one volume at four moments of a restore."""

    before_backup: Files
    after_backup: Files
    restored: Files
    started: Files
    """A start may make a file again, or rightly change one that was restored."""

    @property
    def lasting(self) -> list[str]:
        return sorted(self.before_backup.keys() & self.after_backup.keys())

    def is_back(self, path: str) -> bool:
        earlier = self.before_backup[path], self.after_backup[path]
        return self.restored.get(path) in earlier or self.started.get(path) in earlier

    def is_alive(self, path: str) -> bool:
        """Whether a sound backup may hold it with other bytes than we have seen."""
        return self.before_backup[path].is_sqlite or self.before_backup[path] != self.after_backup[path]

    def differences(self, *, is_read: bool) -> Iterator[str]:
        """Why the volume is not known to be restored. If a journey reads it, that judges the files that are alive."""
        others = [path for path in self.lasting if not self.is_back(path)]
        if is_read:
            others = [path for path in others if not path.endswith(SQLITES_OWN)]
            others = [path for path in others if not (path in self.restored and self.is_alive(path))]
        present = self.restored.keys() | self.started.keys()
        if missing := [path for path in others if path not in present]:
            yield f"the restore does not bring back {shortened(missing)}"
        if changed := [path for path in others if path in present]:
            yield f"the content of {shortened(changed)} differs after the restore"


def places_to_compare(sandbox: Sandbox, layout: Layout) -> list[VolumeRef]:
    """One mount of everything that can be written to, that of a service rather than of a job.

    What stores write to is left out: one that the journeys do not test is a gap of its own.
    """
    storage = sandbox.storage
    stores = filter(layout.store_of, layout.services)
    taken = {disk for name in stores for path in storage.disks_of(name) for disk in storage.disks_at(name, path)}
    places = []
    for name in sorted(storage.mounts, key=lambda name: (name not in layout.services, name)):
        for path, source in storage.writable_sources_of(name).items():
            if source not in taken:
                taken.add(source)
                places.append((name, path))
    return places


def is_read(sandbox: Sandbox, layout: Layout, place: VolumeRef, with_data: Collection[VolumeRef]) -> bool:
    """Whether a journey has noticed a planted loss at one of the compared places ``with_data``.

    Without controls, as in a user's playbook, it is known only if the writes can be nowhere else.
    """
    if not layout.journeys_data:
        return len(with_data) == 1 and not _stores(sandbox, layout)
    disks_at = sandbox.storage.disks_at
    read = {disk for noticed in layout.journeys_data for disk in disks_at(*noticed)}
    return not read.isdisjoint(disks_at(*place))


def stores_in_doubt(sandbox: Sandbox, layout: Layout, with_data: Collection[VolumeRef]) -> list[VolumeRef]:
    """Without controls, the stores that a backup could forget unnoticed, since the writes may be elsewhere."""
    stores = _stores(sandbox, layout)
    if layout.journeys_data or len(stores) + len(with_data) == 1:
        return []
    return stores


def _stores(sandbox: Sandbox, layout: Layout) -> list[VolumeRef]:
    """The first volume of each store that has something to lose."""
    names = [name for name in layout.services if (store := layout.store_of(name)) and store.keeps_data]
    return [(name, path) for name in names for path in sandbox.storage.disks_of(name)[:1]]


def written_data(sandbox: Sandbox, place: VolumeRef) -> Files:
    """The data at a place, without the files that a bind mount has brought from the project."""
    is_bind = sandbox.storage.is_from_host(*place)
    files = sandbox.contents(*place, sandbox.reset_wall_s if is_bind else EVER)
    return {path: one for path, one in files.items() if File(path, place[1], 0, one.is_sqlite).is_data}
