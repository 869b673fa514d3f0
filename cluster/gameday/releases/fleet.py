"""A deployment's interface to a real or simulated cluster."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Protocol

from blackstart.nodes import NodeRef
from cluster.gameday.releases.health import Health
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
        """The release last assigned to the node."""
        ...

    def running(self) -> dict[str, str]:
        """The name of the release that each running node's process was started with."""
        ...

    def look(self) -> Health: ...

    def ask(self, node: str, method: str, params: Any, timeout_s: float) -> Any:
        """Call a node; None on an error or timeout."""
        ...

    def divert(self, routers: Mapping[str, str]) -> None:
        """Send clients from one router to another as ``routers`` maps them, replacing all earlier redirections."""
        ...

    def stop(self, nodes: Sequence[str]) -> None:
        """Stop the nodes gracefully."""
        ...

    def start(self, releases: Mapping[str, Release]) -> None:
        """Start nodes that are off, each with a release that it keeps from now on. Raises ``NodeFailed``."""
        ...
