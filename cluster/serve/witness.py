"""Records at the leaders how an application's requests changed each item, and checks that history.

Two checks run at the end of a test:

* Was a call applied twice? If a response is lost, SDKs retry the request under the same invocation id. If both
  attempts changed the item, the application did twice what it meant to do once. An application's own retry
  has a new id and looks like new work, so it can only be reported as a doubt.
* Did the database keep its guarantees? The decisions and a final read of each item are a history like that of a game
  day, and the same checkers judge it.

Routers tag each command with its call in :attr:`Command.collection`, which leaders ignore. Leaders are instrumented in
this process.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator
from dataclasses import dataclass, field
from itertools import count, groupby, pairwise
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from blackstart.errors import PlatformError
from cluster.api.accounts import account_of
from cluster.api.tables import own_name, owner_of
from cluster.core.commands import Command
from cluster.core.items import image_body, image_stamp
from cluster.core.shape import is_index_table
from cluster.core.transactions import PrepareItems
from cluster.node.control.node import ControlPlaneNode
from cluster.node.router.node import Router
from cluster.node.storage.node import StorageNode
from cluster.serve.decisions import Decisions, Origin, WitnessedDecision
from cluster.serve.inner_client import INTERNAL

if TYPE_CHECKING:
    from cluster.node.process import Node
    from cluster.node.replicas.replica import Replica
    from cluster.node.routes import CachedTable
    from cluster.sim.simulation import Simulation
    from cluster.wire.http import Request
    from reports.rundir.history import Operation

BYTES_MAX: Final = 128 << 20
"""Of the recorded decisions, which a check reads into memory. Above it, the largest account is not checked."""
DECISION_BYTES: Final = 500
"""Size of a decision without its images."""
SHOWN_MAX: Final = 200
LOOK_S: Final = 0.1
"""Polling interval and request timeout when looking for a leader."""
PATIENCE_S: Final = 10.0
"""How long a final read waits for a leader."""
CLOSING: Final = b"closing"
READS: Final = ("get", "final")
NUMBER: Final = "x-blackstart-request"
"""The header that stores a request's sequence number."""
CONDITION_FAILED: Final = (b"ConditionalCheckFailed", b"DuplicateItem")
"""Errors that tell the application the state of the item, so that it has no reason to try again."""


@dataclass(slots=True)
class WitnessedAccount:
    """The recorded history of one account."""

    decisions: Decisions = field(default_factory=Decisions)
    transactions: dict[tuple[bytes, int], Origin] = field(default_factory=dict)
    """By item key and timestamp, which are all that a leader has when it applies a transaction."""
    key_names: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """By table, which may be gone when its items are asked for."""
    size: int = 0
    too_large: bool = False


class WitnessVerdict(NamedTuple):
    """The result of checking an account's history: its violations and, in ``doubt``, anything left unchecked."""

    decisions: int
    problems: list[str]
    doubt: str


def body(image: bytes | None) -> bytes | None:
    return None if image is None else image_body(image)


def shown(image: bytes | None) -> str:
    text = "(no item)" if image is None else image_body(image).decode()
    return text if len(text) <= SHOWN_MAX else text[:SHOWN_MAX] + "..."


class Witness:
    """Records per-account history on all nodes of an embedded cluster."""

    def __init__(
        self, sim: Simulation, running: dict[str, Node], let_run: Callable[[float, Callable[[], bool]], None]
    ) -> None:
        """Start with an empty history. ``let_run(seconds, until)`` advances the simulation."""
        self._sim = sim
        self._let_run = let_run
        self._running = running
        self._accounts: dict[str, WitnessedAccount] = {}
        self._size = 0
        self._numbers = count()
        self._unanswered: set[str] = set()
        """Calls with writes whose result has not reached the application."""

    def watch(self, node: Node) -> None:
        """Hook into a router or storage node to record the commands that it handles. Called before each start."""
        if isinstance(node.role, Router):
            self._watch_router(node.role)
        elif isinstance(node.role, StorageNode):
            node.role.host.on_replica.append(self._watch_replica)

    def forget(self, access_key: str) -> None:
        """Discard an account's history."""
        gone = self._accounts.pop(account_of(access_key), None)
        if gone is not None:
            self._size -= gone.size

    def _account(self, account: str) -> WitnessedAccount:
        return self._accounts.get(account) or self._accounts.setdefault(account, WitnessedAccount())

    def _origin(self, request: Request) -> Origin:
        headers = request.headers
        number = headers.setdefault(NUMBER, str(next(self._numbers)))
        operation = headers.get("x-amz-target", "").rpartition(".")[2]
        return Origin(headers.get("amz-sdk-invocation-id") or number, number, operation)

    def _mark(self, request: Request, command: Command) -> Command:
        """Tag a storage command with the client's API call that caused it."""
        if request.headers.get("host") == INTERNAL:
            return command
        origin = self._origin(request)
        if command.kind != "get":
            self._unanswered.add(origin.call)
        return command._replace(collection=msgspec.json.encode(origin))

    def _delivered(self, request: Request, answer: bytes) -> None:
        if answer.startswith(b"HTTP/1.1 200 ") or any(error in answer for error in CONDITION_FAILED):
            self._unanswered.discard(self._origin(request).call)

    def _watch_router(self, router: Router) -> None:
        ask_leader = router.dispatch.ask_leader

        def asking(table: CachedTable, key: bytes, method: Any, params: Any, *more: Any, **options: Any) -> Any:
            if isinstance(params, PrepareItems) and not (known := self._account(owner_of(table.table.name))).too_large:
                known.transactions |= {(each.key, params.stamp): origin_of(each) for each in params.commands}
            return ask_leader(table, key, method, params, *more, **options)

        router.mark = self._mark
        router.on_delivery(self._delivered)
        router.dispatch.ask_leader = asking  # type: ignore[method-assign]

    def _remember(self, account: str, decision: WitnessedDecision) -> None:
        known = self._account(account)
        if known.too_large:
            return
        size = DECISION_BYTES + len(decision.before or b"")  # ``after`` is shared with the next ``before``
        known.decisions.append(decision)
        if not known.key_names.get(decision.table):
            known.key_names[decision.table] = self._key_names(decision.table)
        known.size += size
        self._size += size
        if self._size > BYTES_MAX:
            largest = max(self._accounts.values(), key=lambda each: each.size)
            self._size -= largest.size
            largest.decisions = Decisions()
            largest.transactions, largest.size, largest.too_large = {}, 0, True

    def _key_names(self, table: str) -> tuple[str, ...]:
        """From a router that has passed on a request for the table."""
        for node in self._running.values():
            if isinstance(node.role, Router) and (cached := node.role.routes.table(table)) is not None:
                return cached.schema.key.names
        return ()

    def _watch_replica(self, replica: Replica) -> None:
        spec = replica.spec
        if not spec.table or is_index_table(spec.table):
            return
        execute, stage, account = replica.execute, replica.proposer.stage, owner_of(spec.table)
        deciding = False

        def note(kind: str, key: bytes, before: bytes | None, origin: Origin) -> WitnessedDecision:
            decision = WitnessedDecision(kind, spec.table, spec.group, key, origin, self._sim.now, before, before)
            self._remember(account, decision)
            return decision

        def watched(command: Command, done: Callable[[str, Any], None]) -> None:
            nonlocal deciding
            if replica.held_requests is not None:
                execute(command, done)  # resubmitted after the leadership transfer
                return
            found = replica.proposer.gather((command.key,), lambda: watched(command, done))
            if found is None:
                return  # called again once the item is read from disk
            if replica.proposer.locked:
                execute(command, done)  # it is refused
                return
            kind = "final" if command.collection == CLOSING else command.kind
            decision = note(kind, command.key, found[0], origin_of(command))

            def decided(code: str, outcome: Any) -> None:
                decision.ended_s = self._sim.now
                decision.outcome = "ok" if not code else "unknown" if code == "unknown" else "fail"
                done(code, outcome)

            deciding = True
            execute(command, decided)
            deciding = False
            (decision.after,) = replica.proposer.gather((command.key,), lambda: None) or (decision.before,)

        def staged(key: bytes, before: bytes | None, after: bytes | None, stamp: int = 0, origin: str = "") -> Any:
            derived = stage(key, before, after, stamp, origin)
            if not deciding:
                (now,) = replica.proposer.gather((key,), lambda: None) or (after,)
                asked_by = self._account(account).transactions.get((key, stamp), Origin())
                note("other", key, before, asked_by).after = now
            return derived

        replica.execute = watched  # type: ignore[method-assign]
        replica.proposer.stage = staged  # type: ignore[method-assign]

    def judge(self, access_key: str) -> WitnessVerdict:
        """Do a final read of each item, then check the account's entire history."""
        from reports.judges.checkers import durability, linearizability
        from reports.judges.checkers.evidence import History

        known = self._accounts.get(account_of(access_key), WitnessedAccount())
        if known.too_large:
            return WitnessVerdict(0, [], "there were too many requests to record")
        decisions = known.decisions.read()
        judged_count = len(decisions)
        items = {(one.group, one.key): own_name(one.table) for one in decisions}
        there = {item for item, table in items.items() if self._read(item, table)}
        decisions = known.decisions.read()  # with those reads
        writes = list(writes_by_item(decisions))
        problems = [problem for each in writes for problem in done_twice(each)]
        retried = [doubt for each in writes for doubt in maybe_retried(each, self._unanswered)]
        doubts = retried[:1] + ([f"and {len(retried) - 1} more like it"] if retried[1:] else [])
        history = list(operations(decisions))
        kept = [each for each in history if (each.table, bytes.fromhex(each.key)) in there]
        for check, judged in ((linearizability.check, history), (durability.check, kept)):
            result = check(History(judged))
            problems += [str(finding["what"]) for finding in result.findings]
            if result.result == "unknown" and result.looked_at:
                doubts.append(result.why)
        return WitnessVerdict(judged_count, problems, "; ".join(doubts))

    def changed_items(self, access_key: str) -> list[dict[str, Any]]:
        """Each item that an account's calls wrote: before the first and after the last, and what each call changed."""
        known = self._accounts.get(account_of(access_key), WitnessedAccount())
        items = []
        for writes in filter(None, writes_by_item(known.decisions.read())):
            table = writes[0].table
            before, after = _decoded(writes[0].before), _decoded(writes[-1].after)
            some_state = next(filter(None, [before, *(_decoded(one.after) for one in writes)]), {})
            key = {name: some_state[name] for name in known.key_names.get(table, ()) if name in some_state}
            changed = _changes_by_call(writes)
            items.append({"table": own_name(table), "key": key, "before": before, "after": after, "changes": changed})
        return items

    def _read(self, item: tuple[str, bytes], table: str) -> bool:
        """Read an item at its leader, which records the read. False if the table was dropped. Raises
        :class:`PlatformError` if there is no leader."""
        group, key = item
        command = Command("get", table, key, consistent=True, collection=CLOSING)
        until = self._sim.now + PATIENCE_S
        while self._sim.now < until:
            up = [(name, node.role) for name, node in self._running.items() if self._sim.nodes[name].state == "running"]
            catalogs = [role.admin.state.catalog for _, role in up if isinstance(role, ControlPlaneNode)]
            acting = [catalog for catalog in catalogs if catalog is not None]
            if acting and all(group not in catalog.groups for catalog in acting):
                return False
            for name, role in up:
                replica = role.host.replicas.get(group) if isinstance(role, StorageNode) else None
                if replica is not None and replica.serving:
                    answer = self._sim.ask(name, "command", (group, command), LOOK_S)
                    self._let_run(2 * LOOK_S, answer.done)
                    if answer.done() and answer.exception() is None:
                        return True
            self._let_run(LOOK_S, lambda: False)
        raise PlatformError(
            f"an item of {table} cannot be read: its partition has no leader", hint="End all faults first."
        )


def origin_of(command: Command) -> Origin:
    """The client call that caused a command, decoded from the tag set by :meth:`Witness._mark`."""
    if command.collection in (None, CLOSING):
        return Origin()
    return msgspec.json.decode(command.collection or b"", type=Origin)


def writes_by_item(decisions: list[WitnessedDecision]) -> Iterator[list[WitnessedDecision]]:
    """Yield, for each item, the executed client writes in order, including those that left the item unchanged.

    A decision without an outcome, such as a step of a transaction, counts unless the next one started from another
    state. Consecutive writes of one request, as in a batch of statements, are merged.
    """

    def version(image: bytes | None) -> int | None:
        return None if image is None else image_stamp(image)

    later: dict[tuple[str, bytes], list[WitnessedDecision]] = {}
    for one in reversed(decisions):
        done = later.setdefault((one.table, one.key), [])
        followed = not done or version(done[-1].before) == version(one.after)
        if one.outcome == "ok" or (one.outcome == "unknown" and followed and one.kind not in READS):
            done.append(one)
    for done in later.values():
        writes = (one for one in reversed(done) if one.origin.call and one.kind not in READS)
        requests = (list(same) for _, same in groupby(writes, key=lambda one: one.origin.request))
        yield [msgspec.structs.replace(same[0], after=same[-1].after) for same in requests]


def _decoded(image: bytes | None) -> dict[str, Any] | None:
    return None if image is None else dict(msgspec.json.decode(image_body(image)))


def _changes_by_call(writes: list[WitnessedDecision]) -> dict[str, dict[str, list[Any]]]:
    """For each call, the attributes that its attempts changed, with their values before and after."""
    states: dict[str, tuple[bytes | None, bytes | None]] = {}
    for one in writes:
        first, _ = states.get(one.origin.call, (one.before, None))
        states[one.origin.call] = first, one.after
    changed = {}
    for call, images in states.items():
        before, after = (_decoded(image) or {} for image in images)
        names = [name for name in before | after if before.get(name) != after.get(name)]
        changed[call] = {name: [before.get(name), after.get(name)] for name in names}
    return changed


def done_twice(writes: list[WitnessedDecision]) -> Iterator[str]:
    """Yield a message for each client call that changed an item more than once because it was retried."""
    first: dict[str, WitnessedDecision] = {}
    for one in filter(changes, writes):
        earlier = first.setdefault(one.origin.call, one)
        if earlier.origin.request != one.origin.request:
            yield (
                f"{one.origin.operation} did its work twice on an item of {own_name(one.table)}: its first answer got "
                f"lost, and it was sent again. {both_changes(earlier, one)}"
            )


def maybe_retried(writes: list[WitnessedDecision], unanswered: Container[str]) -> Iterator[str]:
    """Yield a message for each seemingly failed call that changed an item which the next call changed again."""
    calls = [next(filter(changes, same), None) for _, same in groupby(writes, key=lambda one: one.origin.call)]
    for earlier, one in pairwise(calls):
        if earlier is not None and one is not None and earlier.origin.call in unanswered:
            yield (
                f"{earlier.origin.operation} changed an item of {own_name(one.table)} although the call failed for the "
                "application, and the next call changed it again. If that was the application's own retry, it did its "
                f"work twice; assert the item's value. {both_changes(earlier, one)}"
            )


def changes(one: WitnessedDecision) -> bool:
    return body(one.before) != body(one.after)


def both_changes(earlier: WitnessedDecision, one: WitnessedDecision) -> str:
    return (
        f"{shown(earlier.before)} became {shown(earlier.after)}, and later {shown(one.before)} became "
        f"{shown(one.after)}"
    )


def operations(decisions: list[WitnessedDecision]) -> Iterator[Operation]:
    """Convert recorded commands into a history for the checkers: values are unique, and writes name the last one."""
    from blackstart.history import NEVER_NS
    from reports.rundir.history import Operation

    names: dict[tuple[str, bytes, int], str] = {}

    def name(one: WitnessedDecision, image: bytes | None) -> str | None:
        if image is None:
            return None
        return names.setdefault((one.group, one.key, image_stamp(image)), f"{shown(image)} ({len(names) + 1})")

    def operation(
        number: int, one: WitnessedDecision, op: str, value: str | None, observed: str | None, outcome: str
    ) -> Operation:
        began, ended = int(one.began_s * 1e9), int(one.ended_s * 1e9) if outcome == "ok" else NEVER_NS
        key, writer = one.key.hex(), own_name(one.table)
        return Operation(
            writer,
            number,
            op,
            one.group,
            key,
            value,
            None,
            "",
            "",
            began,
            began,
            ended,
            ended,
            outcome,
            0,
            None,
            observed,
        )

    met: set[tuple[str, bytes]] = set()
    for number, one in enumerate(decisions, start=1):
        item, before = (one.group, one.key), name(one, one.before)
        if item not in met and before is not None:  # it existed before recording began
            yield operation(0, msgspec.structs.replace(one, began_s=0.0), "put", before, None, "unknown")
        met.add(item)
        if one.outcome == "ok" and body(one.before) == body(one.after):
            if one.after is not None and before is not None:
                names[(*item, image_stamp(one.after))] = before  # written again as it was
            yield operation(number, one, "final" if one.kind == "final" else "get", None, before, "ok")
        elif one.outcome != "fail" and one.kind not in READS:
            op = "delete" if one.after is None else "put"
            yield operation(number, one, op, name(one, one.after), before if one.outcome == "ok" else None, one.outcome)
