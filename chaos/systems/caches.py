"""Recognises the caches of a system that Blackstart has not made, by their labels, images and names. Pure.

An audit watches how its own copy uses a Redis. Nobody may look into a running one, so in doubt it is a cache.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping

from blackstart.machine import MachineNode
from chaos.systems.file import TargetFile
from loadgen.clients import SHIPPED
from reports.rundir.records import Cache

CACHE_LABEL = "blackstart.cache"
KINDS = ("redis", "memcached")
UNLESS_NONE = f'if it is no cache, label it {CACHE_LABEL}: "false"'
USE_A_JOURNEY = "use a journey, since the writes of a locustfile are read only once"


def kind_of(image: str) -> str:
    """One of :data:`KINDS`, by the name of an image; empty if it is none of them."""
    name = re.split("[:@]", image.rpartition("/")[2])[0]
    return next((kind for kind in KINDS if re.fullmatch(SHIPPED[kind].images, name)), "")


def is_cache(name: str, images: Iterable[str], labels: Mapping[str, str]) -> bool:
    if label := labels.get(CACHE_LABEL):
        return label.lower() == "true"
    return "cache" in name.lower() or any(map(kind_of, [name, *images]))


def reads_through_application(targets: TargetFile) -> bool:
    """A client reads the store itself, so no cache can hide anything from it."""
    return bool(targets.load and (targets.load.journey or targets.load.locustfile))


def among_roles(targets: TargetFile, members: Iterable[MachineNode]) -> tuple[Cache, ...]:
    """For nodes that have neither images nor labels, such as hosts."""
    nodes = defaultdict(list)
    for member in members:
        if reads_through_application(targets) and is_cache(member.role, (), {}):
            nodes[member.role].append(member.name)
    remedy = "Blackstart cannot empty it there; if it is no cache, give it another role"
    return tuple(Cache(name=role, nodes=names, remedy=remedy) for role, names in nodes.items())
