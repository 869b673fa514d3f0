"""``nodes/``: the event logs of a run's nodes, one file per node or a single file for a simulation.

Lines have ``boot`` (boot-clock seconds), ``node`` and ``event``. The clocks of simulated nodes disagree on purpose, so
their lines have the true second of the run besides, as ``t``.
"""

from __future__ import annotations

import os
from collections.abc import Collection
from pathlib import Path
from typing import Any

import msgspec

NodeEvent = dict[str, Any]
"""A line of a node's own log, which has another vocabulary than the timeline."""
_decode = msgspec.json.Decoder(NodeEvent).decode


def read_node_events(
    directory: str | os.PathLike[str], names: Collection[str] | None, start_boot_s: float
) -> list[NodeEvent]:
    """Read the events with these names, or all, from the nodes' logs, sorted by ``t`` (seconds of the run). The last
    line of a node that lost its power may be torn, and is left out."""
    wanted = [f'"{name}"'.encode() for name in names or ()]
    found = []
    where = Path(directory)
    for file in sorted(where.glob("*.jsonl")) if where.is_dir() else []:
        for line in file.read_bytes().splitlines():
            if names is not None and not any(name in line for name in wanted):
                continue
            try:
                event = _decode(line)
            except msgspec.DecodeError:
                continue
            t = event.get("t", float(event.get("boot", 0.0)) - start_boot_s)
            if names is None or event.get("event") in names:
                found.append({**event, "t": float(t)})
    return sorted(found, key=lambda event: event["t"])
