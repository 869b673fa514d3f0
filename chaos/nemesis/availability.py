"""Which faults this machine has the mechanisms for; what a running cluster can do is each fault's preflight to say.

Whether the kernel really takes a rule or a mount is seen when a run asks it, before anything is touched.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from chaos.errors import InputError
from chaos.faults.registry import kinds
from chaos.faults.stepwise import lacking_mechanism, occupied_by
from chaos.planning.plan import Planned
from cluster.runtime.host import DirectHost

SYSTEM_PATH = "/usr/local/sbin:/usr/sbin:/sbin"


class ListedAction(NamedTuple):
    """One action of playbooks for people: what it does, and what it needs of the machine."""

    about: str
    needs: tuple[str, ...]


def as_phrase(about: str) -> str:
    first = about.replace("``", "'").partition(". ")[0].removesuffix(".")
    return first if first[:2].isupper() else first[0].lower() + first[1:]


KINDS = {
    "api-fault": ListedAction("routers answer as DynamoDB does on a bad day: throttled, lost, late, stale", ()),
    "bit-rot": ListedAction("bytes on a disk change at rest: in a B-tree, the log, or an archived object", ("disks",)),
    "drain": ListedAction("leaders and replicas leave nodes, so that these can be stopped", ()),
    "disk-full": ListedAction("something else takes the room on a node's disk", ("disks",)),
    **{
        name: ListedAction(as_phrase(kind.about()), ("disks",) if kind.needs_disk else ())
        for name, kind in kinds().items()
    },
    "restart-loop": ListedAction("nodes crash and start again, over and over", ()),
    "partition": ListedAction("packets between nodes are dropped in silence, in both directions or in one", ("nft",)),
    "power-off": ListedAction(
        "machines go dark at once, and what they had not synced is gone", ("nft", "disks", "freezer")
    ),
    "restart": ListedAction("nodes are stopped as for maintenance and boot again", ()),
    "random-power-off": ListedAction("a job that cuts the power of random nodes, by seed", ("nft", "disks", "freezer")),
    "rolling-restart": ListedAction("nodes are restarted one after the other, zone by zone", ()),
}


def which(tool: str) -> str | None:
    """Where a program is, also where an ordinary user's PATH does not reach."""
    return shutil.which(tool, path=f"{os.environ.get('PATH', os.defpath)}:{SYSTEM_PATH}")


def nft() -> str | None:
    return None if which("nft") else "nftables is not installed: apt-get install -y nftables"


def disks() -> str | None:
    if not which("mkfs.ext4"):
        return "no file systems of the nodes' own: apt-get install -y e2fsprogs"
    return None if Path("/dev/loop-control").exists() else "no loop devices: modprobe loop"


def freezer() -> str | None:
    from cluster.runtime.processes import freezer_root

    return None if freezer_root() is not None else "no cgroup freezer: mount the cgroup file system"


MECHANISMS: dict[str, Callable[[], str | None]] = {"nft": nft, "disks": disks, "freezer": freezer}


def missing(kind: str) -> str | None:
    """What this machine lacks for a kind of fault, and what to do about it; None where nothing is missing.

    Users who are not root have the mechanisms in the helper container, which brings its own programs.
    """
    if os.geteuid() != 0:
        return None
    if kind in kinds() and (lack := lacking_mechanism(kinds()[kind], DirectHost())):
        return lack
    return next((why for need in KINDS[kind].needs if (why := MECHANISMS[need]()) is not None), None)


def refuse_on_machines(actions: Sequence[Planned], *, here: bool = True) -> None:
    """Raise :class:`InputError` that names each action which real nodes cannot have; ``here``: on this machine."""
    found = []
    for number, action in enumerate(actions):
        why = clash(action, actions[:number])
        if why is None and action.kind in kinds():
            why = kinds()[action.kind](action.options).refusal(simulated=False) or (
                missing(action.kind) if here else None
            )
        if why is not None:
            found.append(f"'{action.name}': {why}")
    if found:
        raise InputError(f"the runtimes docker and local cannot play {'; '.join(found)}")


def clash(action: Planned, earlier: Sequence[Planned]) -> str | None:
    occupies = occupied_by(action.kind)
    for other in earlier:
        both = sorted(set(other.targets) & set(action.targets))
        if both and occupies and occupies == occupied_by(other.kind) and action.start_s < other.end_s:
            return f"{both[0]} still has '{other.name}' then, and cannot have both"
    return None
