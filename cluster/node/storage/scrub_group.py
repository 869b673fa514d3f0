"""Scrubs one group: compares replica digests at a log barrier, locates differing items, repairs and rechecks.

The one procedure for all who scrub: the leader's node in the background, the controller on demand and after a run, on
real clusters and simulated ones. It knows nodes only by what it may call on them (:class:`ScrubCalls`).

Locating takes a second barrier: the first tells the range of keys, replicas are then asked to keep that range's rows at
the next one, and so the first differing item is found at one exact position even under load.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol

from cluster.core import scrub
from cluster.node import calls as methods
from cluster.node.archive.reference import Reference
from cluster.node.rpc import Method, RpcError
from cluster.store.digest import Digest, leaf_range
from cluster.store.scratch import ScratchError

CALL_S = 2.0
BARRIER_ROUNDS = 10
BARRIER_PAUSE_S = 0.3
"""How often, and after what pause, the members are asked for a barrier: during a hand-over nobody leads."""
DIGEST_S = 19.0
"""The least time that a replica is given for its digest, and the most that one call waits for it."""
DIGEST_BYTES_PER_S = 1 << 20
"""A replica is given one more second for each so many bytes that its peers have digested."""
HEAL_S = 60.0
HEAL_LOOK_S = 0.5
HEAL_LOOK_MAX_S = 4.0
"""Between looks at a group that is being healed, doubling: each look is a barrier, and ends an archived segment."""


class ScrubCalls(Protocol):
    """The RPC and clock interface that a scrub uses. ``call`` raises :class:`RpcError` if a node does not answer."""

    async def call(self, node: str, method: Method[Any, Any], params: Any, timeout_s: float) -> Any: ...

    async def sleep(self, seconds: float) -> None: ...

    def now(self) -> float: ...


Rebuild = Callable[[int], Awaitable[Reference]]
"""The group's rows at a position, from the archive."""


@dataclass(slots=True)
class BarrierAnswer:
    """One replica's digest of its rows at a scrub barrier, or the reason why it gave none."""

    node: str
    digest: str | None = None
    items: int = 0
    bytes: int = 0
    error: str | None = None
    busy: bool = False
    """It answered, but had not finished its digest."""


@dataclass(slots=True)
class ReplicaDifference:
    """A replica that is not what it should be: the range of keys, and the first item in it that differs."""

    node: str
    slot: int
    start: bytes = b""
    end: bytes = b""
    key: bytes | None = None
    what: str = ""
    healed_s: float | None = None
    """Seconds from the finding until a later barrier showed it equal; None while that has not happened."""


@dataclass(slots=True)
class Scrubbed:
    """The result of scrubbing one replication group."""

    group: str
    slot: int = 0
    answers: list[BarrierAnswer] = field(default_factory=list)
    reference: Digest | None = None
    problems: list[str] = field(default_factory=list)
    """Why the reference proves nothing, or what is wrong with the archive."""
    segments: int = 0
    archived_bytes: int = 0
    bridged: list[tuple[int, int]] = field(default_factory=list)
    damaged_objects: list[str] = field(default_factory=list)
    differences: list[ReplicaDifference] = field(default_factory=list)
    unsettled: bool = False
    """Replicas differ, and nobody can say who is right."""
    error: str | None = None
    digest_s: float = DIGEST_S
    """How long each replica was given for a digest."""

    @property
    def missing(self) -> dict[str, str]:
        """The replicas that gave no digest, each with the reason."""
        return {answer.node: answer.error for answer in self.answers if answer.error is not None}


async def scrub_group(
    calls: ScrubCalls,
    group: str,
    leader: str,
    members: Sequence[str],
    rebuild: Rebuild | None = None,
    *,
    heal: bool = False,
    found: Callable[[ReplicaDifference], None] = lambda difference: None,
    digest_s: float = DIGEST_S,
) -> Scrubbed:
    """Scrub a group once. ``members`` are the nodes of its voters and learners; ``rebuild`` gives the reference.

    ``found`` is told of each difference as soon as it is located, before anything is healed. ``digest_s`` is the time
    for each replica's digest; it is extended to fit the size that other replicas report.
    """
    result = Scrubbed(group, digest_s=digest_s)
    try:
        slot = await _barrier(calls, group, leader, members)
    except RpcError as error:
        result.error = f"no barrier: {error}"
        return result
    result.slot = slot
    result.answers = [await _digest(calls, group, node, slot, digest_s) for node in members]
    if more_s := max((answer.bytes for answer in result.answers), default=0) // DIGEST_BYTES_PER_S:
        result.digest_s += more_s
        result.answers = [
            await _digest(calls, group, answer.node, slot, more_s) if answer.busy else answer
            for answer in result.answers
        ]
    digests = {answer.node: answer.digest for answer in result.answers if answer.digest is not None}
    right = None
    if rebuild is not None:
        right = await _reference(result, rebuild, slot)
    agreement = scrub.judge(digests, len(members), right)
    if not agreement.bad:
        return result
    if agreement.digest is None:
        result.unsettled = True
        return result
    await _locate(calls, result, leader, members, agreement, rebuild)
    for difference in result.differences:
        found(difference)
    if heal and agreement.good:
        await _heal(calls, result, leader, members, agreement)
    return result


async def _barrier(calls: ScrubCalls, group: str, leader: str, members: Sequence[str]) -> int:
    """Ask the leader to propose a scrub barrier and return its slot, retrying across leader changes."""
    refusal = RpcError("no-members")
    for asked in range(BARRIER_ROUNDS):
        if asked:
            await calls.sleep(BARRIER_PAUSE_S)
        for at, node in enumerate(dict.fromkeys((leader, *members))):
            try:
                return int((await calls.call(node, methods.BARRIER, {"group": group}, CALL_S))["slot"])
            except RpcError as error:
                refusal = error if at == 0 else refusal
    raise refusal


async def _digest(calls: ScrubCalls, group: str, node: str, slot: int, within_s: float) -> BarrierAnswer:
    """Fetch a replica's digest. Time in which it reports progress does not count towards ``within_s``."""
    while True:
        wait_s = min(within_s, DIGEST_S)  # nodes limit how long one call may wait
        params = {"group": group, "slot": slot, "timeout_s": wait_s}
        try:
            said: Mapping[str, Any] = await calls.call(node, methods.DIGEST, params, wait_s + 1.0)
            break
        except RpcError as error:
            busy = error.code == "not-yet"
            if busy and within_s > wait_s:
                within_s -= wait_s
            elif error.code != "in-progress":
                return BarrierAnswer(node, error=str(error) or type(error).__name__, busy=busy)
    if int(said.get("slot", slot)) != slot:
        return BarrierAnswer(node, error=f"it answered for slot {said['slot']}, not {slot}")
    return BarrierAnswer(node, str(said["digest"]), int(said.get("items", 0)), int(said.get("bytes", 0)))


async def _reference(result: Scrubbed, rebuild: Rebuild, slot: int) -> str | None:
    """Rebuild a group's rows from the archive and return their digest; None if it is incomplete or unreadable."""
    try:
        copy = await rebuild(slot)
        digest = None if copy.problems else copy.digest()  # sorting a large copy needs temporary files
    except Exception as error:  # only the controller reads the archive, with any client
        into = " into the temporary directory (TMPDIR)" if isinstance(error, ScratchError) else ""
        result.problems.append(f"the archive cannot be read{into}: {error}")
        return None
    result.problems += copy.problems
    result.damaged_objects += copy.damaged
    result.segments, result.archived_bytes, result.bridged = copy.segments, copy.bytes, copy.bridged
    result.reference = digest
    return None if digest is None else digest.digest


async def _locate(
    calls: ScrubCalls,
    result: Scrubbed,
    leader: str,
    members: Sequence[str],
    agreement: scrub.Agreement,
    rebuild: Rebuild | None,
) -> None:
    """Find each divergent replica's first differing key range and row. The replica is reported even if that fails."""
    group = result.group
    for node in agreement.bad:
        difference = ReplicaDifference(node, result.slot)
        result.differences.append(difference)
        try:
            if agreement.good:
                right = await _leaves(calls, group, agreement.good[0], result.slot)
            else:
                assert result.reference is not None
                right = result.reference.leaves
            leaf = scrub.first_leaf(right, await _leaves(calls, group, node, result.slot))
            if leaf is None:
                continue
            difference.start, difference.end = leaf_range(leaf)
            await _first_item(calls, result, leader, members, difference, leaf, agreement, rebuild)
        except RpcError as error:
            difference.what = difference.what or f"not located: {error}"


async def _first_item(
    calls: ScrubCalls,
    result: Scrubbed,
    leader: str,
    members: Sequence[str],
    difference: ReplicaDifference,
    leaf: int,
    agreement: scrub.Agreement,
    rebuild: Rebuild | None,
) -> None:
    group, asked = result.group, [difference.node, *agreement.good[:1]]
    for node in asked:
        await calls.call(node, methods.SCRUB_WATCH, {"group": group, "leaf": leaf}, CALL_S)
    slot = await _barrier(calls, group, leader, members)
    rows = {}
    for node in asked:
        await _digest(calls, group, node, slot, result.digest_s)
        rows[node] = [
            (key, value)
            for key, value in await calls.call(node, methods.SCRUB_ROWS, {"group": group, "slot": slot}, CALL_S)
        ]
    if agreement.good:
        right = rows[agreement.good[0]]
    else:
        assert rebuild is not None
        try:
            right = (await rebuild(slot)).digest(leaf).rows
        except Exception as error:  # as in _reference
            raise RpcError("archive-unreadable", str(error)) from error
    first = scrub.first_row(right, rows[difference.node])
    if first is not None:
        difference.key, difference.what, difference.slot = first.key, first.what, slot


async def _leaves(calls: ScrubCalls, group: str, node: str, slot: int) -> dict[int, bytes]:
    said = await calls.call(node, methods.SCRUB_LEAVES, {"group": group, "slot": slot}, CALL_S)
    return {int(leaf): value for leaf, value in said}


async def _heal(
    calls: ScrubCalls, result: Scrubbed, leader: str, members: Sequence[str], agreement: scrub.Agreement
) -> None:
    """Have every replica that differs rebuilt from those that agree, and see that it helped."""
    group, began = result.group, calls.now()
    for difference in result.differences:
        why = f"the scrub at slot {result.slot} found it to differ"
        params = {"group": group, "why": why, "sources": list(agreement.good)}
        try:
            await calls.call(difference.node, methods.REBUILD_REPLICA, params, CALL_S)
        except RpcError as error:
            difference.what += f"; not healed: {error}"
    pause_s, limit_s = HEAL_LOOK_S, HEAL_S * result.digest_s / DIGEST_S
    while calls.now() - began < limit_s and any(d.healed_s is None for d in result.differences):
        await calls.sleep(pause_s)
        pause_s = min(2 * pause_s, HEAL_LOOK_MAX_S)
        try:
            slot = await _barrier(calls, group, leader, members)
        except RpcError:
            continue
        said = {node: (await _digest(calls, group, node, slot, result.digest_s)).digest for node in members}
        settled = scrub.judge({n: d for n, d in said.items() if d is not None}, len(members))
        for difference in result.differences:
            if difference.node in settled.good and difference.healed_s is None:
                difference.healed_s = calls.now() - began
