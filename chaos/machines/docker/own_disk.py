"""Decides whether a container's data has a file system to itself, which a fault may therefore break. Pure.

A power-off shuts down the whole file system below a directory, and an ordinary Docker volume is a directory of the
host's. So the answer is no unless the kernel's mount tables prove otherwise; what the engine says is not enough.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from typing import NamedTuple


class Mount(NamedTuple):
    """A line of ``/proc/PID/mountinfo``. ``root`` is the directory of the file system that is seen at ``point``."""

    number: str
    """The device, as ``major:minor``."""
    root: str
    point: str
    kind: str
    source: str


class Volume(NamedTuple):
    """The engine's description of the volume at a container's data directory."""

    point: str
    """Its mount point on the host."""
    mounted_by_engine: bool
    """The engine mounts a device when the container starts and unmounts it at its end."""
    other_users: tuple[str, ...] = ()


def mounts_in(mountinfo: str) -> list[Mount]:
    """Parse the text of ``/proc/PID/mountinfo`` into mounts, in the order in which they were made."""
    found = []
    for line in mountinfo.splitlines():
        before, _, after = line.partition(" - ")
        fields = [*before.split(" ")[2:5], *after.split(" ")[:2]]
        found.append(Mount(*(re.sub(r"\\([0-7]{3})", lambda code: chr(int(code[1], 8)), it) for it in fields)))
    return found


def objection(
    data: str, inside: Sequence[Mount], host: Sequence[Mount], volume: Volume | None, overlaps: Collection[str] = ()
) -> str:
    """Why the file system at ``data`` must not be broken; empty if only this container uses it.

    ``overlaps`` are the container's mount points that may lie below it, or show it a second time.
    """
    # Only a mount point will do. A path below one could be a symbolic link, which the host resolves from its own root.
    there = [mount for mount in inside if mount.point == data]
    if len(there) != 1:
        above = max((mount.point for mount in inside if data.startswith(f"{mount.point}/")), key=len, default="")
        return f"{data} is not where one volume is mounted" + (f"; did you mean 'data: {above}'?" if above else "")
    mount = there[0]
    if not any(other.point == "/" for other in host):
        return "the host's mounts cannot be read"
    own = volume.point if volume is not None else None
    if shared := [other.point for other in host if other.number == mount.number and other.point != own]:
        return f"{data} lies on {mount.source}, which the host has mounted at {shared[0]}"
    if mount.root != "/":
        return f"{data} is only a directory of {mount.source}"
    for other in inside:
        if other.point in overlaps:
            continue
        if other.point.startswith(f"{data}/"):
            return f"something else is mounted below it, at {other.point}"
        if other is not mount and other.number == mount.number:
            return f"{mount.source} also holds {other.point}"
    if mount.kind != "ext4":
        return f"{data} is {mount.kind}, not ext4"
    if volume is None or not volume.mounted_by_engine:
        return f"the engine does not mount {data} itself, so it would not come back at the next start"
    if volume.other_users:
        return f"its volume is also used by {', '.join(volume.other_users)}"
    return ""


def definition(name: str, data: str) -> str:
    """Instructions for giving a Compose service its own file system."""
    return f"""Give each such node a volume with a file system of its own. For {name}:
  truncate -s 1G {name}.img && mkfs.ext4 -q {name}.img
  debugfs -w -R 'rmdir lost+found' {name}.img    # Docker gives an empty volume the owner that the image expects
  sudo losetup --find --show {name}.img    # prints the device, such as /dev/loop7
and in the Compose file:
  services:
    {name}:
      volumes: ["{name}-disk:{data or "/data"}"]
  volumes:
    {name}-disk:
      driver_opts: {{type: ext4, device: /dev/loop7}}"""
