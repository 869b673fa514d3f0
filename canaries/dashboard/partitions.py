"""Builds the dashboard's panels of the database's partitions: the busiest, and what the scrub has verified."""

from __future__ import annotations

from typing import Any

from blackstart._shared.phrases import ago, counted
from reports.rundir.vocabulary.database import HeatEvent, HotPartition, VerifiedCheck, VerifiedEvent

HOT = 0.8
"""The share of its cap from which on a partition is shown as hot."""
ROWS_MAX = 8
CHECKS = {"replicas": "replicas with each other", "archive": "with the archive", "regions": "with other regions"}


def panel_of(event: HeatEvent) -> dict[str, Any] | None:
    """Panel data from a ``heat`` event; None if it has no partitions. A malformed event raises."""
    if not event.get("count"):
        return None
    rows = sorted(event["hottest"][:ROWS_MAX], key=lambda row: (str(row["table"]), str(row["start"])))
    return {"count": counted(int(event["count"]), "partition"), "rows": [_row(row) for row in rows]}


def _row(row: HotPartition) -> dict[str, Any]:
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


def scrub_rows(event: VerifiedEvent) -> list[dict[str, Any]]:
    """Panel data from a ``verified`` event. A malformed event raises."""
    return [_scrub_row(row) for row in event["checks"]]


def _scrub_row(row: VerifiedCheck) -> dict[str, Any]:
    counts = {"differing": int(row["differing"]), "overdue": int(row["overdue"])}
    troubles = [f"{count} {what}" for what, count in counts.items() if count]
    return {
        "check": CHECKS.get(row["check"], str(row["check"])),
        "passed": f"{int(row['passed'])} of {int(row['partitions'])}",
        "oldest": "not yet" if row["oldest_s"] is None else f"{ago(float(row['oldest_s']))} ago",
        "trouble": ", ".join(troubles),
    }
