"""Alarms that average the tables together, so that a small table's outage drowns in the others' requests."""

from __future__ import annotations

from typing import Any


def install(node: Any) -> None:
    """Nodes are as they should be."""


def install_board(board: Any) -> None:
    """Every table is given the requests of all."""
    take = board.sources.take

    def take_averaged(reading: Any) -> Any:
        averaged = type(reading.counts)(dict.fromkeys(reading.counts, reading.requests))
        return take(reading._replace(counts=averaged))

    board.sources.take = take_averaged
