"""Lists the files that a container has written, with the mount or layer of each, and tells which hold data."""

from __future__ import annotations

import re
import shutil
import tarfile
import tempfile
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

import docker.errors

from chaos.audit.docker.sandbox import Sandbox, mount_points, root_of
from chaos.machines.agent.host import HostError
from chaos.machines.docker.sharing import Inspected

FILES_MAX = 10_000
"""For each place. A few of each kind tell as much as all."""
EVER = 1.0
LAYER = ""
"""The place of the files that lie in the container itself."""
DISPOSABLE = re.compile(
    r"\.(log(\.\d+)?|pid|lock|pyc|tmp)$|/(logs?|\.?caches?|static(files)?|tmp|temp|\.npm)/|^/(var/)?run/|celerybeat",
    re.IGNORECASE,
)
"""The paths of logs, caches and what else an application makes again, or can do without."""
PRECIOUS = re.compile(r"/(uploads?|media|attachments?)/", re.IGNORECASE)
"""Users' files, even below a directory of static ones."""
DATA = re.compile(r"/\.?(data|db|database|storage|uploads?|media|attachments?|files)/|\.(db|bolt|dat)$", re.IGNORECASE)
"""The paths that are named like data."""
SCRATCH = re.compile(r"cache|celerybeat|\.pki/|^/tmp/.+/|/(tests?|fixtures)/", re.IGNORECASE)
"""The paths of SQLite databases that are nobody's data, such as the profile of a browser that renders pages."""


class File(NamedTuple):
    """A file that a container has written, with the mount or layer that it lies in."""

    path: str
    """In the container."""
    place: str
    """The mount point, or :data:`LAYER`."""
    size: int
    is_sqlite: bool

    @property
    def is_data(self) -> bool:
        """Whether somebody may miss it."""
        if self.is_sqlite:  # also in /tmp, which is where a database goes when nobody has thought about it
            return SCRATCH.search(self.path) is None
        return not is_disposable(self.path)


def is_disposable(path: str) -> bool:
    """A directory's path ends with a slash."""
    return DISPOSABLE.search(path) is not None and PRECIOUS.search(path) is None


def written_files(
    sandbox: Sandbox, container: Inspected, since_wall_s: float = 0.0, *, layer: bool = True
) -> list[File]:
    """What a running container has written since a time, or since it was created."""
    since_wall_s = since_wall_s or datetime.fromisoformat(container["Created"]).timestamp()
    mounts = {mount["Destination"]: mount for mount in container["Mounts"]}
    places = [path for path in mount_points(container) if mounts[path]["RW"] and mounts[path]["Type"] != "tmpfs"]
    # Docker mounts these as well.
    elsewhere = {*mounts, "/etc/hosts", "/etc/hostname", "/etc/resolv.conf"}
    files = []
    for place in [*places, LAYER] if layer else places:
        root = root_of(container) + (place or "/")
        try:
            found = sandbox.host.call("written_files", root=root, wall_s=since_wall_s, files_max=FILES_MAX)
        except HostError:
            if sandbox.api.inspect_container(container["Id"])["State"]["Pid"] == container["State"]["Pid"]:
                raise
            return []  # it has ended meanwhile
        for below, size, is_sqlite in found:
            path = (place or "/") + below
            if path == place or path not in elsewhere:
                files.append(File(path, place, size, is_sqlite))
    return files


def databases_in(sandbox: Sandbox, container: Inspected) -> list[File]:
    """The SQLite files with data in a running container's volumes, however old."""
    files = written_files(sandbox, container, since_wall_s=EVER, layer=False)
    return [file for file in files if file.is_sqlite and file.is_data]


def declared_places(sandbox: Sandbox, service: str) -> set[str]:
    """The mount points at which a new container of a service finds what the old one has left."""
    return {mount["target"] for mount in sandbox.project.services[service]["volumes"] if mount["source"]}


def copy_out(api: Any, container: str, path: str, copy: Path) -> dict[str, Any] | None:
    """Copy a file of a container, running or not. Returns its size and time; None if there is no such file.

    The engine does it, because it follows a link only within the container.
    """
    with tempfile.TemporaryFile() as archive:
        try:
            pieces, version = api.get_archive(container, path)
        except docker.errors.NotFound:
            return None
        archive.writelines(pieces)
        archive.seek(0)
        with tarfile.open(fileobj=archive) as members:
            member = members.next()
            content = members.extractfile(member) if member is not None and member.isfile() else None
            if content is None:
                return None
            with copy.open("wb") as target:
                shutil.copyfileobj(content, target)
    return dict(version)
