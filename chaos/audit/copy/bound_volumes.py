"""Turns small named volumes that stand for a host's directory into bind mounts, so that a private copy gets the files.

Some projects keep their settings in such a volume.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from chaos.audit.copy import policy
from chaos.audit.copy.project import Project, literal
from chaos.audit.model.stores import kind_by_image

FILES_MAX, BYTES_MAX = 1000, 16 << 20
"""A larger directory holds data, without which a service starts as well."""


def with_bound_volumes(project: Project) -> Project:
    """The project with a bind mount, which is copied, in place of each such volume that is small."""
    definitions = project.document.get("volumes") or {}
    services = {}
    for name, service in project.services.items():
        services[name] = service
        if not kind_by_image(service.get("image", "")):
            services[name] = service | {"volumes": [_as_bind(mount, definitions) for mount in service["volumes"]]}
    return replace(project, document={**project.document, "services": services})


def _as_bind(mount: dict[str, Any], definitions: Mapping[str, Any]) -> dict[str, Any]:
    options = (definitions.get(mount["source"]) or {}).get("driver_opts") or {}
    if mount["type"] != "volume" or "bind" not in str(options.get("o", "")).split(","):
        return mount
    directory = os.path.realpath(literal(str(options.get("device", ""))))
    bind = {"type": "bind", "source": directory, "target": mount["target"], "read_only": mount.get("read_only", False)}
    if any(policy.unsafe_mounts({"volumes": [mount, bind]})) or not _is_small(directory):
        return mount
    return bind


def _is_small(directory: str) -> bool:
    """Whether a directory has some files that this user can see, but not many."""
    files = size = 0
    for parent, _, names in os.walk(directory):
        files += len(names)
        if files > FILES_MAX:
            return False
        size += sum(os.lstat(os.path.join(parent, name)).st_size for name in names)
    return files > 0 and size <= BYTES_MAX
