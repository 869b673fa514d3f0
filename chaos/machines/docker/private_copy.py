"""Injects faults into the containers of a private copy of a Compose project, including the loss of their disks.

Unlike the user's own containers, they lie on disks that Blackstart made, and may destroy.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from blackstart.change import Change, step
from chaos.machines import state_dir
from chaos.machines.agent.host import for_agent
from chaos.machines.disposable import Restorable
from chaos.machines.docker.machine import DockerMachine
from chaos.machines.loop_disks import LoopDisks


class CopyMachine(DockerMachine, LoopDisks, Restorable):
    """The machine that injects faults into a private copy of a Compose project."""

    name = "copies"

    def image_directory(self) -> Path:
        return state_dir.copies() / self._record.copy_id / "disks"

    def disk_root(self, node: str) -> Sequence[int]:
        """As on the old disk: Docker gives a volume the owner that the image expects only when it makes a container."""
        printed = self.host_of(node).call("run", argv=["stat", "--format=%u %g %a", self.data_path(node)])
        user, group, mode = printed.split()
        return int(user), int(group), int(mode, 8)

    def roll_back_disks(self, nodes: Sequence[str]) -> tuple[Change, Change]:
        def snapshot() -> None:
            for node in nodes:
                self._on_image("snapshot_disk", node, path=self.data_path(node))

        def restore() -> None:
            for node in nodes:
                self._on_image("restore_snapshot", node)

        taking = Change(snapshot, [step("drop_snapshots", nodes=nodes)])
        restoring = Change(restore, [step("finish_restores", nodes=nodes)])
        return taking, restoring

    def is_rolled_back(self, node: str) -> bool:
        return bool(self._on_image("equals_snapshot", node))

    def finish_restores(self, nodes: Sequence[str]) -> None:
        """Undo step: restore the snapshots that an interrupted injection may have restored in part."""
        for node in nodes:
            if self.process(node) is None and not self.is_rolled_back(node):
                self._on_image("restore_snapshot", node)

    def drop_snapshots(self, nodes: Sequence[str]) -> None:
        """Undo step: delete the snapshots, and thaw a file system that an interrupted injection has left frozen."""
        for node in nodes:
            path = None if self.process(node) is None else self.data_path(node)
            self._on_image("drop_snapshot", node, path=path)

    def _on_image(self, operation: str, node: str, **args: object) -> object:
        return self.host_of(node).call(operation, root=for_agent("/"), **self._disk(node), **args)
