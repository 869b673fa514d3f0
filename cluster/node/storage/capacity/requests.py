"""What each kind of request costs at a storage node, and how it is told that it was throttled.

Each function takes what answers a request, and returns the same with the final charge in it; or None, and then the
request has been answered. Whoever does not lead lets a leader's request pass: it is refused with the leader's name.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from cluster.core.capacity.buckets import THROTTLED
from cluster.core.capacity.units import TRANSACTION_FACTOR, read_units, units_of, write_units
from cluster.core.commands import Command
from cluster.core.items import image_size
from cluster.core.partition.machine import Done
from cluster.core.transactions import SeenItem, Vote
from cluster.node.replicas.partitions import Partition
from cluster.node.storage.capacity.admission import Admission


def admit_command(admission: Admission, partition: Partition, command: Command, done: Done) -> Done | None:
    """Apply admission control to a single-item operation. Return its reply callback, or None if throttled."""
    write = command.kind != "get"
    eventual = not write and not command.consistent
    if not eventual and not partition.leading:
        return done
    least = 0.5 if eventual else 1.0
    bursting = admission.admit(partition, (command.key,), write, least)
    if bursting is None:
        done(THROTTLED, write)
        return None

    def charged(code: str, outcome: Any) -> None:
        done(code, outcome)
        if not code and (rest := units_of(command, outcome) - least):
            admission.charge(partition, write, rest, bursting)

    return charged


def admit_transaction(
    admission: Admission, partition: Partition, keys: Sequence[bytes], done: Done, *, write: bool
) -> Done | None:
    """Apply admission control to a group's part of a transaction: the vote on a write, or one round of a read."""
    if not partition.leading:
        return done
    least = len(keys) * (TRANSACTION_FACTOR if write else 1.0)
    bursting = admission.admit(partition, keys, write, least)
    if bursting is None:
        if write:
            done("", [Vote(THROTTLED) for _ in keys])
        else:
            done(THROTTLED, write)
        return None
    units: Callable[[Any], float] = _written if write else _read

    def charged(code: str, items: Any) -> None:
        done(code, items)
        if not code:
            admission.charge(partition, write, sum(map(units, items)) - least, bursting)

    return charged


def _written(vote: Vote) -> float:
    return TRANSACTION_FACTOR * write_units(vote.size_before, vote.size_after) + sum((vote.local_units or {}).values())


def _read(seen: SeenItem) -> float:
    return read_units(0 if seen.image is None else image_size(seen.image), consistent=True)
