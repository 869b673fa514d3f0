"""Finds out where the services of a running copy keep files, and which of these the experiments can judge."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from chaos.audit.copy.container import Container
from chaos.audit.copy.sandbox import Sandbox
from chaos.audit.data.files import DATA, EVER, File, databases_in, declared_places, is_disposable, written_files
from chaos.audit.data.integrity import Unchecked, damage_in
from chaos.audit.model.layout import Layout, Volume
from chaos.audit.planning import gaps
from chaos.audit.planning.gaps import Gap

DATABASES_MAX = 20
"""For each volume."""
LOG_FILES_MAX = 4


class Changed(NamedTuple):
    """A data file that a service has changed in one of its volumes."""

    service: str
    volume: str
    path: str


def changed_data(sandbox: Sandbox, since_wall_s: float) -> set[Changed]:
    changed = set()
    for name, (container, *_) in sandbox.running().items():
        files = written_files(sandbox, container, since_wall_s, layer=False)
        changed |= {Changed(name, file.place, file.path) for file in files if file.is_data}
    return changed


class VolumeSurvey:
    """Finds where a private copy's services keep data, in volumes or undeclared, and adds it to the audit's layout.

    ``by_load`` is what the load has written.
    """

    def __init__(self, sandbox: Sandbox, layout: Layout, by_load: Collection[Changed]) -> None:
        self.gaps: list[Gap] = []
        self._sandbox = sandbox
        self._layout = layout
        self._by_load = {(file.service, file.volume) for file in by_load}
        self._claimed: set[tuple[str, str]] = set()
        """The mounts of shared volumes whose experiments strike another service."""

    def run(self) -> None:
        running = self._sandbox.running()
        undeclared = {}
        for name in self._in_order_of_claim():
            service = self._layout.services[name]
            service = self._layout.services[name] = replace(service, jobs=self._jobs_beside(name))
            if name not in running or (service.store is not None and not service.store.keeps_data):
                continue
            container = running[name][0]
            files = written_files(self._sandbox, container)
            # A database that came with a bind mount is data, also if nothing has written to it yet.
            volumes = tuple(self._volumes(name, container, {*files, *databases_in(self._sandbox, container)}))
            # A store's *.log may well be its journal.
            logs = () if service.store else tuple(file.path for file in files if file.path.endswith(".log"))
            self._layout.services[name] = replace(service, volumes=volumes, log_files=logs[:LOG_FILES_MAX])
            if paths := self._undeclared(name, container, files):
                undeclared[name] = paths
            self._note_anonymous(name, container, files, paths)
        self._layout.undeclared = undeclared

    def _in_order_of_claim(self) -> list[str]:
        """The experiments on a shared volume are named after a store, or else after a service with a port."""
        services = self._layout.services
        return sorted(services, key=lambda name: (services[name].store is None, not services[name].port))

    def _jobs_beside(self, name: str) -> tuple[str, ...]:
        storage = self._sandbox.storage
        sharers = {use.service for path in storage.disks_of(name) for use in storage.sharers(name, path)}
        return tuple(sorted(sharers - self._layout.services.keys()))

    def _volumes(self, name: str, container: Container, files: Collection[File]) -> list[Volume]:
        """The volumes that the service has written to, those with data first."""
        store = self._layout.store_of(name)
        volumes = []
        for mount in container.mounts:
            path = mount.path
            if not mount.is_writable or (name, path) in self._claimed or (store is not None and path == store.data):
                continue
            inside = list({file.path: file for file in sorted(files) if file.place == path}.values())
            if inside and (volume := self._volume(name, container, path, inside)):
                volumes.append(volume)
            if not any(file.is_data for file in inside):
                self._note_without_data(name, path, is_written=bool(inside))
        return sorted(volumes, key=lambda volume: (not volume.databases, not volume.has_data))

    def _note_without_data(self, name: str, path: str, *, is_written: bool) -> None:
        """A volume may be there for data that the load has not made."""
        mounts = [mount for mount in self._sandbox.project.services[name]["volumes"] if mount["target"] == path]
        if self._layout.store_of(name) is None and _awaits_data(path, *mounts[:1]):
            self._claim(name, path)
            is_optional = self._may_be_left_out(path)
            is_anonymous = not any(mount["source"] for mount in mounts)
            self.gaps.append(gaps.of_unwritten_volume(name, path, is_optional=is_optional, is_anonymous=is_anonymous))
        elif is_written:
            self.gaps.append(gaps.of_disposable_volume(name, path))

    def _may_be_left_out(self, path: str) -> bool:
        """The user's journeys say what matters, but not so far as to pass over what is named like data."""
        traffic = self._layout.traffic
        return bool(traffic.journeys.keys() - traffic.generated.keys()) and not DATA.search(f"{path}/")

    def _claim(self, name: str, path: str) -> list[str]:
        """Take a volume for one service. Returns the other services that keep it mounted."""
        uses = self._sandbox.storage.sharers(name, path)
        self._claimed.update((use.service, use.path) for use in uses)
        return sorted({use.service for use in uses} & self._layout.services.keys())

    def _volume(self, name: str, container: Container, path: str, files: Sequence[File]) -> Volume | None:
        """None if its power cannot be cut by way of this service."""
        data = [file for file in files if file.is_data]
        if path not in self._sandbox.storage.disks_of(name):
            if data:
                self.gaps.append(gaps.of_volume_without_disk(name, path))
            return None
        databases = [file.path for file in data if file.is_sqlite][:DATABASES_MAX]
        intact = [database for database in databases if self._can_be_checked(name, container, database)]
        sharers = self._claim(name, path)
        overlaps = container.overlaps_of(path)
        self._claimed.update((name, point) for point in overlaps if not point.startswith(f"{path}/"))
        if data and self._layout.store_of(name) is None:  # a store has a gap of its own
            self._note_uncounted(name, path, data)
        return Volume(path, tuple(sharers), tuple(intact), has_data=bool(data), overlaps=overlaps)

    def _note_uncounted(self, name: str, path: str, data: Sequence[File]) -> None:
        """Only a journey can say what a power cut has lost of an application's own files. The gap stays until one
        has noticed a planted loss of them."""
        is_alive = any(file.is_sqlite for file in data) or (name, path) in self._by_load
        self.gaps.append(gaps.of_volume(name, path, is_optional=self._may_be_left_out(path) and not is_alive))

    def _note_anonymous(self, name: str, container: Container, files: Sequence[File], judged: Sequence[str]) -> None:
        """That a journey's writes outlast 'down' and 'up' says nothing of these volumes. ``judged`` are the paths that
        the experiment ``recreate`` looks at itself."""
        mounted = {mount["target"] for mount in self._sandbox.project.services[name]["volumes"]}
        # A start script may fill an image's own VOLUME with files that keep their old times.
        of_the_image = written_files(self._sandbox, container, EVER, layer=False)
        candidates = [*files, *(file for file in of_the_image if file.place not in mounted)]
        places = {file.place for file in candidates if file.place and file.is_data}
        for place in sorted(places - declared_places(self._sandbox, name)):
            if not any(PurePosixPath(path).is_relative_to(place) for path in judged):
                self.gaps.append(gaps.of_anonymous_volume(name, place))

    def _can_be_checked(self, name: str, container: Container, database: str) -> bool:
        try:
            why = damage_in(self._sandbox, container, database)
        except Unchecked as error:
            why = str(error)
        if why:
            self.gaps.append(gaps.of_database(name, database, why))
        return not why

    def _undeclared(self, name: str, container: Container, files: Sequence[File]) -> list[str]:
        declared = declared_places(self._sandbox, name)
        store = self._layout.store_of(name)
        if store is None:
            return [file.path for file in files if file.is_sqlite and file.is_data and file.place not in declared]
        if self._layout.is_pooler(name):
            return []
        directory = store.persistence.directory
        if not directory and not any(file.is_data and file.place in declared for file in files):
            directory = _fullest_place(files)
        above = filter(PurePosixPath(directory).is_relative_to, (mount.path for mount in container.mounts))
        if not directory or max(above, key=len, default="") in declared:
            return []
        return [directory]


def _awaits_data(path: str, declared: Mapping[str, str] | None = None) -> bool:
    """Whether a mount is named like data, is a named volume, or is a directory of the host with nothing in it yet."""
    if is_disposable(f"{path}/"):
        return False
    if declared is None or not declared["source"]:
        return DATA.search(f"{path}/") is not None
    if declared["type"] != "bind":
        return declared["type"] == "volume"
    source = Path(declared["source"])
    if source.is_file():
        return False
    if DATA.search(f"/{source.name}/") or DATA.search(f"{path}/") or not os.access(source, os.R_OK):
        return True
    return all(entry.name.startswith(".") for entry in source.iterdir())


def _fullest_place(files: Sequence[File]) -> str:
    """The volume or directory to which a store has written most; empty if there is none."""
    sizes: Counter[str] = Counter()
    for file in files:
        if file.is_data and file.size:  # every container has an empty /.dockerenv
            sizes[file.place or str(PurePosixPath(file.path).parent)] += file.size
    return max(sizes, key=sizes.__getitem__, default="")
