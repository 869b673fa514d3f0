"""The cluster observer: tracks node reachability, leaders, and each group's durable voters.

Every storage and autoadmin node is polled for its ``status`` a few times a second, and every other node once a second.
The polls run concurrently, so that a node that is down delays no other. Changes become events; the guard and the steady
state use the newest view. The controller runs on the host, which network partitions do not affect.
"""

from __future__ import annotations

import threading
import time
from collections import defaultdict, deque
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from itertools import count
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Protocol

from blackstart.nodes import GroupView
from chaos.engine.view import WatchedGroup
from cluster.core.capacity.room import TO_RETURN
from cluster.gameday.lost_replicas import LostReplicas
from cluster.gameday.services import SERVICES_S, Services, Status
from cluster.gameday.view import EMPTY, SYSTEM, ClusterView
from reports.rundir.events import Emit
from reports.rundir.vocabulary.database import Placement

if TYPE_CHECKING:
    from cluster.runtime.base import Cluster, DeployedNode

POLL_S = 0.25
CALL_TIMEOUT_S = 0.7
SILENT_WAIT_S = 0.02
"""How long a round waits for nodes that did not answer in the last one. Their answers count in a later round: else the
view would be three times as old with a zone down, and recovery seem slower than it is."""
THREADS_MAX = 256
"""One for each address of a cluster; they are started as they are needed."""
MAP_EVERY_S = 2.0
ROUNDS = 4
"""Rounds (one second) for which :attr:`Watcher.redundancy` tolerates a lagging voter."""
CREATION_ROUNDS = 20
"""Rounds (five seconds) that a new group may take to commit its first entry."""
HEAT_ROUNDS = 8
"""Rounds between updates of partition heat."""
BEHIND = "is behind"
WATCHED = ("storage", "autoadmin")
VOTERS = 3


class NodeCalls(Protocol):
    """The interface for calling a method on one node, over its control protocol or in the simulator."""

    def call(self, node: str, method: str, params: Any = None, timeout_s: float = 2.0) -> Any: ...


class Memory:
    """The cluster observer's state between polls: the known replication groups, their tables and last commits."""

    def __init__(self, voters: int = VOTERS) -> None:
        self.voters = voters
        self.tables: dict[str, str] = {}
        self.known: dict[str, GroupView] = {}
        self.committed: dict[str, int] = {}
        self.silent: set[str] = set()
        """Groups that no node reported in the last round; only for membership tests."""
        self.placed: dict[str, Placement] = {}
        """The table, number and key range of each group."""
        self.children: dict[str, list[str]] = {}
        """By group that was split."""
        self._being_created: dict[str, int] = {}
        """The new groups that had committed nothing by the last round, each with the round in which it appeared."""
        self._deleted: set[str] = set()
        """Groups of deleted tables of which replicas are left; only for membership tests."""
        self._heat: Mapping[str, Any] | None = None
        self._drained: tuple[str, ...] = ()
        self._lost = LostReplicas()
        self._rounds = 0
        self._numbers: defaultdict[str, Iterator[int]] = defaultdict(count)

    def learn(self, placed: Mapping[str, Any], emit: Emit) -> None:
        """Record the control plane's partition map, emitting an event per new partition."""
        for table in placed.get("tables", []):
            for part in table.get("partitions", []):
                group, start, end = str(part["group"]), part.get("start", b""), part.get("end", b"")
                if group not in self.placed:
                    # A partition keeps its number, and the children of a split get new ones.
                    name, number = (
                        str(table.get("title", table["name"])),
                        next(self._numbers[table.get("id", table["name"])]),
                    )
                    self.placed[group] = {"table": name, "number": number, "start": start.hex(), "end": end.hex()}
                    emit("partition", group=group, **self.placed[group])
        self.tables.update(tables_in(placed.get("tables", [])))

    def forget_deleted(self, live: Container[str], shrunk: Container[str] = ()) -> None:
        """Forget the groups of deleted tables: those that are not ``live``, if no node reports them or they have
        ``shrunk``. A group that is merely missing from the map may be a split's child."""
        for name in [name for name in self.known if name in self.silent or name in shrunk]:
            if name not in live and self.tables.get(name) != SYSTEM:
                del self.known[name], self.committed[name]
                if name in shrunk:
                    self._deleted.add(name)

    def digest(self, answers: Mapping[str, Mapping[str, Any]], roles: Mapping[str, str]) -> ClusterView:
        """Build a cluster view from one round of ``status`` replies. An unreported group is under-replicated."""
        reports: dict[str, list[tuple[str, Mapping[str, Any]]]] = {}
        logs = {
            (group_name(one, answers[node]), node): int(one["commit"])
            for node in sorted(answers)
            for one in answers[node].get("log_replicas", [])
        }
        for node in sorted(answers):
            for replica in answers[node].get("replicas", []):
                reports.setdefault(group_name(replica, answers[node]), []).append((node, replica))
                if roles.get(node) == "autoadmin":
                    self.tables[group_name(replica, answers[node])] = SYSTEM
        self._deleted.intersection_update(reports)
        reports = {name: said for name, said in reports.items() if name not in self._deleted}
        split = self._follow_splits(reports)
        self._follow_creations(reports)
        if self._rounds % HEAT_ROUNDS == 0:
            self._heat = next((said for node in sorted(answers) if (said := answers[node].get("partitions"))), None)
        self._rounds += 1
        names = sorted(self.known.keys() | reports.keys())
        groups = [self.judge(name, reports.get(name, []), logs) for name in names]
        self.silent = self.known.keys() - reports.keys()
        for group in groups:
            self.known[group.view.group] = group.view
            self.committed[group.view.group] = max(group.commit, self.committed.get(group.view.group, 0))
        aside = [(node, str(why)) for node in sorted(answers) if (why := answers[node].get("disk_trouble"))]
        acting = [answer for answer in answers.values() if answer.get("acting")]
        if acting:
            self._drained = tuple(sorted({node for answer in acting for node in answer.get("drained") or ()}))
        shown = tuple(group for group in groups if group.whole or group.view.group not in self._being_created)
        lost = self._lost.find(answers, reports, has_all_answers=roles.keys() <= answers.keys())
        idle = frozenset(node for node, _ in aside)
        full_disks = tuple(node for node in sorted(answers) if _has_full_disk(answers[node]))
        return ClusterView(
            frozenset(answers), shown, tuple(aside), split, self._heat, self._drained, tuple(sorted(logs)),
            lost=lost, out_of_service=idle, full_disks=full_disks,
        )  # fmt: skip

    def _follow_splits(self, reports: dict[str, list[tuple[str, Mapping[str, Any]]]]) -> tuple[str, ...]:
        """Remove split parents, and children of unfinished splits, from ``reports``. Returns newly split groups."""
        ended = {name: one["children"] for name, said in reports.items() for _, one in said if "children" in one}
        new = tuple(name for name in ended if name not in self.children)
        self.children |= ended
        born = self._split_children() | self.known.keys()
        for name, said in list(reports.items()):
            if name in self.children or (name not in born and all(one.get("unborn") for _, one in said)):
                del reports[name]
                self.known.pop(name, None)
        return new

    def _follow_creations(self, reports: Mapping[str, object]) -> None:
        """Note the groups of new tables. They have no data to lose, and are left out of the view until whole."""
        new = reports.keys() - self.known.keys() - self._split_children() if self.known else ()
        self._being_created = {
            name: since
            for name, since in (self._being_created | dict.fromkeys(new, self._rounds)).items()
            if not self.committed.get(name) and self._rounds - since < CREATION_ROUNDS
        }

    def _split_children(self) -> set[str]:
        return {child for children in self.children.values() for child in children}

    def judge(
        self,
        name: str,
        reports: Iterable[tuple[str, Mapping[str, Any]]],
        logs: Mapping[tuple[str, str], int] = MappingProxyType({}),
    ) -> WatchedGroup:
        """A group's state from its members' reports. ``logs``: each log replica's commit, by group and node."""
        said = sorted(reports, key=lambda item: as_ballot(item[1].get("ballot")), reverse=True)
        table = self.tables.get(name, "")
        leader = _leader(said)
        newest = next((r for n, r in said if n == leader), said[0][1] if said else None)
        if newest is None:
            before = self.known[name]
            view = GroupView(name, before.table or table, before.voters, None)
            return WatchedGroup(view, full=False, commit=0, why="no member answers")
        voters = tuple(sorted(str(voter) for voter in newest.get("voters", [])))
        commits = {node: int(replica.get("commit", 0)) for node, replica in said}
        view = GroupView(name, table, voters, leader)
        first = {node: int(replica.get("first", 0)) for node, replica in said}
        complete = bool(voters) and all(first.get(voter) == 1 for voter in voters)
        why = self.missing(name, view, commits)
        standing = {str(node): logs.get((name, str(node)), -1) for node in newest.get("log_replicas", [])}
        full = not why or (leader is not None and self.durable(name, voters, commits, standing) >= self.voters)
        return WatchedGroup(
            view, full, max(commits.values()), why, whole=not why and not standing, behind=why.endswith(BEHIND),
            log_from_start=complete,
        )  # fmt: skip

    def durable(self, name: str, voters: Iterable[str], commits: Mapping[str, int], standing: Mapping[str, int]) -> int:
        """Count a group's storage and log replicas that respond and have all commits seen in the previous poll."""
        wanted = self.committed.get(name, 0)
        return sum(at >= wanted for at in (*(commits.get(voter, -1) for voter in voters), *standing.values()))

    def missing(self, name: str, view: GroupView, commits: Mapping[str, int]) -> str:
        """Why a group is not fully replicated (no leader, or absent or lagging voters); empty if it is."""
        if view.leader is None:
            return "no leader"
        if len(view.voters) < self.voters:
            return f"{len(view.voters)} voters"
        silent = [voter for voter in view.voters if voter not in commits]
        if silent:
            return f"{', '.join(silent)} does not answer"
        # A voter is durable once it has what the group had committed by the round before this one.
        behind = [voter for voter in view.voters if commits[voter] < self.committed.get(name, 0)]
        return f"{', '.join(behind)} {BEHIND}" if behind else ""


def _has_full_disk(status: Mapping[str, Any]) -> bool:
    if not status.get("disk_trouble"):
        return bool(status.get("disk_full"))
    # A node that is out of service reports nothing but the figures of its disk.
    return (status.get("disk_free_bytes") or 0) < TO_RETURN * (status.get("disk_bytes") or 0)


def _leader(reports: Sequence[tuple[str, Mapping[str, Any]]]) -> str | None:
    """The first member that says it leads, or else one that was just handed the lead: a poll that falls into a planned
    hand-over is no outage."""
    leading = [node for node, replica in reports if replica.get("leader")]
    successors = {replica.get("successor") for _, replica in reports}
    return next(iter(leading or [node for node, _ in reports if node in successors]), None)


def group_name(replica: Mapping[str, Any], status: Mapping[str, Any]) -> str:
    """The name of a replica's group, with ``@region`` added for a system group, since each region has one."""
    name = str(replica["group"])
    return f"{name}@{status['region']}" if name == SYSTEM and "region" in status else name


def as_ballot(value: Any) -> tuple[int, ...]:
    """Convert a reported ballot number to a sortable tuple; a missing ballot sorts lowest."""
    return tuple(int(part) for part in value) if isinstance(value, list | tuple) else (int(value or 0),)


class Watcher:
    """Polls a cluster's nodes for their status in a background thread, and emits an event for each change."""

    def __init__(
        self, cluster: Cluster, control: NodeCalls, emit: Emit, every_s: float = POLL_S, *, meters: bool = False
    ) -> None:
        """With ``meters``, it also emits what the routers admit, every second."""
        self.cluster = cluster
        self.every_s = every_s
        self.control = control
        self.emit = emit
        self.roles = {node.name: node.role for node in cluster.nodes.values() if node.role in WATCHED}
        self._added: list[str] = []
        self._services = Services(emit)
        self._of_services = [node.name for node in cluster.nodes.values() if node.role not in WATCHED]
        self._services_at = 0.0
        self._meters = meters
        self.said: Mapping[str, Status | None] = {}
        """The latest status of each node of any role that has been asked; None if it did not answer."""
        zones = len({node.az for node in cluster.nodes.values() if node.az})
        self.memory = Memory(min(VOTERS, max(1, zones)))
        self.view = EMPTY
        self._full: deque[frozenset[str]] = deque(maxlen=ROUNDS)
        """The groups that were full, by round; only for membership tests."""
        self._held: dict[str, set[str]] = {}
        """The groups that each node reported in the last round."""
        self._polls = 0
        self._asked: dict[str, Future[Mapping[str, Any] | None]] = {}
        self._changed = threading.Condition()
        self._closing = threading.Event()
        self._map_at = 0.0
        self._pool = ThreadPoolExecutor(THREADS_MAX, thread_name_prefix="status")
        self._thread = threading.Thread(target=self._run, name="watcher", daemon=True)

    def start(self) -> None:
        self._thread.start()

    @property
    def redundancy(self) -> float:
        """The share of groups with a leader and enough durable voters, tolerating a lag of under a second. An
        unreachable voter or a missing leader counts at once."""
        groups = self.view.groups
        good = [g for g in groups if g.full or (g.behind and any(g.view.group in full for full in self._full))]
        return len(good) / len(groups) if groups else 0.0

    def close(self) -> None:
        """Stop polling."""
        self._closing.set()
        if self._thread.is_alive():
            self._thread.join(5.0)
        self._pool.shutdown(wait=False, cancel_futures=True)

    def _run(self) -> None:
        while not self._closing.is_set():
            began = time.monotonic()
            self.poll()
            self._closing.wait(max(0.02, self.every_s - (time.monotonic() - began)))

    def poll(self) -> ClusterView:
        """Ask all nodes for their status once, emit the changes, and return the new cluster view."""
        self.roles = self.roles | dict.fromkeys(self._added, "storage")
        asked = self._asked
        asked.update({name: self._pool.submit(self._status, name) for name in self.roles if name not in asked})
        calls = {name: asked[name] for name in self.roles}
        wait([call for name, call in calls.items() if name in self.view.answering or not self._polls])
        wait(calls.values(), SILENT_WAIT_S)
        said = {name: asked.pop(name).result() for name in self.roles if asked[name].done()}
        answers = {name: answer for name, answer in said.items() if answer}
        memory = self.memory
        unexplained = memory.silent or any(name not in memory.tables for name in memory.known)
        if (shrunk := self._shrunk(answers)) or (unexplained and time.monotonic() >= self._map_at):
            self._learn_tables(answers, shrunk)
        view = self.memory.digest(answers, self.roles)
        tell(self.emit, self.view, view)
        self._poll_services()
        with self._changed:
            self.view = view
            self.said = {name: answers.get(name) for name in self.roles} | self._services.said
            self._full.append(frozenset(group.view.group for group in view.groups if group.full))
            self._polls += 1
            self._changed.notify_all()
        return view

    def _poll_services(self) -> None:
        """Take the answers that have come, and ask again if that is due. No round waits for them."""
        asked = self._asked
        for name in [name for name in self._of_services if name in asked and asked[name].done()]:
            self._services.take(name, asked.pop(name).result())
        if time.monotonic() < self._services_at:
            return
        self._services_at = time.monotonic() + SERVICES_S - POLL_S / 2
        asked.update({name: self._pool.submit(self._status, name) for name in self._of_services if name not in asked})
        if self._meters:
            self._services.tell_admission()

    def _status(self, node: str) -> Mapping[str, Any] | None:
        try:
            answer = self.control.call(node, "status", {}, CALL_TIMEOUT_S)
        except Exception:
            # Any failure counts as no answer for this round.
            return None
        return answer if isinstance(answer, Mapping) else None

    def _shrunk(self, answers: Mapping[str, Mapping[str, Any]]) -> set[str]:
        """The groups that a node reported in the last round and now answers without: the first sign of a deletion."""
        before = self._held
        self._held = {node: {group_name(it, said) for it in said.get("replicas", [])} for node, said in answers.items()}
        return {group for node in answers for group in before.get(node, set()) - self._held[node]}

    def _learn_tables(self, answering: Iterable[str], shrunk: Container[str]) -> None:
        """Fetch each group's table from the control plane leader, and forget the groups of deleted tables."""
        self._map_at = time.monotonic() + MAP_EVERY_S
        answer = placement(self.control, {node: self.roles[node] for node in answering})
        self.memory.learn(answer, self.emit)
        if "tables" in answer and not answer.get("partial"):
            live = tables_in(table for table in answer["tables"] if table.get("status") != "DELETING")
            self.memory.forget_deleted(live, shrunk)

    def include(self, node: DeployedNode) -> None:
        """Watch a storage node that was added, from the next round on."""
        self._added.append(node.name)
        self.emit("node-added", node=node.name, role=node.role, az=node.az, rack=node.rack)

    def wait_for(self, what: Callable[[ClusterView], bool], timeout_s: float, stop: Callable[[], bool]) -> bool:
        """Wait until a fresh cluster view satisfies ``what``; return False on timeout or when ``stop()`` is true."""
        deadline = time.monotonic() + timeout_s
        with self._changed:
            asked = self._polls
            while time.monotonic() < deadline and not stop():
                # A poll that was already in progress may return a stale view.
                if self._polls > asked + 1 and what(self.view):
                    return True
                self._changed.wait(0.2)
        return False


def tell(emit: Emit, before: ClusterView, after: ClusterView) -> None:
    """Emit a timeline event for each change between two snapshots of the cluster, such as a new leader."""
    for name in sorted(before.answering ^ after.answering):
        emit("node", node=name, state="up" if name in after.answering else "down", detail="status")
    for name, why in after.aside:
        if name not in dict(before.aside):
            emit("node", node=name, state="aside", detail=why)
    for name in after.split:
        emit("split", group=name)
    if after.drained != before.drained:
        emit("drained", nodes=list(after.drained))
    if after.full_disks != before.full_disks:
        emit("full-disks", nodes=list(after.full_disks))
    if after.heat != before.heat:
        emit("heat", **after.heat or {})
    old = {group.view.group: group.view.leader for group in before.groups}
    for group in after.groups:
        view = group.view
        if old.get(view.group) != view.leader:
            emit("leader", group=view.group, node=view.leader, previous=old.get(view.group))
    placed, now_placed = before.holders(), after.holders()
    for name in sorted(placed | now_placed):
        if placed.get(name) != now_placed.get(name):
            voters, logs = now_placed.get(name, ((), ()))
            emit("replicas", group=name, voters=list(voters), logs=list(logs))
    copies = {group.view.group: (group.full, group.whole) for group in before.groups}
    for group in after.groups:
        if copies.get(group.view.group) != (group.full, group.whole):
            emit("copies", group=group.view.group, full=group.full, whole=group.whole, behind=group.behind,
                 why=group.why)  # fmt: skip
    for name in sorted(copies.keys() - {group.view.group for group in after.groups} - set(after.split)):
        if not all(copies[name]):  # its table was deleted, which ends the shortage
            emit("copies", group=name, full=True, whole=True, behind=False, why="")
    if (before.below, before.lacking, len(before.groups)) != (after.below, after.lacking, len(after.groups)):
        short = {group.view.group: group.why for group in after.groups if not group.whole}
        emit(
            "redundancy", full=after.below == 0, whole=after.lacking == 0, groups=len(after.groups), below=after.below,
            short=dict(list(short.items())[:8]),
        )  # fmt: skip


def tables_in(tables: Iterable[Mapping[str, Any]]) -> dict[str, str]:
    """Map each replication group of some tables of the control plane's partition map to the name of its table."""
    return {str(part["group"]): str(table["name"]) for table in tables for part in table.get("partitions", [])}


def placement(control: NodeCalls, roles: Mapping[str, str]) -> Mapping[str, Any]:
    """Fetch the map of tables and partitions from the control plane leader; empty if there is no leader. With several
    regions it has the tables of all, and is ``partial`` if one does not answer."""
    regions: dict[str, Mapping[str, Any]] = {}
    wanted = 1
    for node in sorted(name for name, role in roles.items() if role == "autoadmin"):
        try:
            answer = control.call(node, "map", {}, CALL_TIMEOUT_S)
        except Exception:
            continue
        if isinstance(answer, Mapping):
            regions[answer.get("region", "")], wanted = answer, answer.get("regions", 1)
            if len(regions) == wanted:
                break
    if wanted == 1:
        return regions.get("", {})
    return {
        "tables": [table for each in regions.values() for table in each["tables"]],
        "partial": len(regions) < wanted,
    }
