"""The capability to deploy services anew. It is not public: only a private copy of a Compose project has it."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Mapping, Sequence

from blackstart.machine import Machine
from chaos.machines.docker.compose import PlayersProject


class Redeployable(Machine):
    """The capability of a machine to change its Compose project. Services are meant whichever containers they have."""

    @property
    @abstractmethod
    def project(self) -> PlayersProject: ...

    @abstractmethod
    def service_of(self, node: str) -> str: ...

    @abstractmethod
    def containers_of(self, service: str) -> list[str]:
        """Their ids, also of those that are stopped."""

    @abstractmethod
    def command_of(self, service: str) -> list[str]:
        """What its entry point is given."""

    @abstractmethod
    def variables_of(self, service: str) -> dict[str, str]: ...

    @abstractmethod
    def execute_in(
        self, service: str, argv: Sequence[str], timeout_s: float, variables: Mapping[str, str] | None = None
    ) -> tuple[int, str]:
        """The exit code and output of a command; or 1, and why it has not run to its end."""

    @abstractmethod
    def remove_containers(self, service: str) -> None: ...

    @abstractmethod
    def provide_image(self, image: str) -> None:
        """Pull an image unless it is there. Raises ``FaultRefused``."""
