"""Knobs, as in FoundationDB: each seed shrinks a random subset of the nodes' limits, so that what takes hours or
gigabytes happens in seconds and kilobytes."""

from __future__ import annotations

from random import Random
from typing import Final

KNOBS: Final[dict[str, tuple[float, ...]]] = {
    "log_segment_bytes": (16_384, 65_536),
    "checkpoint_s": (0.2, 0.7),
    "checkpoint_log_bytes": (500, 3000),
    "tail_step_bytes": (300, 1500),
    "tail_steps": (1, 2),
    "snapshot_rows": (2, 4),
    "snapshot_look_s": (0.5, 2.0),
    "snapshot_log_bytes": (300, 3000),
    "parent_linger_s": (0.1, 0.5),
    "cache_bytes": (300, 4000),
    "open_trees": (1, 3),
    "flush_bytes": (500, 3000),
    "flush_after_s": (0.1, 0.5),
    "message_bytes": (200, 1000),
    "window_bytes": (2000, 8000),
    "scan_rows": (2, 7),
    "backfill_rows": (2, 5),
    "index_window_rows": (3, 8),
    "expiry_page_rows": (2, 5),
    "stream_page_entries": (5, 20),
    "region_queue_keys": (1, 4),
    "region_delivery_items": (1, 3),
    "sort_run_bytes": (1000, 4000),
    "replace_after_s": (1.0, 5.0),
    "keep_secrets_s": (1.0, 12.0),
    "uncommitted_bytes": (400, 4000),
    "memory_bytes": (400_000,),
    "copy_bytes_per_s": (100_000,),
    "verify_factor": (1, 3),
    "new_partitions_per_s": (2.0,),
    "new_partitions_burst": (2, 5),
    "preserved_bytes": (1, 1000),
    "stand_in_step_bytes": (1, 3000),
}
"""Small values for each field of :class:`cluster.node.config.Limits`."""
SHARED_STREAM: Final = 25
"""Later knobs each have their own random stream, so that adding one leaves the rest of every scenario as it is."""


def draw(rng: Random, seed: int) -> dict[str, float]:
    share = rng.choice([0.0, 0.3, 0.5, 0.8])
    streams = {name: rng if at < SHARED_STREAM else Random(f"{seed}/{name}") for at, name in enumerate(KNOBS)}
    return {name: stream.choice(KNOBS[name]) for name, stream in streams.items() if stream.random() < share}
