"""Blocks a named dependency. The rules are on the target only, so no access to the dependency is needed."""

from __future__ import annotations

import ipaddress
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, ClassVar, Literal

from pydantic import Field, model_validator

from blackstart.change import Effect, Step
from blackstart.errors import FaultRefused
from blackstart.options import Strict
from chaos.faults.fields import NAME_PATTERN
from chaos.faults.kind import Simulated
from chaos.faults.network.rules import Filter
from chaos.machines.linux import CLOSED_PORT, Victim

if TYPE_CHECKING:
    from cluster.sim.simulation import Simulation

HOST_PATTERN = r"^[A-Za-z0-9_-]{1,63}(\.[A-Za-z0-9_-]{1,63})*\.?$"


class DependencyCutOptions(Strict):
    """The dependency to block."""

    name: str | None = Field(default=None, pattern=NAME_PATTERN, description="a role or a node, such as memds")
    host: str | None = Field(
        default=None, pattern=HOST_PATTERN, description="or an IPv4 address, or a name that the target resolves"
    )
    port: int | None = Field(default=None, ge=1, le=65535, description="block only this port")
    how: Literal["drop", "reset"] = Field(default="drop", description="silence, or a TCP reset")

    @model_validator(mode="after")
    def one_dependency(self) -> DependencyCutOptions:
        if (self.name is None) == (self.host is None):
            raise ValueError("give either 'name' (a role or a node) or 'host'")
        return self


class DependencyCut(Filter[DependencyCutOptions]):
    """The targets cannot reach one thing that they depend on."""

    name = "dependency-cut"
    takes = DependencyCutOptions
    verb = "lost a dependency"
    example: ClassVar = {"name": "storage"}
    _resolved: Sequence[str] = ()

    def peers(self) -> Sequence[str] | None:
        name = self.options.name
        return None if name is None else [f"role={name}", f"node={name}"]

    def undo(self, victim: Victim) -> list[Step]:
        if (host := self.options.host) is not None:
            try:
                found = [str(ipaddress.IPv4Address(host))]
            except ValueError:
                found = victim.host.call("resolve", process=victim.process, network=victim.network, name=host)
            self._resolved = [str(it) for it in map(ipaddress.IPv4Address, found) if not it.is_loopback]
            if not self._resolved:
                raise FaultRefused(f"it knows no IPv4 address of '{host}' outside itself")
        return super().undo(victim)

    def addresses(self, victim: Victim) -> Sequence[str] | None:
        return self._resolved or victim.peers

    def baseline(self, victim: Victim) -> None:
        """Choose the dependency's address to probe, without contacting it. The fault blocks the later probe."""
        self.witness = ((self.addresses(victim) or ())[0], self.options.port or CLOSED_PORT)

    def rules(self) -> Mapping[str, Sequence[str]]:
        port = "" if self.options.port is None else f"th dport {self.options.port} "
        reset = [f"meta l4proto tcp {port}counter name hit reject with tcp reset"]
        return {"output": [*(reset if self.options.how == "reset" else ()), f"{port}counter name hit drop"]}

    def verify(self, victim: Victim) -> Effect:
        return self.stopped(victim, "refused" if self.options.how == "reset" else "silent")

    def refusal(self, *, simulated: bool) -> str | None:
        plain = self.options == DependencyCutOptions(name=self.options.name or "any")
        return "it has no host names, ports or resets" if simulated and not plain else None

    def simulate(self, sim: Simulation, node: str, peers: Sequence[str]) -> Simulated:
        if not peers:
            raise FaultRefused("it has no such peer")
        heal = sim.network.cut([node], peers)
        cut = sum(sim.network.delay(node, peer) is None for peer in peers)
        return Simulated(Effect.of(cut == len(peers), f"no path to {cut} of {len(peers)} nodes"), heal)
