"""Finds containers that share a resource with a target, and so would be affected by its faults. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import PurePosixPath
from typing import Any

Inspected = Mapping[str, Any]
"""A container's ``docker inspect`` output."""
PROJECT, SERVICE = "com.docker.compose.project", "com.docker.compose.service"
NAMESPACES = {"network": "NetworkMode", "processes": "PidMode"}
SHARED_WITH = "data_shared_with"
"""The setting of a node that names the other users of its data volume."""
OVERLAPS = "data_overlaps"
"""The setting of a node that names its mounts below the data volume, and its other mounts of that volume."""


def name_of(container: Inspected) -> str:
    return str(container["Name"]).lstrip("/")


def names_beside(target: Inspected, other: Inspected) -> list[str]:
    """Names for ``other`` in a target file: its service, if in the target's project, and its container name."""
    ours, theirs = (it["Config"]["Labels"] or {} for it in (target, other))
    in_project = SERVICE in theirs and theirs.get(PROJECT) == ours.get(PROJECT)
    return [theirs[SERVICE], name_of(other)] if in_project else [name_of(other)]


def joined(target: Inspected, others: list[Inspected], namespace: str) -> list[Inspected]:
    """The containers that joined one of the target's :data:`NAMESPACES`, directly or transitively."""
    inside = [target]
    for owner in inside:
        inside += [it for it in others if it not in inside and _joins(it["HostConfig"][NAMESPACES[namespace]], owner)]
    return inside[1:]


def _joins(mode: str, owner: Inspected) -> bool:
    """Whether a namespace mode ``container:X`` refers to ``owner``. Older engines keep X as a name or an id prefix."""
    how, _, whom = mode.partition(":")
    return how == "container" and (whom.lstrip("/") == name_of(owner) or owner["Id"].startswith(whom))


def overlapping(container: Inspected, path: str) -> tuple[str, ...]:
    """A container's mount points below its volume at ``path``, and those at which it has that volume again."""
    names = {mount.get("Name") for mount in container["Mounts"] if mount["Destination"] == path} - {None}
    points = []
    for mount in container["Mounts"]:
        point = mount["Destination"]
        if point.startswith(f"{path}/") or (point != path and mount.get("Name") in names):
            points.append(point)
    return tuple(sorted(points))


def mounting(target: Inspected, others: list[Inspected], path: str) -> list[Inspected]:
    """The containers that mount all or part of the target's ``path``.

    A read-only mount of a directory above the volume, such as a monitor's of the host's root, does not count.
    """
    inside = PurePosixPath(path)
    mounts = [it for it in target["Mounts"] if inside.is_relative_to(it["Destination"])]
    own = max(mounts, key=lambda it: len(it["Destination"]), default=None)
    if own is None or not own["Source"]:  # its own layer, or a tmpfs
        return []
    on_host = own["Source"] / inside.relative_to(own["Destination"])

    def uses(mount: Inspected) -> bool:
        source = PurePosixPath(mount["Source"])
        overlaps = source.is_relative_to(on_host) or on_host.is_relative_to(source)
        return overlaps and (mount["RW"] or source.is_relative_to(own["Source"]))

    return [it for it in others if any(map(uses, it["Mounts"]))]
