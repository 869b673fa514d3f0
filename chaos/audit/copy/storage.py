"""Decides what takes the place of each of the project's mounts in the copy."""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from chaos.audit.copy.project import Project, Service, replicas
from chaos.audit.data.stores import kind_by_image

Mount = dict[str, Any]


class Use(NamedTuple):
    """A service's mount of a disk."""

    service: str
    path: str
    writes: bool


class Storage:
    """A volume or directory gets a disk, unless it overlaps with another or only replicas write to it. Other writable
    bind mounts are copied below ``directory``, where those that overlap still do. ``declared`` has the ``VOLUME`` paths
    of each service's image."""

    def __init__(self, project: Project, declared: Mapping[str, Sequence[str]], directory: Path) -> None:
        self.volumes: list[str] = []
        self.disks: dict[str, str] = {}
        """The volumes that have a disk, each with the directory that it starts as a copy of, if any."""
        self.anonymous_disks: list[str] = []
        """Those that stand for a volume without a name, which a new container does not get back."""
        self.copies: dict[str, Path] = {}
        self._project = project
        self._directory = directory
        self._uses: dict[str, list[Use]] = {}
        """By volume."""
        self._disk_of_source: dict[tuple[str, str], str] = {}
        self._written: list[tuple[str, Mount]] = []
        for name, service in project.services.items():
            self._written += [(name, mount) for mount in service["volumes"]]
        self.mounts: dict[str, list[Mount]] = {}
        for name, service in project.services.items():
            mounts = [*service["volumes"], *_implied_mounts(service, declared.get(name, ()))]
            self.mounts[name] = [self._replace(name, number, mount) for number, mount in enumerate(mounts)]

    def disks_of(self, service: str) -> list[str]:
        """Where the service writes to a file system of the copy's own, alone or with others."""
        paths = []
        for uses in self._uses.values():
            paths += [use.path for use in uses if use.service == service and use.writes]
        return paths

    def sharers(self, service: str, path: str) -> list[Use]:
        """The other services' mounts of the disk that a service has at a path."""
        for uses in self._uses.values():
            if any(use.service == service and use.path == path for use in uses):
                return [use for use in uses if use.service != service]
        return []

    def _replace(self, service: str, number: int, mount: Mount) -> Mount:
        kept = {key: mount[key] for key in ("type", "target", "read_only", "tmpfs", "volume") if mount.get(key)}
        source = mount["source"]
        if mount["type"] == "tmpfs":
            return kept
        if self._gets_disk(service, mount):
            return kept | self._on_disk(service, number, mount)
        if mount["type"] == "bind":
            return kept | {"source": self._place_of(source).replace("$", "$$")}
        if not source:
            return kept  # an anonymous volume, of which each replica gets a new one
        self.volumes.append(f"shared-{source}")
        return kept | {"type": "volume", "source": f"shared-{source}"}

    def _on_disk(self, service: str, number: int, mount: Mount) -> Mount:
        """Give a mount a disk, and return the fields that change."""
        volume = f"disk-{service}-{number}"
        if mount["source"]:
            volume = self._disk_of_source.setdefault((mount["type"], mount["source"]), volume)
        else:
            self.anonymous_disks.append(volume)
        self.volumes.append(volume)
        self._uses.setdefault(volume, []).append(Use(service, mount["target"], not mount.get("read_only")))
        if mount["type"] != "bind":
            self.disks[volume] = ""
            return {"type": "volume", "source": volume}
        self.disks[volume] = mount["source"]
        # A bind mount hides the image's files there, which Docker would copy into an empty volume.
        return {"type": "volume", "source": volume, "volume": {"nocopy": True}}

    def _gets_disk(self, name: str, mount: Mount) -> bool:
        """Whether a mount's power can be cut. The answer is the same for all mounts of one source."""
        users = [(name, mount)]
        if mount["source"]:
            users = [(user, other) for user, other in self._written if _same_source(mount, other)]
        if len({user for user, _ in users}) < len(users):
            return False  # a container has it twice
        writers = [user for user, other in users if not other.get("read_only")]
        if all(replicas(self._project.services[writer]) > 1 for writer in writers):
            return False
        if mount["type"] != "bind":
            return True
        return not os.path.isfile(mount["source"]) and not self._overlaps(mount, all(map(self._is_store, writers)))

    def _overlaps(self, mount: Mount, is_of_a_store: bool) -> bool:
        """Whether somebody may read, through another bind mount, what is written through this one, or the reverse."""
        source = Path(mount["source"])
        for user, other in self._written:
            if other["type"] != "bind" or _same_source(mount, other):
                continue
            # An application that mounts the whole project does not use the database's directory in it.
            if source.is_relative_to(other["source"]) and not is_of_a_store:
                return True
            is_settings_file = other.get("read_only") and os.path.isfile(other["source"])
            if Path(other["source"]).is_relative_to(source) and not is_settings_file and not self._is_store(user):
                return True
        return False

    def _is_store(self, name: str) -> bool:
        return bool(kind_by_image(self._project.services[name].get("image", "")))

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
        for _, mount in self._written:
            if mount["type"] == "bind" and not mount.get("read_only") and Path(source).is_relative_to(mount["source"]):
                roots.append(str(mount["source"]))
        return min(roots, key=len, default=None)


def _same_source(one: Mount, other: Mount) -> bool:
    return (one["type"], one["source"]) == (other["type"], other["source"])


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
