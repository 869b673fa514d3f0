"""Decides what takes the place of each of the project's mounts in the copy."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from chaos.audit.copy.project import Project, replicas
from chaos.audit.stores import kind_by_image

Mount = dict[str, Any]


class Storage:
    """A volume or directory that one container has to itself gets a disk. Other writable bind mounts are copied below
    ``directory``, where those that overlap still do. ``declared`` has the ``VOLUME`` paths of each service's image."""

    def __init__(self, project: Project, declared: Mapping[str, Sequence[str]], directory: Path) -> None:
        self.volumes: list[str] = []
        self.disks: dict[str, str] = {}
        """The volumes that have a disk, each with the directory that it starts as a copy of, if any."""
        self.copies: dict[str, Path] = {}
        self._project, self._directory = project, directory
        self._all = [mount for service in project.services.values() for mount in service["volumes"]]
        self.mounts: dict[str, list[Mount]] = {}
        for name, service in project.services.items():
            tmpfs = service.get("tmpfs", [])
            taken = {it["target"] for it in service["volumes"]}
            taken |= {it.partition(":")[0] for it in ([tmpfs] if isinstance(tmpfs, str) else tmpfs)}
            implied = sorted({*map(os.path.normpath, declared.get(name, ()))} - taken)
            mounts = [*service["volumes"], *({"type": "volume", "source": "", "target": it} for it in implied)]
            self.mounts[name] = [self._replace(name, number, mount) for number, mount in enumerate(mounts)]

    def disks_of(self, service: str) -> list[str]:
        """Where the service has a file system of its own."""
        return [mount["target"] for mount in self.mounts[service] if mount.get("source") in self.disks]

    def _replace(self, service: str, number: int, mount: Mount) -> Mount:
        kept = {key: mount[key] for key in ("type", "target", "read_only", "tmpfs", "volume") if mount.get(key)}
        source, own = mount["source"], self._is_own(service, mount)
        if mount["type"] == "bind" and not own:
            return kept | {"source": self._place_of(source).replace("$", "$$")}
        if mount["type"] == "tmpfs" or not (source or own):
            return kept
        volume = f"disk-{service}-{number}" if own else f"shared-{source}"
        self.volumes.append(volume)
        if own:
            self.disks[volume] = source if mount["type"] == "bind" else ""
        return kept | {"type": "volume", "source": volume} | ({"volume": {"nocopy": True}} if source[:1] == "/" else {})

    def _is_own(self, name: str, mount: Mount) -> bool:
        service, source = self._project.services[name], mount["source"]
        others = [it["source"] for it in self._all if it is not mount and it["type"] == mount["type"]]
        if mount.get("read_only") or replicas(service) > 1:
            return False
        if mount["type"] != "bind":
            return not source or source not in others
        if os.path.isfile(source) or any(Path(it).is_relative_to(source) for it in others):
            return False
        # An application that mounts the whole project does not use the database's directory in it.
        return bool(kind_by_image(service.get("image", ""))) or not any(map(Path(source).is_relative_to, others))

    def _place_of(self, source: str) -> str:
        writable = [it["source"] for it in self._all if it["type"] == "bind" and not it.get("read_only")]
        if not os.path.exists(source):  # Docker would create it in the user's tree
            root = source
        elif not (root := min(filter(Path(source).is_relative_to, writable), key=len, default="")):
            return source
        return str(
            self.copies.setdefault(root, self._directory / str(len(self.copies))) / Path(source).relative_to(root)
        )
