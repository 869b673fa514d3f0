"""The decision of a disaster recovery: what is lost, what comes back, and whether to go on. Pure.

``blackstart cluster recover`` and the explorer both decide here, from the nodes' statuses and an inventory of the
archive. Whatever is known or suspected to be missing is a gap, and a gap is refused until the user accepts it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, NamedTuple

import msgspec

from blackstart.errors import InputError
from cluster.core.archive import of_generation
from cluster.core.paxos.configuration import Configuration
from cluster.core.paxos.quorum import Quorum
from cluster.core.remains import Expected, Lost
from cluster.core.shape import is_index_table

if TYPE_CHECKING:
    from cluster.node.inventory import Inventory

CONTROL, STORAGE = "autoadmin", "storage"
REFUSE, STOP, SKIP = "refuse", "stop", "skip"
GAPS = (REFUSE, STOP, SKIP)
"""What to do about positions that are missing in the archive."""

Answers = Mapping[str, Mapping[str, Any]]
"""The statuses of the storage and control plane nodes that respond, by name."""


class Survivors(NamedTuple):
    """The replication groups that survived a disaster and those that were lost, by table."""

    control: bool
    """Whether the control plane has a majority."""
    living: dict[str, list[str]]
    lost: dict[str, list[str]]
    silent: Mapping[str, str] = MappingProxyType({})
    """The roles of running but unresponsive nodes, whose data may be intact."""
    unarchived: Sequence[tuple[str, str, Lost]] = ()
    """See :func:`failed_uploads`."""

    @property
    def roles(self) -> tuple[str, ...]:
        """The node roles whose disks the recovery replaces: only the control plane if no partition is lost."""
        return (STORAGE, CONTROL) if self.lost else (CONTROL,)

    @property
    def may_go_on(self) -> bool:
        """Whether the control plane and some partitions are alive, so that an earlier recovery may be under way."""
        return self.control and bool(self.living)

    def given_up(self) -> Survivors:
        """Return a copy in which the control plane and all replication groups count as lost."""
        tables = {**self.living, **self.lost}
        lost = {t: [*self.living.get(t, []), *self.lost.get(t, [])] for t in tables}
        return Survivors(False, {}, lost, unarchived=self.unarchived)


class _Replica(NamedTuple):
    """A storage or log replica on a node that responds."""

    node: str
    role: str
    status: Mapping[str, Any]


def expected(answers: Answers, generation: int) -> Expected:
    """What the archive must hold, from statuses taken before it is read. ``generation`` is the newest that may have
    served."""
    positions = Counter[str]()
    for answer in answers.values():
        for group, position in (answer.get("archived") or {}).items():
            if answer["role"] != CONTROL:
                positions[group] = max(positions[group], position)
            else:
                chain = of_generation(group, answer["generation"])
                positions[chain] = max(positions[chain], position)
    return Expected(generation, positions)


def judge(answers: Answers, known: Mapping[str, str], silent: Mapping[str, str]) -> Survivors:
    """Classify groups as surviving or lost from node statuses. ``known`` maps the catalog's groups to tables.

    A group survives if the replicas that respond can elect a leader, whether or not they have one. The archive may have
    it under its name from an earlier generation, or not yet at all.
    """
    control = False
    living: dict[str, list[str]] = {}
    for group, replicas in sorted(_replicas(answers).items()):
        if not _can_elect(replicas):
            continue
        if any(replica.role == CONTROL for replica in replicas):
            control = True
            continue
        table = next(replica.status["table"] for replica in replicas if "table" in replica.status)
        if not is_index_table(table):
            living.setdefault(table, []).append(group)
    surviving = {of_generation(group, 1) for groups in living.values() for group in groups}
    lost: dict[str, list[str]] = {}
    for group, table in sorted(known.items()):
        if of_generation(group, 1) not in surviving:
            lost.setdefault(table, []).append(group)
    awaits = any(answer.get("awaits_recovery") for answer in answers.values())
    return Survivors(control and not awaits, living, lost, silent, failed_uploads(answers))


def _replicas(answers: Answers) -> dict[str, list[_Replica]]:
    """The replicas of both kinds that nodes report, by group."""
    found: dict[str, list[_Replica]] = {}
    for answer in answers.values():
        for status in (*answer.get("replicas", ()), *answer.get("log_replicas", ())):
            found.setdefault(status["group"], []).append(_Replica(answer["name"], answer["role"], status))
    return found


def _can_elect(replicas: Sequence[_Replica]) -> bool:
    """Whether these replicas of a group are a quorum of a configuration that one of them has. The newest alone does
    not decide, since it may never have been committed."""
    return any(_is_quorum(replicas, replica.status) for replica in replicas)


def _is_quorum(replicas: Sequence[_Replica], status: Mapping[str, Any]) -> bool:
    """Whether these replicas are a majority of each voter set in ``status``, and one of them has the rows."""
    config = msgspec.convert(status["config"], Configuration)
    # By id, not by node: a node that lost its disk holds a successor of its replica, which does not vote yet.
    ids = {replica.status["replica"] for replica in replicas}
    with_rows = [member.replica for member in config.members() if member.replica in ids and not member.log_only]
    return Quorum(config).won(ids) and any(map(config.has_place, with_rows))


def failed_uploads(answers: Answers) -> list[tuple[str, str, Lost]]:
    """The committed log that nodes hold but fail to archive, by table (empty for the catalog) and group. Unlike the few
    seconds by which a working archive lags, it can be of any age, and the archive itself shows no gap."""
    ends: dict[tuple[str, str], int] = {}
    archived = Counter[str]()
    for answer in answers.values():
        archived |= Counter(answer.get("archived"))
        for replica in _failing(answer):
            key = "" if answer["role"] == CONTROL else replica["table"], replica["group"]
            ends[key] = max(ends.get(key, 0), replica["commit"])
    return [
        (table, group, Lost(archived[group] + 1, end, "the nodes fail to archive it", 0, 0))
        for (table, group), end in sorted(ends.items())
        if end > archived[group] and not is_index_table(table)
    ]


def _failing(answer: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """The replicas whose log a node fails to archive."""
    if not answer.get("archive_trouble"):
        return []
    return [replica for replica in answer["replicas"] if replica["group"] in answer["archive_failing"]]


def check(cluster: str, standing: Survivors, found: Inventory, *, gaps: str) -> None:
    """Raise :class:`InputError` if recovery could discard live data or meets gaps. Changes nothing."""
    living = sum(len(groups) for groups in standing.living.values())
    if standing.control and not standing.lost:
        raise InputError(
            f"cluster {cluster} is not lost: its control plane has a majority, and so have all {living} partitions",
            hint="Nothing was changed. --despite-living goes back to what is archived, and loses what came later.",
        )
    silent = [name for name, role in standing.silent.items() if role in standing.roles]
    if silent:
        raise InputError(
            f"nodes of cluster {cluster} run, but do not answer: {', '.join(silent)}",
            hint="Nothing was changed. Their data may be intact: revert the faults that block them, or wait until "
            "they are less busy. --despite-living goes back to what is archived.",
        )
    if standing.lost and living:
        lines = [f"{table}: {', '.join(groups)}" for table, groups in standing.living.items()]
        raise InputError(
            "\n  ".join([f"{living} partitions of cluster {cluster} still have a majority:", *lines]),
            hint="Nothing was changed. All partitions are rebuilt together. --despite-living does it, and of these, "
            "too, only what is archived comes back.",
        )
    holes = lost_writes(found, standing, past_gaps=True)
    if holes and gaps == REFUSE:
        retry = (
            "The nodes still hold the writes that they fail to archive. To keep them, repair the archive, wait until "
            f"`blackstart cluster status {cluster}` succeeds, and try again. "
        )
        raise InputError(
            "\n  ".join(["the archive has holes:", *map(in_words, holes)]),
            hint=f"Nothing was changed. {retry if standing.unarchived else ''}The writes in a hole are lost if you go "
            "on: --gaps stop brings back each partition as it was before its first hole. "
            "--gaps skip also applies later writes: items last written in a hole are then old or missing.",
        )
    if standing.lost and found.torn and gaps == REFUSE:
        raise InputError(
            "\n  ".join(["the archive has only a part of some transactions:", *doubts(found)]),
            hint="Nothing was changed. --gaps stop brings back the parts that it has; repair those items afterwards.",
        )


def moment(wall_ms: int) -> str | None:
    """A log timestamp in ISO format; None if it is unset."""
    return datetime.fromtimestamp(wall_ms / 1000, UTC).isoformat(timespec="seconds") if wall_ms else None


def ends(found: Inventory, *, past_gaps: bool) -> list[dict[str, Any]]:
    """List the log position and time up to which each partition can be recovered from the archive."""
    rows = []
    for one in found.found:
        taken = one.taken(past_gaps=past_gaps)
        rows.append({"table": one.table, "group": one.group, "position": taken[-1].last,
                     "upto": moment(max(remains.ended_ms for remains in taken))})  # fmt: skip
    return rows


def catalog_end(found: Inventory, *, past_gaps: bool) -> dict[str, Any]:
    """The generation of the catalog that comes back, and the log position and time up to which it does."""
    taken = found.catalog.taken(past_gaps=past_gaps)
    return {"generation": found.generation, "position": taken.last, "upto": moment(taken.ended_ms)}


def lost_writes(found: Inventory, standing: Survivors, *, past_gaps: bool) -> list[dict[str, Any]]:
    """The log positions and time ranges lost to gaps in the archive. The affected items are unknown. An empty table
    name means the catalog."""
    archived = {one.table for one in found.found} | set(found.unknown)
    too_new = Lost(1, 0, "the archive does not know its table yet; a live table is archived within seconds", 0, 0)
    unknown = [
        (table, group, too_new) for table, groups in standing.lost.items() if table not in archived for group in groups
    ]
    return [
        {"table": table, "group": group, "first": lost.first, "last": lost.last or None,
         "after": moment(lost.after_ms), "before": moment(lost.before_ms), "why": lost.why}
        for table, group, lost in (*found.lost(past_gaps=past_gaps), *unknown, *standing.unarchived)
        if standing.lost or not table
    ]  # fmt: skip


def in_words(lost: Mapping[str, Any]) -> str:
    """Describe one range of lost writes: its table, group, log positions, times and cause."""
    upto = f"to {lost['last']}" if lost["last"] else "on"
    when = " and ".join(f"{side} {lost[side]}" for side in ("after", "before") if lost[side])
    positions = f"{lost['table'] or 'the catalog'} {lost['group']} from position {lost['first']} {upto}"
    return f"{positions}{', written ' if when else ''}{when}: {lost['why']}"


def doubts(found: Inventory) -> list[str]:
    """Warnings about possible inconsistencies after recovery."""
    said = [
        f"transaction {torn.id} was carried out, but the archive ends before it wrote "
        + " and ".join(f"{len(part.keys)} items of {part.table}" for part in torn.missing)
        for torn in found.torn
    ]
    said += [
        f"table {table} was made after the last archived catalog: its log is in the archive, but it does not come back"
        for table in found.unknown
    ]
    return said
