"""Replaces disks that are images on loop devices. The device stays, so that volumes and records remain valid."""

from __future__ import annotations

import os
from abc import abstractmethod
from collections.abc import Mapping, Sequence
from pathlib import Path

from blackstart.change import Change, step
from blackstart.errors import FaultRefused
from chaos.machines.agent.host import HostError
from chaos.machines.disposable import Disposable
from chaos.machines.linux import Linux


class LoopDisks(Disposable, Linux):
    """Base class of machines whose nodes' disks are images that Blackstart has made in one directory."""

    @abstractmethod
    def image_directory(self) -> Path: ...

    @abstractmethod
    def disk_root(self, node: str) -> Sequence[int]:
        """The user, group and mode that the root directory of the node's new disk needs."""

    def _disk(self, node: str) -> dict[str, str]:
        if not (device := self.nodes[node].device):
            raise FaultRefused(f"{node} has no disk of its own")
        return {"device": os.path.realpath(device), "directory": str(self.image_directory())}

    def disk_identity(self, node: str) -> str:
        try:
            return str(self.host_of(node).call("disk_uuid", **self._disk(node)))
        except HostError as error:
            raise FaultRefused(f"the disk of {node} cannot be replaced: {error}") from error

    def replace_disks(self, nodes: Sequence[str]) -> Change:
        roots = {node: list(self.disk_root(node)) for node in nodes}

        def apply() -> None:
            for node in nodes:
                self._format(node, roots[node])

        return Change(apply, [step("finish_disks", roots=roots)])

    def finish_disks(self, roots: Mapping[str, Sequence[int]]) -> None:
        """Undo step: format the disks that an interrupted injection left without a file system, and no others."""
        for node, root in roots.items():
            if self.process(node) is None and not self.disk_identity(node):
                self._format(node, root)

    def _format(self, node: str, root: Sequence[int]) -> None:
        self.host_of(node).call("format_disk", root=root, **self._disk(node))
