"""Injects faults into the containers of a private copy of a Compose project, including the loss of their disks.

Unlike the user's own containers, they lie on disks that Blackstart made, and may destroy. It may also deploy them anew.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path

import docker.errors

from blackstart.change import Change, step
from blackstart.errors import FaultRefused
from chaos.machines import state_dir
from chaos.machines.agent.host import for_agent
from chaos.machines.disposable import Restorable
from chaos.machines.docker import engine
from chaos.machines.docker.commands import begin_command
from chaos.machines.docker.compose import PlayersProject
from chaos.machines.docker.machine import DockerMachine
from chaos.machines.docker.replicas import ONE_OFF, replica_of
from chaos.machines.docker.sharing import PROJECT, SERVICE
from chaos.machines.errors import RuntimeFailed
from chaos.machines.loop_disks import LoopDisks
from chaos.machines.redeployable import Redeployable


class CopyMachine(DockerMachine, LoopDisks, Restorable, Redeployable):
    """The machine that injects faults into a private copy of a Compose project."""

    name = "copies"

    # Services, whichever containers they have now.

    @property
    def project(self) -> PlayersProject:
        return PlayersProject(self._record.copy_id)

    def service_of(self, node: str) -> str:
        replica = replica_of(self.nodes[node])
        assert replica is not None
        return replica.service

    def containers_of(self, service: str) -> list[str]:
        labels = [f"{PROJECT}={self._record.copy_id}", f"{SERVICE}={service}", f"{ONE_OFF}=False"]
        return [container["Id"] for container in self.api.containers(all=True, filters={"label": labels})]

    def _first_of(self, service: str) -> str:
        if not (containers := self.containers_of(service)):
            raise FaultRefused(f"{service} has no container")
        return containers[-1]

    def command_of(self, service: str) -> list[str]:
        return list(self.api.inspect_container(self._first_of(service))["Config"]["Cmd"] or ())

    def variables_of(self, service: str) -> dict[str, str]:
        variables = self.api.inspect_container(self._first_of(service))["Config"]["Env"] or ()
        return dict(variable.partition("=")[::2] for variable in variables)

    def execute_in(
        self, service: str, argv: Sequence[str], timeout_s: float, variables: Mapping[str, str] | None = None
    ) -> tuple[int, str]:
        try:
            return begin_command(self.api, self._first_of(service), argv, variables).result(timeout_s)
        except RuntimeFailed as error:
            return 1, str(error)
        except TimeoutError:
            return 1, f"it has not answered within {timeout_s:g} s"

    def remove_containers(self, service: str) -> None:
        for container in self.containers_of(service):
            engine.remove(self.api.remove_container, container, force=True, v=True)

    def provide_image(self, image: str) -> None:
        try:
            if not self.api.images(name=image, quiet=True):
                self.api.pull(image)
            self.api.inspect_image(image)
        except docker.errors.DockerException:
            raise FaultRefused(f"the image {image} is not here, and cannot be pulled") from None

    # Disks.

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
