"""A cluster whose zones are on several Docker engines.

Each engine's agent stores its part of an undo before the fault is injected. The controller's reaper reverts faults
when the controller dies; the agents do so when its whole host, or the connection to it, is lost.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from blackstart.change import Effect, Lease, Step, step
from blackstart.errors import PlatformError
from chaos.machines import nft
from chaos.machines.agent.host import Host, HostError
from chaos.machines.linux import for_each
from cluster.gameday.machines.cluster import BridgedCluster
from cluster.runtime.docker import container_of
from cluster.runtime.swarm.cluster import SwarmCluster

GRACE_S = 5.0
"""Agents wait this long beyond the lease. The reaper should come first, because it records the outcome."""
REVERT_S = 60.0
EXPIRED = "an engine reverted the fault early: it had not heard from the controller for longer than the lease"


class SwarmMachine(BridgedCluster):
    name = "engines"
    cluster: SwarmCluster

    def _everywhere(self, operation: str, **args: Any) -> list[Any]:
        return list(for_each(self.cluster.outposts.values(), lambda host: host.call(operation, **args)).values())

    def _extend(self, lease: Lease, seconds: float) -> bool:
        """Extend a fault's lease on every Docker engine; return whether the fault is still active on all."""
        return all(self._everywhere("extend", tag=lease.id, lease_s=seconds))

    @contextmanager
    def holding(self, lease: Lease, undo: Sequence[Step]) -> Iterator[None]:
        def arm(host: Host) -> None:
            host.call("arm", tag=lease.id, undo=list(self._undo_on(host, undo)), lease_s=lease.seconds + GRACE_S)

        for_each(self.cluster.outposts.values(), arm)
        yield

    def extend(self, lease: Lease, node: str) -> bool:
        return bool(self.host_of(node).call("extend", tag=lease.id, lease_s=lease.seconds + GRACE_S))

    def renew(self, lease: Lease, undo: Sequence[Step]) -> None:
        if not self._extend(lease, lease.seconds + GRACE_S):
            raise PlatformError(EXPIRED)

    def revert(self, lease: Lease, undo: Sequence[Step], kept_down: Collection[str] = ()) -> Effect | None:
        try:
            self._everywhere("hello")
            held = self._extend(lease, REVERT_S)
            effect = super().revert(lease, undo, kept_down)
        except Exception:
            with suppress(HostError):  # an unreachable engine must not keep the fault active on the others
                self._extend(lease, 0.0)
            raise
        self._everywhere("disarm", tag=lease.id)
        return effect if held else Effect("not-confirmed", EXPIRED)

    def _undo_on(self, host: Host, undo: Sequence[Step]) -> Iterator[Step]:
        """Yield the undo steps for one host's agent. Rules inside nodes and API faults need none: they time out."""
        for operation, args in undo:
            if operation == "delete_table":
                yield step("on_bridge", call="nft", args={"text": nft.delete_table(args["table"])})
            for node in self.by_host(args.get("nodes") or args.get("steps", ())).get(host, ()):
                if operation == "on_nodes":
                    yield from args["steps"][node]
                elif operation == "remove_file":
                    yield step("run", argv=["rm", "-f", f"{self.data_path(node)}/{args['file']}"])
                elif operation in ("start", "revive", "power_on"):
                    devices = list(filter(None, [self.nodes[node].device]))
                    yield step("start_container", name=container_of(self.id, node), devices=devices)
