"""The controller's scrub: compares each partition's replicas with each other and the archive, at one barrier.

Each group is scrubbed by :func:`cluster.node.storage.scrub_group.scrub_group`, which nodes also run in the background.
This module calls it (from threads, or on virtual time) and records the results. The controller builds the reference
copy from the archived log itself, independently of the nodes under test.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import threading
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from math import inf
from typing import Any, NamedTuple, Protocol

from chaos.engine.view import View
from cluster.core import archive
from cluster.core.archive import ChainOwner
from cluster.core.splits import lineage
from cluster.gameday.checks.archive_agrees import UNWRITABLE
from cluster.gameday.evidence.embedded_archive import EmbeddedReader
from cluster.gameday.view import SYSTEM
from cluster.gameday.watch import NodeCalls, placement
from cluster.node.archive.reader import read_manifests
from cluster.node.archive.reference import Reference
from cluster.node.calls import ARCHIVE_MEND, SNAPSHOT_WITHDRAW, STATUS
from cluster.node.replicas.pacing import COPY_REST_FACTOR
from cluster.node.rpc import Method, RpcError
from cluster.node.storage.scrub_group import ReplicaDifference, Scrubbed, ScrubCalls, scrub_group
from cluster.node.storage.scrub_service import COMPARISONS_BURST, as_event
from cluster.runtime.base import Cluster
from cluster.runtime.embedded import EmbeddedCluster
from cluster.runtime.state import archive_of
from cluster.store.objects import ARCHIVING, Objects, RequestLimits
from reports.rundir import Scrub, ScrubDisk, ScrubGroup, ScrubReference, ScrubReplica
from reports.rundir.events import Emit

ARCHIVED_WAIT_S = 45.0
"""How long the barrier may take to come into the archive: an outage just before may have left much to upload."""
ARCHIVED_LOOK_S = 0.5
TROUBLE_WAIT_S = 6.0
"""By then a node has tried again, so an error that it still reports is not that of an outage which has ended."""
DISK_STATUS_S = 30.0
DISK_TIMEOUT_S = 120.0
DISK_BYTES_PER_S = 4e6
"""A node has so long to read its disk, and longer by what the disk holds at this rate."""
STATUS_KEPT_S = 0.01
"""For each replica in it. Asking anew for every group would take time quadratic in the number of groups."""
TRIES = 5
RETRY_S = 0.5
SCRUB_ATTEMPTS = 3
OVERTAKEN = "the archive began anew with an image beyond"
"""Prefix of a problem that a later barrier resolves."""

DAMAGE_TOLD = (
    "replica-damage",
    "scrub-unsettled",
    "scrub-incomplete",
    "healed",
    "heal-failed",
    "archive-disagrees",
    "archive-refused",
)
"""Node events about damaged rows and archives. The ledger tracks damaged pages and logs."""

Progress = Callable[[str], object]


class Pace(NamedTuple):
    """How much of a cluster a scrub may take."""

    at_once: int
    """Partitions that are compared at the same time."""
    comparison_s: float = 0.0
    """The least time for each, after a burst as in the background scrub."""
    rest_factor: float = 0.0
    """Reading a disk or the archive rests so many times as long as it has worked."""
    waiting: int = 0
    """So many more partitions may wait meanwhile, as each does for a second until its barrier is archived."""
    disks: int = 1
    """Disks that are read at the same time. Each may wait a second for its node's background round to hurry."""


FULL_SPEED = Pace(at_once=4, waiting=60, disks=9)
IN_TURN = Pace(at_once=1)
GIVING_WAY = Pace(at_once=2, comparison_s=0.5, rest_factor=COPY_REST_FACTOR)


class ArchiveReader(Protocol):
    """A blocking interface to list and read archived objects, such as :class:`cluster.store.objects.Objects`."""

    def get_now(self, name: str) -> bytes | None: ...

    def list_now(self, prefix: str) -> list[str]: ...


@dataclass(frozen=True, slots=True)
class ScrubTarget:
    """The target of a scrub: a cluster's groups, and its archive if it has one."""

    cluster: str
    roles: Mapping[str, str]
    zones: Mapping[str, str]
    reader: ArchiveReader | None = None
    heal: bool = False
    tell: Emit = lambda event, /, **fields: None
    pace: Pace = FULL_SPEED
    statuses: dict[str, tuple[float, dict[str, Mapping[str, Any]]]] = field(default_factory=dict)
    """By node: until when its last status is used, and its replicas by group."""


@dataclass(frozen=True, slots=True)
class PlacedGroup:
    """A replication group as the control plane lists it: its table, partition number and key range."""

    group: str
    table: str
    number: int
    start: bytes
    end: bytes
    cluster: str = ""
    """Its region's name in the archive, if there are several regions."""


UNLISTED = PlacedGroup("(unlisted)", "", 0, b"", b"")
"""Stands for the groups of a control plane that does not answer, which would otherwise seem not to exist."""


class ControlCalls:
    """Adapts the controller's blocking node calls to an async interface, for a coroutine with its own thread."""

    def __init__(self, control: NodeCalls) -> None:
        self._control = control

    async def call(self, node: str, method: str, params: Any, timeout_s: float) -> Any:
        try:
            return self._control.call(node, method, params, timeout_s)
        except Exception as error:  # each kind of cluster has its own
            raise RpcError(getattr(error, "code", "no-answer"), str(error)) from error

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)  # noqa: ASYNC251  # nothing else runs in this thread's loop

    def now(self) -> float:
        return time.monotonic()


class TakingTurns(ControlCalls):
    """The calls of a comparison that has one of the ``turns``, and leaves it to another while it sleeps."""

    def __init__(self, control: NodeCalls, turns: threading.Semaphore) -> None:
        super().__init__(control)
        self._turns = turns

    async def sleep(self, seconds: float) -> None:
        self._turns.release()
        try:
            await super().sleep(seconds)
        finally:
            self._turns.acquire()


def reader_of(cluster: Cluster, limits: RequestLimits = ARCHIVING) -> Objects | None:
    """A client for the cluster's archive; None if the host cannot reach one. An embedded cluster's addresses are
    fictitious and may belong to unrelated hosts, so they must not be contacted."""
    if isinstance(cluster, EmbeddedCluster):
        return None
    where = archive_of(cluster.state, from_here=True)
    if where is None:
        return None
    keys = {name: where.get(name, "") for name in ("access_key", "secret_key", "token", "proxy")}
    return Objects(where["url"], region=where.get("region") or cluster.region, limits=limits, **keys)


def scrub_reader_of(cluster: Cluster) -> ArchiveReader | None:
    """A reader for the cluster's archive, on any runtime; None if it has no archive."""
    if isinstance(cluster, EmbeddedCluster) and any(node.role == "archive" for node in cluster.nodes.values()):
        return EmbeddedReader(cluster)
    return reader_of(cluster)


def scrub(
    cluster: Cluster,
    control: NodeCalls,
    view: View,
    roles: Mapping[str, str],
    check: Callable[[], None],
    *,
    reader: ArchiveReader | None = None,
    heal: bool = False,
    disks: bool = False,
    pace: Pace = FULL_SPEED,
    tell: Emit = lambda event, /, **fields: None,
    progress: Progress = lambda text: None,
) -> Scrub:
    """Scrub every group of every table. A group that cannot be scrubbed is in the result with its error.

    ``disks``: read every node's disk first, past the caches. ``heal``: rebuild replicas that differ from those that
    agree, and have damaged objects of the archive stored again.
    """
    zones = {name: node.az for name, node in cluster.nodes.items()}
    target = ScrubTarget(getattr(cluster, "id", ""), roles, zones, reader, heal, tell, pace)
    read = read_disks(control, roles, check, progress, pace) if disks else []
    known = [group.view.group for group in view.groups if group.view.table != SYSTEM]
    for _ in range(TRIES):
        if UNLISTED not in (parts := partitions(placement(control, roles), known)):
            break
        time.sleep(RETRY_S)

    turns = threading.Semaphore(pace.at_once)

    def job(number: int, part: PlacedGroup) -> ScrubGroup:
        earliest_end = time.monotonic() + pace.comparison_s
        with turns:
            result = asyncio.run(scrub_one(TakingTurns(control, turns), target, part))
        if number >= COMPARISONS_BURST:
            time.sleep(max(0.0, earliest_end - time.monotonic()))
        return result

    def scrub_all(some: list[PlacedGroup]) -> Iterator[ScrubGroup]:
        pool = ThreadPoolExecutor(pace.at_once + pace.waiting)
        try:
            jobs = [pool.submit(job, number, part) for number, part in enumerate(some)]
            for number, started in enumerate(jobs, 1):
                progress(f"comparing partition {number:,} of {len(some):,}")
                check()
                yield started.result()
        finally:
            pool.shutdown(cancel_futures=True)

    groups = through_splits(parts, scrub_all, lambda: partitions(placement(control, roles)))
    return Scrub(groups=groups, archived=reader is not None, disks=read)


def through_splits(
    parts: list[PlacedGroup],
    scrub_all: Callable[[list[PlacedGroup]], Iterable[ScrubGroup]],
    listed: Callable[[], list[PlacedGroup]],
) -> list[ScrubGroup]:
    """Scrub partitions. One that was split before its turn is replaced by its children from ``listed``."""
    found = []
    for part, result in zip(parts, list(scrub_all(parts)), strict=True):
        keys = lineage.Range(part.group, part.start, part.end)
        heirs = [one for one in (listed() if result.error else ()) if one.table == part.table and keys.holds(one.start)]
        found += through_splits(heirs, scrub_all, listed) if len(heirs) > 1 else [result]
    return found


def damage_told(cluster: Cluster) -> list[dict[str, Any]]:
    """Read the events about replica and archive mismatches from all nodes' logs, oldest first."""
    told: list[dict[str, Any]] = []
    for node in cluster.nodes.values():
        try:
            lines = node.events.read_bytes().splitlines()
        except OSError:
            continue
        for line in lines:
            if any(f'"{name}"'.encode() in line for name in DAMAGE_TOLD):
                with contextlib.suppress(ValueError):
                    event = json.loads(line)
                    told += [event] if event.get("event") in DAMAGE_TOLD else []
    return sorted(told, key=lambda event: float(event.get("boot", 0.0)))


def partitions(placed: Mapping[str, Any], known: Sequence[str] = ()) -> list[PlacedGroup]:
    """Every group of every table by name, including ``known`` groups that the placement omits."""
    found = {
        str(part["group"]): PlacedGroup(
            str(part["group"]),
            str(table["name"]),
            number,
            part.get("start", b""),
            part.get("end", b""),
            table.get("cluster", ""),
        )
        for table in placed.get("tables", [])
        for number, part in enumerate(table.get("partitions", []))
    }
    lost = {name: PlacedGroup(name, "", 0, b"", b"") for name in known if name not in found}
    complete = "tables" in placed and not placed.get("partial")
    return [part for _, part in sorted((found | lost).items())] + ([] if complete else [UNLISTED])


def read_disks(
    control: NodeCalls,
    roles: Mapping[str, str],
    check: Callable[[], None],
    progress: Progress = lambda text: None,
    pace: Pace = FULL_SPEED,
) -> list[ScrubDisk]:
    """Have each storage and control plane node scan its disk for corruption; return the results."""
    nodes = sorted(name for name, role in roles.items() if role in ("storage", "autoadmin"))
    read, found = partial(read_disk, control, pace=pace), []
    pool = ThreadPoolExecutor(pace.disks)
    try:
        results = map(read, nodes) if pace.disks == 1 else pool.map(read, nodes)  # a simulation has only one thread
        for number in range(1, len(nodes) + 1):
            progress(f"reading disk {number} of {len(nodes)}")
            check()
            found.append(next(results))
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
    return found


def read_disk(control: NodeCalls, node: str, pace: Pace) -> ScrubDisk:
    try:
        status = control.call(node, "status", {}, DISK_STATUS_S)
        used = (status.get("disk_bytes") or 0) - (status.get("disk_free_bytes") or 0)
        # The disks of one machine share its speed.
        limit_s = (DISK_TIMEOUT_S + pace.disks * used / DISK_BYTES_PER_S) * (1 + pace.rest_factor)
        said = control.call(node, "scrub-disk", {"give_way": pace.rest_factor > 0}, limit_s)
        return ScrubDisk(node=node, bytes=int(said["bytes"]), seconds=float(said["seconds"]), bad=int(said["bad"]))
    except Exception as error:
        return ScrubDisk(node=node, error=str(error))


async def scrub_one(calls: ScrubCalls, target: ScrubTarget, part: PlacedGroup) -> ScrubGroup:
    """Scrub one group: compare its replicas' digests with each other and with a copy rebuilt from the archive."""
    about: dict[str, Any] = {"group": part.group, "table": part.table, "partition": part.number}
    if part == UNLISTED:
        return ScrubGroup(**about, error="the control plane did not list its partitions")
    reader = target.reader if part.table else None

    async def rebuild(slot: int) -> Reference:
        assert reader is not None
        place = ChainOwner(part.cluster or target.cluster, part.table, part.group, part.start, part.end)
        why_not = partial(upload_error, calls, part.group, named)
        return await rebuild_at(calls, reader, place, slot, why_not, target.pace)

    def found(difference: ReplicaDifference) -> None:
        target.tell("replica-damage", by="scrub", **as_event(part.group, difference))

    async def member_left(result: Scrubbed) -> bool:
        """Whether digests are missing because a replica has moved meanwhile. Findings are never discarded for that."""
        if not result.missing or result.differences or result.unsettled or result.problems:
            return False
        target.statuses.clear()
        leader, named, _ = await find_leader(calls, part.group, target)
        return leader is not None and any(node not in named for node in result.missing)

    for _ in range(SCRUB_ATTEMPTS):
        leader, named, members = await find_leader(calls, part.group, target)
        if leader is None:
            return ScrubGroup(**about, error="no leader")
        voters = len(members[leader].get("voters", []))
        result = await scrub_group(
            calls, part.group, leader, named, rebuild if reader is not None else None, heal=target.heal, found=found
        )
        if not any(problem.startswith(OVERTAKEN) for problem in result.problems) and not await member_left(result):
            break
    for name in result.damaged_objects:
        await tell_archive(calls, target, part, named, name)
    return record(result, about, max(3, voters), members, target.zones, archived=reader is not None)


async def find_leader(
    calls: ScrubCalls, group: str, target: ScrubTarget
) -> tuple[str | None, list[str], dict[str, Mapping[str, Any]]]:
    """The group's leader (None after some tries), the members that it names, and the status of each replica."""
    for _ in range(TRIES):
        members = await find_members(calls, group, target)
        for node, replica in members.items():
            if replica.get("leader"):
                return node, sorted({*replica.get("voters", []), *replica.get("learners", [])}), members
        await calls.sleep(RETRY_S)
        target.statuses.clear()
    return None, [], {}


async def find_members(calls: ScrubCalls, group: str, target: ScrubTarget) -> dict[str, Mapping[str, Any]]:
    """The status of the group's replicas, by node."""
    found: dict[str, Mapping[str, Any]] = {}
    for node in sorted(name for name, role in target.roles.items() if role == "storage"):
        until, replicas = target.statuses.get(node, (-inf, {}))
        if calls.now() >= until:
            try:
                answer = await calls.call(node, STATUS, {}, 1.0)
            except Exception:
                continue
            replicas = {replica["group"]: replica for replica in answer.get("replicas", [])}
            target.statuses[node] = calls.now() + STATUS_KEPT_S * len(replicas), replicas
        if group in replicas:
            found[node] = replicas[group]
    return found


async def upload_error(calls: ScrubCalls, group: str, members: Sequence[str]) -> str:
    """Why no member of a group can archive its log; empty if one may."""
    error = ""
    for node in members:
        try:
            status = await calls.call(node, STATUS, {}, 1.0)
        except RpcError:
            return ""
        if group not in status.get("archive_failing", ()):
            return ""
        error = f"{UNWRITABLE}: {status['archive_trouble']}"
    return error


async def _no_error() -> str:
    return ""


async def rebuild_at(
    calls: ScrubCalls,
    reader: ArchiveReader,
    place: ChainOwner,
    slot: int,
    why_not: Callable[[], Awaitable[str]] = _no_error,
    pace: Pace = FULL_SPEED,
) -> Reference:
    """Rebuild a group's rows at log ``slot`` from the closest snapshot and the log, once that slot is archived. It is
    not waited for while ``why_not`` names a reason."""
    began_s, error = calls.now(), ""
    known: dict[str, bytes | None] = {}
    while True:
        names = archive.from_snapshot(reader.list_now(place.prefix), slot)
        known = {name: known.get(name) or reader.get_now(name) for name in names}
        manifests, unreadable = read_manifests(sorted(known.items()))
        waited_s = calls.now() - began_s
        if any(manifest.last >= slot for manifest in manifests) or waited_s > ARCHIVED_WAIT_S:
            break
        if waited_s > TROUBLE_WAIT_S and (error := await why_not()):
            break
        await calls.sleep(ARCHIVED_LOOK_S)
    reference = Reference(place)
    if error:
        reference.problems.append(error)
    ends = any(manifest.last == slot for manifest in manifests)
    if not ends and any(manifest.kind == archive.IMAGE and manifest.first > slot for manifest in manifests):
        reference.problems.append(f"{OVERTAKEN} slot {slot}: ask at a later one")
    reference.damaged += unreadable
    reference.problems += [f"{name}: the manifest cannot be read" for name in unreadable]
    for wanted in reference.wanted(archive.plan_rebuild(place, manifests, slot)):
        began_s = calls.now()
        reference.take(wanted, reader.get_now(wanted.name))
        if pace.rest_factor:
            await calls.sleep(pace.rest_factor * (calls.now() - began_s))
        if (birth := reference.birth) is not None:
            parent = lineage.place_of(place, birth.parent)
            reference.inherit(await rebuild_at(calls, reader, parent, birth.slot, pace=pace))
    return reference


async def tell_archive(
    calls: ScrubCalls, target: ScrubTarget, part: PlacedGroup, members: Sequence[str], name: str
) -> None:
    """Record a damaged archive object and, with ``heal``, have a member that has the log repair it."""
    target.tell("archive-damage", by="archive compare", object=name, group=part.group)
    group = name.split("/")[-2]
    of: str | ChainOwner
    method: Method[Any, Any]
    method, of, how = ARCHIVE_MEND, group, "rewritten"
    if name.rpartition(".")[2].startswith(archive.SNAPSHOT):  # the log has all of the snapshot's data
        method, how = SNAPSHOT_WITHDRAW, "withdrawn"
        of = ChainOwner(part.cluster or target.cluster, part.table, group, b"", b"")
    for node in members if target.heal else ():
        try:
            await calls.call(node, method, (of, archive.first_of(name)), 20.0)
            target.tell("archive-repaired", object=name, group=part.group, how=how, node=node)
            return
        except Exception as error:
            why = str(error)
    if target.heal:
        target.tell("note", text=f"{name} could not be stored again: {why}")


def record(
    result: Scrubbed,
    about: Mapping[str, Any],
    expected: int,
    members: Mapping[str, Mapping[str, Any]],
    zones: Mapping[str, str],
    *,
    archived: bool,
) -> ScrubGroup:
    """Convert a group's scrub result into its record in ``scrub.json``."""
    if result.error is not None:
        return ScrubGroup(**about, error=result.error)
    differs = {difference.node: difference for difference in result.differences}
    replicas = []
    for answer in result.answers:
        found = differs.get(answer.node)
        replicas.append(
            ScrubReplica(
                replica=str(members[answer.node]["replica"]) if answer.node in members else "?",
                node=answer.node,
                az=zones.get(answer.node, ""),
                digest=answer.digest,
                items=answer.items,
                bytes=answer.bytes,
                slot=result.slot,
                error=answer.error,
                start=found.start.hex() if found is not None else None,
                end=found.end.hex() if found is not None else None,
                key=found.key.hex() if found is not None and found.key is not None else None,
                difference=found.what if found is not None else "",
                healed_s=found.healed_s if found is not None else None,
            )
        )
    reference = as_record(result) if archived else None
    return ScrubGroup(**about, slot=result.slot, expected=expected, replicas=replicas, reference=reference)


def as_record(result: Scrubbed) -> ScrubReference:
    """Summarize the reference copy that a scrub rebuilt from the archive, for ``scrub.json``."""
    copy = result.reference
    return ScrubReference(
        digest=copy.digest if copy is not None else None,
        items=copy.items if copy is not None else 0,
        bytes=copy.bytes if copy is not None else 0,
        segments=result.segments,
        archived_bytes=result.archived_bytes,
        problems=result.problems,
        bridged=result.bridged,
        damaged=result.damaged_objects,
    )
