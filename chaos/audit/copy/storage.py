"""Decides what takes the place of each of the project's mounts in the copy."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from chaos.audit.copy.project import Project, Service, replicas
from chaos.audit.data.stores import kind_by_image

Mount = dict[str, Any]


class Storage:
    """A volume or directory that one container has to itself gets a disk. Other writable bind mounts are copied below
    ``directory``, where those that overlap still do. ``declared`` has the ``VOLUME`` paths of each service's image."""

    def __init__(self, project: Project, declared: Mapping[str, Sequence[str]], directory: Path) -> None:
        self.volumes: list[str] = []
        self.disks: dict[str, str] = {}
        """The volumes that have a disk, each with the directory that it starts as a copy of, if any."""
        self.copies: dict[str, Path] = {}
        self._project = project
        self._directory = directory
        self._written: list[Mount] = []
        for service in project.services.values():
            self._written += service["volumes"]
        self.mounts: dict[str, list[Mount]] = {}
        for name, service in project.services.items():
            mounts = [*service["volumes"], *_implied_mounts(service, declared.get(name, ()))]
            self.mounts[name] = [self._replace(name, number, mount) for number, mount in enumerate(mounts)]

    def disks_of(self, service: str) -> list[str]:
        """Where the service has a file system of its own."""
        return [mount["target"] for mount in self.mounts[service] if mount.get("source") in self.disks]

    def _replace(self, service: str, number: int, mount: Mount) -> Mount:
        kept = {key: mount[key] for key in ("type", "target", "read_only", "tmpfs", "volume") if mount.get(key)}
        source = mount["source"]
        if mount["type"] == "tmpfs":
            return kept
        if self._is_own(service, mount):
            return kept | self._on_disk(f"disk-{service}-{number}", mount)
        if mount["type"] == "bind":
            return kept | {"source": self._place_of(source).replace("$", "$$")}
        if not source:
            return kept  # an anonymous volume, of which each replica gets a new one
        self.volumes.append(f"shared-{source}")
        return kept | {"type": "volume", "source": f"shared-{source}"}

    def _on_disk(self, volume: str, mount: Mount) -> Mount:
        """Give a mount a disk of its own, and return the fields that change."""
        self.volumes.append(volume)
        if mount["type"] != "bind":
            self.disks[volume] = ""
            return {"type": "volume", "source": volume}
        self.disks[volume] = mount["source"]
        # A bind mount hides the image's files there, which Docker would copy into an empty volume.
        return {"type": "volume", "source": volume, "volume": {"nocopy": True}}

    def _is_own(self, name: str, mount: Mount) -> bool:
        """Whether one container alone writes to a mount, so that its power can be cut."""
        service = self._project.services[name]
        if mount.get("read_only") or replicas(service) > 1:
            return False
        source = mount["source"]
        others = [other["source"] for other in self._written if other is not mount and other["type"] == mount["type"]]
        if mount["type"] != "bind":
            return not source or source not in others
        if os.path.isfile(source):
            return False
        if any(Path(other).is_relative_to(source) for other in others):
            return False
        if kind_by_image(service.get("image", "")):
            # An application that mounts the whole project does not use the database's directory in it.
            return True
        return not any(map(Path(source).is_relative_to, others))

    def _place_of(self, source: str) -> str:
        """The path that the copy mounts in place of a shared or read-only directory or file of the host."""
        root = self._copied_root_of(source)
        if root is None:
            return source
        copy = self.copies.setdefault(root, self._directory / str(len(self.copies)))
        return str(copy / Path(source).relative_to(root))

    def _copied_root_of(self, source: str) -> str | None:
        """The outermost writable bind mount that contains a path; None if nothing writes there."""
        if not os.path.exists(source):
            return source  # Docker would create it in the user's tree
        roots = []
        for mount in self._written:
            if mount["type"] == "bind" and not mount.get("read_only") and Path(source).is_relative_to(mount["source"]):
                roots.append(str(mount["source"]))
        return min(roots, key=len, default=None)


def _implied_mounts(service: Service, declared: Sequence[str]) -> list[Mount]:
    """The anonymous volumes that Docker adds for the image's ``VOLUME`` paths at which nothing is mounted."""
    taken = {mount["target"] for mount in service["volumes"]}
    tmpfs = service.get("tmpfs", [])
    if isinstance(tmpfs, str):
        tmpfs = [tmpfs]
    for path_and_options in tmpfs:
        taken.add(path_and_options.partition(":")[0])
    paths = set(map(os.path.normpath, declared)) - taken
    return [{"type": "volume", "source": "", "target": path} for path in sorted(paths)]
