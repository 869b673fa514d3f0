"""Lists the files that a container has written, with the mount or layer of each, and tells which hold data."""

from __future__ import annotations

import re
from typing import NamedTuple

from chaos.audit.copy.container import Container
from chaos.audit.copy.sandbox import Sandbox

EVER = 1.0
LAYER = ""
"""The place of the files that lie in the container itself."""
OF_THE_ENGINE = ("/etc/hosts", "/etc/hostname", "/etc/resolv.conf")
"""Docker mounts these in every container."""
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
    sandbox: Sandbox, container: Container, since_wall_s: float = 0.0, *, layer: bool = True
) -> list[File]:
    """What a running container has written since a time, or since it was created."""
    since_wall_s = since_wall_s or container.created_wall_s
    on_disk = {mount.path for mount in container.mounts if mount.is_writable and not mount.is_in_memory}
    places = [path for path in sandbox.mount_points(container) if path in on_disk]
    files = []
    for place in [*places, LAYER] if layer else places:
        files += files_at(sandbox, container, place, since_wall_s)
    return files


def files_at(sandbox: Sandbox, container: Container, place: str, since_wall_s: float) -> list[File]:
    """The files of one place of a running container that were written since a time."""
    elsewhere = {*(mount.path for mount in container.mounts), *OF_THE_ENGINE} - {place}
    found = sandbox.files(container, place or "/", since_wall_s)
    return [File(path, place, size, is_sqlite) for path, size, is_sqlite in found if path not in elsewhere]


def databases_in(sandbox: Sandbox, container: Container) -> list[File]:
    """The SQLite files with data in a running container's volumes, however old."""
    files = written_files(sandbox, container, since_wall_s=EVER, layer=False)
    return [file for file in files if file.is_sqlite and file.is_data]


def declared_places(sandbox: Sandbox, service: str) -> set[str]:
    """The mount points at which a new container of a service finds what the old one has left."""
    return {mount["target"] for mount in sandbox.project.services[service]["volumes"] if mount["source"]}
