"""Refuses a fault that would affect a container other than its targets, unless the target file allows that.

Shared data volumes are checked by :mod:`chaos.machines.docker.own_disk`, and can never be allowed.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING

from blackstart.errors import FaultRefused
from blackstart.machine import Resource
from chaos.machines.docker.sharing import joined, mounting, name_of, names_beside

if TYPE_CHECKING:
    from chaos.machines.docker.containers import Containers


FAKETIME_FILE = "FAKETIME_TIMESTAMP_FILE"


def refuse_bystanders(
    containers: Containers, kind: str, targets: Sequence[str], disturbs: Collection[Resource]
) -> None:
    """Raise :class:`FaultRefused` if a fault would also hit a running container that shares a target's resources."""
    running = containers.all_running()
    for name in containers.nodes if "peers" in disturbs else targets:
        member = containers.nodes[name]
        target = next((it for it in running if it["Id"] == member.container), None)
        if target is None:
            continue
        others = [it for it in running if it is not target]
        sharing = {"processes": joined(target, others, "processes")}
        if "network" in disturbs or "process" in disturbs:  # its interfaces end with a container
            sharing["network"] = joined(target, others, "network")
        if "clock" in disturbs and (file := containers.environment(name).get(FAKETIME_FILE)):
            sharing[f"file {file}"] = mounting(target, others, file)
        for what, other in ((what, other) for what, found in sharing.items() for other in found):
            names = names_beside(target, other)
            if set(names).isdisjoint(member.settings.get("sidecars", ())):
                raise FaultRefused(
                    f"{kind} would also hit {name_of(other)}, which shares the {what} of {name}",
                    hint=f"If it may be hit, give {name} or its role 'sidecars: [{names[0]}]' in the target file.",
                )
