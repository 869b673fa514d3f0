"""Bundles the Compose files, storage and images with which a private copy runs one release of a project."""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from blackstart.errors import InputError
from chaos.audit.copy import policy
from chaos.audit.copy.document import Copy
from chaos.audit.copy.project import Project, is_time_zone, literal
from chaos.audit.copy.storage import Storage
from chaos.machines.docker.sharing import Inspected


class Release(NamedTuple):
    """One release of a project in a private copy: its Compose files, its storage and its images."""

    copy: Copy
    storage: Storage
    images: Mapping[str, str]
    """The :func:`content_of` each service's image."""

    @classmethod
    def of(
        cls,
        copy: Copy,
        images: Mapping[str, Inspected],
        files: Path,
        beside: Storage | None = None,
        editable: Collection[str] = (),
    ) -> Release:
        """``files`` is the directory for copied files. The other arguments are those of :class:`Storage`."""
        declared = {name: list(image["Config"].get("Volumes") or ()) for name, image in images.items()}
        storage = Storage(copy.project, declared, files, beside, editable=editable)
        return cls(copy, storage, {name: content_of(image) for name, image in images.items()})

    @property
    def project(self) -> Project:
        return self.copy.project

    def settings_of(self, name: str) -> dict[str, Any] | None:
        """Those that reach a service's container, without its image and the paths on the host."""
        if name not in self.project.services:
            return None
        service = self.project.services[name]
        settings = {key: service[key] for key in service.keys() & {*policy.KEPT, "networks", "deploy"} - {"image"}}
        mounts = [mount | {"source": ""} if mount["type"] == "bind" else mount for mount in service["volumes"]]
        return settings | {"volumes": mounts}

    def sources_of(self, name: str) -> list[str]:
        return [source for source, _ in bind_sources(self.project, name)]


def content_of(image: Inspected) -> str:
    """A digest of an image's layers and settings. Its id will not do: containerd gives each build another one."""
    settings = {name: value for name, value in image["Config"].items() if name not in ("Labels", "Image")}
    content = json.dumps([image["RootFS"].get("Layers"), settings], sort_keys=True)
    return hashlib.sha256(content.encode()).hexdigest()


def bind_sources(project: Project, name: str) -> list[tuple[str, bool]]:
    """The host's paths that a service mounts, each with whether it is writable."""
    service = project.services[name]
    sources = []
    for mount in service["volumes"]:
        if mount["type"] == "bind" and not is_time_zone(mount):
            sources.append((mount["source"], not mount.get("read_only")))
    for section in policy.FILE_SECTIONS:
        for _, definition in policy.used(project, service, section):
            if "file" not in definition:
                continue
            file = os.path.realpath(literal(definition["file"]))
            if not os.path.exists(file):  # Docker would create a directory there
                raise InputError(f"{name}: there is no file {file}")
            sources.append((file, False))
    return sources
