"""What a log entry of kind DATA holds: resolved effects, never requests, so that applying one is deterministic.

``[kind, wall_ms, body]``: for :data:`WRITES` the body is ``[[key, image or nil], ...]``, all the writes that the leader
batched into one entry, in order; for :data:`BARRIER` it is empty: every replica digests its rows at that position;
for :data:`SHAPE` it is the one row that holds the group's new shape, which replicas also keep in memory;
:data:`TRANSACTIONS` is :data:`WRITES` with rows of :data:`cluster.core.side.TXN` among them, kept in memory likewise.
:data:`SPLIT` and :data:`BIRTH` end a group and begin its children (:mod:`cluster.core.splits.lineage`).
"""

WRITES, BARRIER, SHAPE, TRANSACTIONS = 0, 1, 2, 3
SPLIT, BIRTH = 4, 5
SEGMENT_END = 6
"""The barrier of backups and restores: it writes nothing, and nobody digests."""
ENDS_SEGMENT = (BARRIER, SPLIT, BIRTH, SEGMENT_END)
"""Kinds of entry with which an archived segment ends."""
