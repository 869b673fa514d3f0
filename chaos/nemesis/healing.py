"""Undoing what the journal says is in: the one way in which engine, reaper and ``blackstart fault heal`` do it."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from chaos.faults.base import Effect
from chaos.machines import nft
from chaos.nemesis.forms import fault_of
from chaos.nemesis.journal import Journal, JournalEntry
from cluster.runtime.foreign.base import ForeignCluster
from reports.rundir.clock import boot_s

if TYPE_CHECKING:
    from cluster.runtime.base import Cluster


class Healed(NamedTuple):
    """What became of one entry: ``error`` says why it could not be undone, and is None where it was."""

    entry: JournalEntry
    effect: Effect | None
    error: str | None


def heal_entry(cluster: Cluster, journal: Journal, entry: JournalEntry) -> Healed:
    """Undo one fault and remove its entry. A fault without an entry has been undone by another process."""
    with journal.lock(entry.id):
        if not journal.path(entry.id).exists():
            return Healed(entry, None, None)
        try:
            effect = fault_of(entry.kind, cluster).heal(cluster, entry)
        except Exception as error:
            return Healed(entry, None, f"{type(error).__name__}: {error}")
        journal.remove(entry.id)
        return Healed(entry, effect, None)


def heal_all(cluster: Cluster, journal: Journal, *, expired_only: bool = False) -> list[Healed]:
    """Undo everything in the journal, last in, first out; what cannot be undone is said and stays in the journal."""
    now = boot_s()
    entries = [entry for entry in journal.entries() if not expired_only or entry.expired(now)]
    return [heal_entry(cluster, journal, entry) for entry in reversed(entries)]


def drop_tables(cluster: Cluster) -> list[str]:
    """Delete every nft table that bears the cluster's name, journal or no journal; their names."""
    if isinstance(cluster, ForeignCluster) and cluster.record.on_hosts:
        return []
    listing = "".join(cluster.on_bridges("run", argv=["nft", "list", "tables", "bridge"]))
    names = [line.split()[-1] for line in listing.splitlines() if line.startswith("table bridge ")]
    ours = [name for name in dict.fromkeys(names) if name.startswith(f"{cluster.id}_")]
    for name in ours:
        cluster.on_bridges("nft", text=nft.delete_table(name))
    return ours
