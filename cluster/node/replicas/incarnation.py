"""The number by which peers tell one life of a node from all its earlier ones."""

from __future__ import annotations

from cluster.store.superblock import Superblock
from cluster.world import World

BORN = "born"
"""Small file: when the data directory was formatted, by the wall clock."""
BORN_PER_S = 100
"""Units of that time in a second: no node starts twice within one, and the numbers stay below 2**38 until 2057."""


def incarnation_of(world: World, superblock: Superblock) -> int:
    """A number that grows with each start of this node. After a disk loss, that relies on the wall clock.

    A superblock counts the lives of its disk from 1. They are added to the time at which the disk was formatted, in
    units of which every life takes more than one. Whole seconds would not do: the successor of a disk that was lost
    within a second could have its number, and peers would take the node for the leader that they knew."""
    born = world.log.read_small(BORN)
    if born is None:
        born = str(int(world.wall() * BORN_PER_S)).encode()
        world.log.write_small(BORN, born)
    return int(born) + superblock.incarnation
