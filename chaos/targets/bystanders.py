"""A fault is refused where it would reach a container that it is not aimed at, unless the target file allows that.

Who else uses a data volume is the concern of :mod:`chaos.machines.docker.own_disk`, and can never be allowed.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from chaos.faults.base import FaultUnavailable
from chaos.faults.network.links import LinkFault
from chaos.faults.node.wrong_clock import FILE, WrongClock
from chaos.faults.registry import built_in
from chaos.machines.docker.sharing import joined, mounting, name_of, names_beside

if TYPE_CHECKING:
    from chaos.machines.docker.machine import Containers

SPARE_THE_NETWORK = {"bit-rot", *(it.name for it in built_in() if not (issubclass(it, LinkFault) or it.ends_process))}
"""A container that ends takes its interfaces from all that joined its network. Of plug-ins nothing is known."""
OF_CLOCKS = {it.name for it in built_in() if issubclass(it, WrongClock)}


def refuse_bystanders(cluster: Containers, kind: str, targets: Sequence[str]) -> None:
    """Raises :class:`FaultUnavailable`. Asks the engine each time: containers come and go during a game day."""
    running = cluster.running()
    for name in cluster.members if kind == "partition" else targets:  # a cut has two sides
        member = cluster.members[name]
        target = next((it for it in running if it["Id"] == member.container), None)
        if target is None:
            continue
        others = [it for it in running if it is not target]
        sharing = {"processes": joined(target, others, "processes")}
        if kind not in SPARE_THE_NETWORK:
            sharing["network"] = joined(target, others, "network")
        if kind in OF_CLOCKS and (file := cluster.environment(name).get(FILE)):
            sharing[f"file {file}"] = mounting(target, others, file)
        for what, other in ((what, other) for what, found in sharing.items() for other in found):
            names = names_beside(target, other)
            if set(names).isdisjoint(member.settings.get("sidecars", ())):
                raise FaultUnavailable(
                    f"{kind} would also hit {name_of(other)}, which shares the {what} of {name}",
                    hint=f"If it may be hit, give {name} or its role 'sidecars: [{names[0]}]' in the target file.",
                )
