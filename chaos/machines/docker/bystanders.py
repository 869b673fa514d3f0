"""Refuses a fault that would affect a container other than its targets, unless the target file allows that.

Whether a data volume has other users than those that the file names is checked by
:mod:`chaos.machines.docker.own_disk`.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING

from blackstart.errors import FaultRefused
from blackstart.machine import Resource
from chaos.machines.docker.sharing import OVERLAPS, SHARED_WITH, joined, mounting, name_of, names_beside

if TYPE_CHECKING:
    from chaos.machines.docker.containers import Containers


FAKETIME_FILE = "FAKETIME_TIMESTAMP_FILE"
ON_SHARED_DATA = ("power-off", "disk-full")
"""The faults of a disk that several containers may use."""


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


def refuse_shared_data(containers: Containers, kind: str, targets: Sequence[str]) -> None:
    """Raise :class:`FaultRefused` unless a fault of the disk can be undone on a volume that others use too."""
    struck = {containers.nodes[name].container for name in targets}
    running = containers.all_running()
    for name in targets:
        member = containers.nodes[name]
        target = next((found for found in running if found["Id"] == member.container), None)
        if target is None or not (member.settings.get(SHARED_WITH) or member.settings.get(OVERLAPS)):
            continue
        if kind not in ON_SHARED_DATA:
            raise FaultRefused(
                f"the data of {name} is shared or overlaps, which only {' and '.join(ON_SHARED_DATA)} allow"
            )
        spared = [other for other in mounting(target, running, member.data) if other["Id"] not in struck]
        if spared and kind == "power-off":  # a file system comes back only after all its users have let go of it
            raise FaultRefused(
                f"{name_of(spared[0])} uses the data of {name}, and must lose power with it",
                hint="Add it to the targets, with 'data: none'.",
            )
