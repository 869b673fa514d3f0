"""Client impact of a run's faults: failed and slow operations by zone, table, partition and key."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from reports.judges.metrics import is_good, is_slow
from reports.rundir import Operation, locust
from reports.rundir.history import keys_of


@dataclass(slots=True)
class Felt:
    """Counts the sent, failed and slow operations of a zone, table, partition or key, and when they were affected."""

    sent: int = 0
    failed: int = 0
    slow: int = 0
    first_s: float = math.inf
    last_s: float = -math.inf

    @property
    def suffered(self) -> int:
        return self.failed + self.slow

    def add(self, due_s: float, *, failed: bool, slow: bool) -> None:
        """Count one operation; one that is both failed and slow counts only as failed."""
        self.sent += 1
        if failed or slow:
            self.failed += failed
            self.slow += not failed
            self.first_s, self.last_s = min(self.first_s, due_s), max(self.last_s, due_s)


class CustomerImpact(NamedTuple):
    """Failed and slow operations by zone, table, partition and key. A transaction counts once per key and partition."""

    total: Felt
    zones: dict[str, Felt]
    tables: dict[str, Felt]
    partitions: dict[str, Felt]
    keys: dict[str, Felt]


def impact(
    load: Iterable[Operation],
    partition_of: Callable[[str, str, float], str | None],
    start_ns: int,
    since_s: float,
    *,
    has_tables: bool = True,
) -> CustomerImpact:
    """Count failed and slow operations by zone, table, partition and key, from the first fault (``since_s``) on."""
    found = CustomerImpact(Felt(), defaultdict(Felt), defaultdict(Felt), defaultdict(Felt), defaultdict(Felt))
    for operation in load:
        if operation.answered_ns - start_ns < since_s * 1e9:
            continue
        table, keys = operation.table, keys_of(operation)
        if locust.is_its_table(table):  # its keys are the names of tasks, which Locust's own statistics have
            keys = set()
        due_s, failed, slow = (operation.intended_ns - start_ns) / 1e9, not is_good(operation), is_slow(operation)
        partitions = {name for key in keys if (name := partition_of(table, key, due_s)) is not None}
        for felt in (
            found.total,
            found.zones[operation.az],
            found.tables[table],
            *(found.partitions[name] for name in partitions),
            *(found.keys[f"{key} in {table}" if has_tables else key] for key in keys),
        ):
            felt.add(due_s, failed=failed, slow=slow)
    return found


def worst_first(each: Mapping[str, Felt]) -> list[tuple[str, Felt]]:
    """The entries with failed or slow operations, sorted by their number, highest first."""
    return sorted((item for item in each.items() if item[1].suffered), key=lambda item: (-item[1].suffered, item[0]))
