"""What a deployment needs of a cluster, real or simulated."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Protocol

from blackstart.nodes import NodeRef
from chaos.systems.dynamo.releases.health import Health
from cluster.runtime.releases import Release


class DeployableFleet(Protocol):
    """Nodes that can be stopped, and started with another release."""

    @property
    def nodes(self) -> Sequence[NodeRef]: ...

    def now(self) -> float: ...

    def pause(self, seconds: float) -> None: ...

    def build(self, source: str, name: str = "", flaw: str | None = None) -> Release:
        """Make a release ready to run. Raises :class:`~blackstart.errors.InputError`."""
        ...

    def assigned(self, node: str) -> Release:
        """What the node was last told to run."""
        ...

    def running(self) -> dict[str, str]:
        """By node that has a process: the name of the release that this very process was started with."""
        ...

    def look(self) -> Health: ...

    def ask(self, node: str, method: str, params: Any, timeout_s: float) -> Any:
        """A node's answer; None where it refuses or is silent."""
        ...

    def divert(self, routers: Mapping[str, str]) -> None:
        """From now on clients of these routers reach those instead, and clients of all others their own."""
        ...

    def stop(self, nodes: Sequence[str]) -> None:
        """End the nodes in an orderly way."""
        ...

    def start(self, releases: Mapping[str, Release]) -> None:
        """Start nodes that are off, each with a release that it keeps from now on. Raises ``NodeFailed``."""
        ...
