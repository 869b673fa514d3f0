"""Reading and filling a node's file system through the privileged agent of its host."""

from __future__ import annotations

import base64
from collections.abc import Mapping

from blackstart.capabilities import READ_BYTES_MAX
from chaos.machines.agent.host import Host, HostError

BLOCK_BYTES = 4096
TEMPORARY_BYTES = 4 << 20
"""What a restart may free by deleting temporary files. More room than this is somebody's repair."""


class MountedFiles:
    """Gives access to the files in a running node's data directory, as :class:`blackstart.capabilities.DataFiles`."""

    def __init__(self, host: Host, root: str) -> None:
        self._host = host
        self.root = root

    def list(self) -> Mapping[str, int]:
        found: dict[str, int] = self._host.call("list_files", directory=self.root)
        return found

    def read(self, name: str, offset: int = 0, length: int = READ_BYTES_MAX) -> bytes:
        answer = self._host.call("read_file", path=f"{self.root}/{name}", offset=offset, length=length)
        return base64.b64decode(str(answer))


def free_bytes(host: Host, directory: str) -> int:
    blocks, size = host.call("run", argv=["stat", "-f", "-c", "%a %S", directory]).split()
    return int(blocks) * int(size)


def fill(host: Host, path: str, left: int) -> int:
    """Allocate all but ``left`` free bytes of a file system to one file. Returns the bytes allocated."""
    directory = path.rpartition("/")[0]
    before = free = free_bytes(host, directory)
    offset, step = 0, free - left
    while step >= BLOCK_BYTES:
        wanted = step
        try:
            host.call("run", argv=["fallocate", "-o", str(offset), "-l", str(wanted), path])
        except HostError:
            # The node writes concurrently, and the file's metadata needs space too. The failed call keeps what it got.
            step //= 2
            if step < BLOCK_BYTES and free == before:
                raise
        offset += wanted
        free = free_bytes(host, directory)
        step = min(step, free - left)
    return before - free
