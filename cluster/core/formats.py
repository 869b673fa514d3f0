"""Which format a node may write and send, so that the release before it can still read that.

Whoever decodes a message or a record refuses a field that it does not know, and takes what it cannot read for damage.
So whatever changes the bytes between nodes or on disks gets a format number first. A node reads every format from
:data:`OLDEST` to :data:`NEWEST`. It writes and sends only what its disk's format allows (``ReplicaHost.format``); the
superblock keeps that number.

A new cluster begins with the newest format. One that an older release made keeps its own while its nodes are upgraded
one by one, and can go back until somebody activates the newest (``blackstart cluster activate``). By then every node
reads it, so nodes may disagree for a moment about the format that they write.

What each format can hold is pinned in :mod:`cluster.sim.releases`; the manual of releases has the table of them.
"""

from __future__ import annotations

OLDEST = 1
NEWEST = 8

ACCESS = 4
"""The format from which on there may be users, policies and encrypted tables (:mod:`cluster.core.access`)."""

ACCOUNTS = 3
"""The format from which on the catalog may have tables of other accounts (:mod:`cluster.api.accounts`). Before, they
would be shown to the cluster's own."""

ARCHIVE_READERS = 3
"""The format from which on every candidate can read log from the archive that nobody else has
(:mod:`cluster.node.archive.missing_log`). Before, log replicas keep it."""

CAPACITY = 4
"""The format from which on storage nodes throttle and report their load (:mod:`cluster.core.capacity`), and a running
cluster can be given more of them."""

LACKING_LOG = 5
"""The format from which on replicas are asked whether they lack the log that the archive needs next
(:mod:`cluster.node.archive.holes`). Before, they are waited for."""

LATE_ENCRYPTION = 5
"""The format from which on the items that a table had before its key are encrypted, too
(:mod:`cluster.node.control.access.late_encryption`)."""

LOG_REPLICAS = 2
"""The format from which on groups may have log replicas (:mod:`cluster.core.paxos.standing_in`)."""

MAP_CHANGES = 5
"""The format from which on MemDS is sent changes instead of whole maps, and routers tables without their partitions
(:mod:`cluster.node.metadata.routing_map`)."""

AUTO_SCALING = 5
"""The format from which on global tables may scale their capacity (:mod:`cluster.core.capacity.scaling`)."""

SPLITS = 4
"""The format from which on partitions are split (:mod:`cluster.core.splits.lineage`)."""

BACKUPS = 4
"""The format from which on heartbeats carry wall clocks (:mod:`cluster.core.backups.clock`), and there may be backups
and snapshots in the archive."""

SORTED_RUNS = 5
"""The format from which on long logs are sorted by way of the archive (:mod:`cluster.node.storage.backups.sorting`).
Before, they are sorted in memory."""

LEFT_LOGS = 5
"""The format from which on the catalog has a record of a deleted table's archived log, by which that is removed."""

EXPORT_FILTERS = 5
"""The format from which on an export may have a filter. Before, a worker might pass over it and export everything."""

STREAMS = 4
"""The format from which on tables may have streams, and their entries notes (:mod:`cluster.core.streams.records`)."""

CHANGED_TABLES = 6
"""The format from which on routers are told which tables a version of the map changes. Before, they fetch all again."""

LOG_ON_DISK = 7
"""The format from which on log that the archive or a stream needs may be on disk only (:mod:`cluster.store.history`).
An earlier release deletes that. Before, it stays in memory up to a limit, and only the rest goes to disk."""

DISK_REPORTS = 8
"""The format from which on nodes report disks that are filling (:mod:`cluster.node.replicas.disk_space`).
Before, a leader knows only its own."""

LOG_REPLICAS_ON_DISK = 8
"""The format from which on log replicas keep their older entries on disk only, and candidates read them from there.
Before, all of them stay in memory."""
