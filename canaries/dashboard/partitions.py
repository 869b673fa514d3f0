"""Builds the dashboard's panel of the database's busiest partitions, and what the control plane does about them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from reports.phrases import counted

HOT = 0.8
"""The share of its cap from which on a partition is shown as hot."""
ROWS_MAX = 8


def panel_of(event: Mapping[str, Any]) -> dict[str, Any] | None:
    """Panel data from a ``heat`` event; None if it has no partitions. A malformed event raises."""
    if not event.get("count"):
        return None
    rows = sorted(event["hottest"][:ROWS_MAX], key=lambda row: (str(row["table"]), str(row["start"])))
    return {"count": counted(int(event["count"]), "partition"), "rows": [_row(row) for row in rows]}


def _row(row: Mapping[str, Any]) -> dict[str, Any]:
    share = float(row["share"])
    return {
        "table": str(row["table"]),
        "hashes": f"{row['start'] or '0000'}–{row['end'] or 'ffff'}",
        **{name: f"{int(row[name]):,}" for name in ("reads", "writes", "throttled")},
        "share": f"{share * 100:.0f} %",
        "bar": round(min(share, 1.0) * 100),
        "tone": "bad" if row["throttled"] else "warn" if share >= HOT else "good",
        "doing": str(row["doing"]),
    }
