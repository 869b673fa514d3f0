"""What a request costs, in DynamoDB's capacity units."""

from __future__ import annotations

from cluster.core.commands import Command, Outcome

READ_UNIT_BYTES = 4096
WRITE_UNIT_BYTES = 1024
TRANSACTION_FACTOR = 2.0
"""An item costs twice as much in a transaction [DG]."""


def read_units(size: int, *, consistent: bool) -> float:
    """RCU of reading one item of ``size`` bytes (0: it was missing): per 4 KB begun, half if eventual, at least one."""
    units = -(-size // READ_UNIT_BYTES) or 1
    return float(units) if consistent else units / 2


def write_units(size_before: int, size_after: int) -> float:
    """WCU of writing one item: per KB begun of the larger of before and after, at least one [DG]."""
    return float(-(-(size_after if size_after > size_before else size_before) // WRITE_UNIT_BYTES) or 1)


def table_units(command: Command, outcome: Outcome) -> float:
    """Capacity a command consumed of the table itself, also where its condition failed."""
    if command.kind == "get":
        return read_units(outcome.size_before, consistent=command.consistent)
    return write_units(outcome.size_before, outcome.size_after)


def units_of(command: Command, outcome: Outcome) -> float:
    """The capacity units that a command costs its table, including writes to local indexes."""
    if command.kind == "get":
        return read_units(outcome.size_before, consistent=command.consistent)
    units = write_units(outcome.size_before, outcome.size_after)
    return units + sum(outcome.local_units.values()) if outcome.local_units else units
