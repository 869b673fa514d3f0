"""Work that an idle database must finish by itself: transactions, index changes and archiving."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from cluster.core.formats import NEWEST
from cluster.core.items import image_body, is_encrypted
from cluster.core.side import END, OUTBOX, bounds, is_side
from cluster.core.transactions import COMPLETED, LEDGER
from cluster.explore.cluster import ExploredCluster
from cluster.explore.database import TABLE
from cluster.explore.subjects import balancing, repair, splits
from cluster.explore.tables import orphans
from cluster.gameday.evidence.scrub import (
    DAMAGE_TOLD,
    PlacedGroup,
    ScrubTarget,
    partitions,
    scrub_one,
    through_splits,
)
from cluster.gameday.simulated.scrub import SCRUB_S, SimCalls, SimReader
from cluster.gameday.watch import placement
from cluster.node.control.access.encryption import indexes_of, is_all_encrypted
from cluster.node.control.catalog import TableRecord
from cluster.node.ledger_rows import read_row
from cluster.node.replicas.replica import Replica
from reports.rundir import Scrub, ScrubGroup

CALL_S: Final = 5.0

Row = tuple[bytes, bytes]


def unfinished(cluster: ExploredCluster) -> str:
    """Describe unfinished work; empty if none. Advances time, and raises RpcError if a node does not answer."""
    scenario = cluster.scenario
    if scenario.drains:
        _end_drains(cluster)
    return (
        (_transaction(cluster) if scenario.transactions or scenario.api else "")
        or (_restores(cluster) if scenario.backups else "")
        or (_table(cluster) if scenario.indexed or scenario.tables or scenario.backups else "")
        or (_index(cluster) if scenario.indexed else "")
        or (_format(cluster) if scenario.upgrade else "")
        or (_plain_rows(cluster) if scenario.encrypted else "")
        or (_drained(cluster) if scenario.drains else "")
        or (balancing.unfinished(cluster) if scenario.balancing else "")
        or (splits.unfinished(cluster) if scenario.splits else "")
        or repair.unsupported(cluster)
    )


def scrubbed(cluster: ExploredCluster) -> Scrub:
    """Compare each group's replicas and archived log at a barrier, waiting for the archive to reach it."""
    sim, roles = cluster.sim, cluster.roles()
    zones = {config.name: config.az for config in cluster.configs}
    target = ScrubTarget(cluster.configs[0].cluster, roles, zones, SimReader(sim))

    def listed() -> list[PlacedGroup]:
        return partitions({**placement(sim, roles), "partial": False})  # a second region is not among the roles

    def scrub(parts: list[PlacedGroup]) -> list[ScrubGroup]:
        return [sim.run(scrub_one(SimCalls(sim), target, part), SCRUB_S) for part in parts]

    groups = through_splits(listed(), scrub, listed)
    told = [event for event in sim.events if event["event"] in DAMAGE_TOLD]
    return Scrub(groups=groups, archived=True, background=told)


def _transaction(cluster: ExploredCluster) -> str:
    """Describe a transaction that holds an item or is open in the ledger."""
    held = [key for replica in _serving(cluster) for key in replica.proposer.intents]
    if held:
        return f"{len(held)} items are held by transactions, {held[0]!r} first"
    for replica in [replica for replica in _serving(cluster) if replica.spec.table == LEDGER]:
        for key, image in rows_of(cluster, replica):
            row = None if is_side(key) else read_row(image_body(image))
            if row is not None and row.entry.state != COMPLETED:
                return f"transaction {row.entry.id} is {row.entry.state} in the ledger"
    return ""


def _restores(cluster: ExploredCluster) -> str:
    admin = cluster.acting()
    if admin is None or admin.catalog is None:
        return "the control plane has no leader"
    return cluster.restores.unfinished(admin.catalog) if cluster.restores is not None else ""


def _table(cluster: ExploredCluster) -> str:
    """Describe a table or index in transition, or leftover replicas of a deleted table."""
    admin = cluster.acting()
    if admin is None or admin.catalog is None:
        return "the control plane has no leader"
    for record in admin.catalog.tables.values():
        if busy := _busy(record):
            return f"{record.name} is {busy}"
    left = orphans(cluster)
    return f"nodes still hold {left[0]}, which no table has" if left else ""


def _index(cluster: ExploredCluster) -> str:
    """Describe pending index changes."""
    for replica in [replica for replica in _serving(cluster) if replica.proposer.outbox is not None]:
        waiting = rows_of(cluster, replica, *bounds(OUTBOX))
        if waiting:
            return f"{len(waiting)} index changes of {replica.spec.group} are on their way"
    return ""


def _format(cluster: ExploredCluster) -> str:
    """Activate the newest format, which must succeed with all nodes up; describe any disks still on an older one."""
    admin = cluster.acting()
    if admin is None:
        return "the control plane has no leader"
    cluster.sim.call(admin.config.name, "activate", None, CALL_S)
    older = [host.name for host in cluster.hosts() if host.format < NEWEST]
    return f"{len(older)} disks have an older format, that of {older[0]} first" if older else ""


def _plain_rows(cluster: ExploredCluster) -> str:
    """Describe unfinished encryption of a table that was given a key."""
    admin = cluster.acting()
    if admin is None or admin.catalog is None:
        return "the control plane has no leader"
    table = admin.catalog.tables[TABLE]
    if table.envelope is None:
        return ""
    if not is_all_encrypted(table):
        return f"{TABLE} is still being encrypted"
    groups = [group for each in (table, *indexes_of(admin.catalog, table)) for group in each.groups]
    hosts = {host.name: host for host in cluster.hosts()}
    for replica in [replica for replica in _serving(cluster) if replica.spec.group in groups]:
        page = cluster.sim.run(hosts[replica.host.name].trees.read_rows(replica, END, b""))
        if page is None or not all(is_encrypted(image) for _, image in page[0]):
            return f"{TABLE} is said to be encrypted, but not all rows of {replica.spec.group} are"
    return ""


def _end_drains(cluster: ExploredCluster) -> None:
    """Undo remaining drains, since an earlier undo may have found no leader. This precedes all waits, so that replicas
    have the full time to return."""
    admin = cluster.acting()
    if admin is not None and admin.catalog is not None and (drained := admin.catalog.drained):
        cluster.sim.call(admin.config.name, "drain", {"nodes": drained, "undo": True}, CALL_S)


def _drained(cluster: ExploredCluster) -> str:
    """Describe the nodes that are still drained or waiting to get their replicas back; empty if none."""
    admin = cluster.acting()
    if admin is None or admin.catalog is None:
        return "the control plane has no leader"
    slow = admin.slowness.disks(admin.world.now())  # these get none for an hour
    waiting = [node for node in admin.catalog.drains if node not in slow]
    return f"{', '.join(waiting)} has not got its replicas back" if waiting else ""


def _busy(record: TableRecord) -> str:
    states = [record.status]
    entries: list[dict[str, Any]] = record.description.get("GlobalSecondaryIndexes") or []
    states += [f"{entry['IndexStatus']} ({entry['IndexName']})" for entry in entries]
    return next((state for state in states if not state.startswith("ACTIVE")), "")


def _serving(cluster: ExploredCluster) -> Iterator[Replica]:
    """The replicas that lead a group of a table."""
    for host in cluster.hosts():
        for replica in host.replicas.values():
            if replica.serving and replica.spec.table:
                yield replica


def rows_of(cluster: ExploredCluster, replica: Replica, start: bytes = b"", end: bytes = b"") -> list[Row]:
    """A group's rows in a range of keys, as its leader has them."""
    node, group = replica.host.name, replica.spec.group
    found: list[Row] = []
    while True:
        rows, rest = cluster.sim.call(node, "group-rows", (group, start, end), CALL_S)
        found += [(bytes(key), bytes(image)) for key, image in rows]
        if not rest:
            return found
        start = rest
