"""What an application's requests did to each item, as the leaders decided it, and whether all of it is right.

Two questions are asked at the end of a test:

* Did one call do its work twice? SDKs send a request again whose answer did not come, under the same id. Where both
  attempts changed the item, the application did twice what it meant to do once.
* Did the database keep its promises? The decisions and a closing read of each item are a history like that of a game
  day, and the same checkers judge it.

Routers mark each command with its call, in :attr:`Command.collection`, which means nothing to a leader. Leaders are
watched from within this process.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from chaos.errors import PlatformError
from cluster.api.accounts import account_of
from cluster.api.tables import own_name, owner_of
from cluster.core.api_faults import attempt_in
from cluster.core.commands import Command
from cluster.core.items import image_body, image_stamp
from cluster.core.shape import is_index_table
from cluster.node.control.node import ControlPlaneNode
from cluster.node.router.node import Router
from cluster.node.storage.node import StorageNode

if TYPE_CHECKING:
    from cluster.node.process import Node
    from cluster.node.replicas.replica import Replica
    from cluster.sim.simulation import Simulation
    from cluster.wire.http import Request
    from reports.rundir.history import Operation

BYTES_MAX: Final = 128 << 20
"""Of all images that are remembered. Beyond it, the account that has most of them is not judged."""
DECISION_BYTES: Final = 500
"""What a decision takes besides its images."""
SHOWN_MAX: Final = 200
LOOK_S: Final = 0.1
"""Between two looks for a leader, and how long it may take to answer."""
PATIENCE_S: Final = 10.0
"""How long a closing read waits for a leader."""
CLOSING: Final = b"closing"
NAMES: Final = {"put": "PutItem", "update": "UpdateItem", "delete": "DeleteItem"}


class WitnessedDecision(msgspec.Struct):
    """What a leader made of one command. An image is None where there is no item."""

    kind: str
    """As in :class:`Command`; ``final``: a closing read; ``other``: no command, but a step of a transaction, or an item
    that expired."""
    table: str
    group: str
    key: bytes
    call: str
    """The id of the SDK's call; empty where there is none."""
    attempt: int
    began_s: float
    before: bytes | None
    after: bytes | None
    ended_s: float = 0.0
    outcome: str = "unknown"
    """``ok`` once it is committed, ``fail`` where it certainly did not happen."""


@dataclass(slots=True)
class WitnessedAccount:
    """What is remembered of one account."""

    decisions: list[WitnessedDecision] = field(default_factory=list)
    size: int = 0
    too_large: bool = False


class WitnessVerdict(NamedTuple):
    """``problems`` are in words; ``doubt`` says what could not be judged."""

    decisions: int
    problems: list[str]
    doubt: str


def body(image: bytes | None) -> bytes | None:
    return None if image is None else image_body(image)


def shown(image: bytes | None) -> str:
    text = "(no item)" if image is None else image_body(image).decode()
    return text if len(text) <= SHOWN_MAX else text[:SHOWN_MAX] + "..."


class Witness:
    """Watches all nodes of an embedded cluster, for accounts that come and go."""

    def __init__(
        self, sim: Simulation, running: dict[str, Node], let_run: Callable[[float, Callable[[], bool]], None]
    ) -> None:
        """``let_run(seconds, until)`` lets time pass."""
        self._sim = sim
        self._let_run = let_run
        self._running = running
        self._accounts: dict[str, WitnessedAccount] = {}
        self._size = 0

    def watch(self, node: Node) -> None:
        """Called for each life of a node, before it begins."""
        if isinstance(node.role, Router):
            node.role.mark = marked
        elif isinstance(node.role, StorageNode):
            node.role.host.on_replica.append(self._watch_replica)

    def forget(self, access_key: str) -> None:
        """An account is gone."""
        gone = self._accounts.pop(account_of(access_key), None)
        self._size -= gone.size if gone is not None else 0

    def _remember(self, account: str, decision: WitnessedDecision) -> None:
        known = self._accounts.get(account) or self._accounts.setdefault(account, WitnessedAccount())
        if known.too_large:
            return
        size = DECISION_BYTES + len(decision.before or b"")  # what comes after it is before the next one
        known.decisions.append(decision)
        known.size += size
        self._size += size
        if self._size > BYTES_MAX:
            largest = max(self._accounts.values(), key=lambda each: each.size)
            self._size -= largest.size
            largest.decisions, largest.size, largest.too_large = [], 0, True

    def _watch_replica(self, replica: Replica) -> None:
        spec = replica.spec
        if not spec.table or is_index_table(spec.table):
            return
        execute, stage, account = replica.execute, replica.proposer.stage, owner_of(spec.table)
        deciding = False

        def note(kind: str, key: bytes, before: bytes | None, call: tuple[str, int] = ("", 1)) -> WitnessedDecision:
            decision = WitnessedDecision(kind, spec.table, spec.group, key, *call, self._sim.now, before, before)
            self._remember(account, decision)
            return decision

        def watched(command: Command, done: Callable[[str, Any], None]) -> None:
            nonlocal deciding
            if replica.yielding:
                execute(command, done)  # it comes here again once that is over
                return
            found = replica.proposer.gather((command.key,), lambda: watched(command, done))
            if found is None:
                return  # it comes here again once the item was read from the disk
            if replica.proposer.locked:
                execute(command, done)  # it is refused
                return
            kind = "final" if command.collection == CLOSING else command.kind
            decision = note(kind, command.key, found[0], call_of(command))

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
                note("other", key, before).after = now
            return derived

        replica.execute = watched  # type: ignore[method-assign]
        replica.proposer.stage = staged  # type: ignore[method-assign]

    def judge(self, access_key: str) -> WitnessVerdict:
        """Read each item for the last time, then judge all that was done to them since the account began."""
        from reports.checkers import durability, linearizability
        from reports.checkers.evidence import History

        known = self._accounts.get(account_of(access_key), WitnessedAccount())
        if known.too_large:
            return WitnessVerdict(0, [], "there were more requests than can be remembered")
        decisions, count = known.decisions, len(known.decisions)
        problems, doubts = list(done_twice(decisions)), []
        items = {(one.group, one.key): own_name(one.table) for one in decisions}
        there = {item for item, table in items.items() if self._read(item, table)}
        history = list(operations(decisions))
        kept = [each for each in history if (each.table, bytes.fromhex(each.key)) in there]
        for check, judged in ((linearizability.check, history), (durability.check, kept)):
            result = check(History(judged))
            problems += [str(finding["what"]) for finding in result.findings]
            if result.result == "unknown" and result.looked_at:
                doubts.append(result.why)
        return WitnessVerdict(count, problems, "; ".join(doubts))

    def _read(self, item: tuple[str, bytes], table: str) -> bool:
        """Have the leader read an item, which is noted like every decision. False where its table is gone. Raises
        :class:`PlatformError` where nobody leads."""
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
            f"an item of {table} cannot be read: nobody leads its partition", hint="End all faults first."
        )


def marked(request: Request, command: Command) -> Command:
    """A command that says which call of which SDK it is for."""
    call = request.headers.get("amz-sdk-invocation-id", "")
    attempt = attempt_in(request.headers.get("amz-sdk-request", ""))
    return command._replace(collection=f"{attempt} {call}".encode())


def call_of(command: Command) -> tuple[str, int]:
    """The call's id, and which attempt at it this is."""
    attempt, _, call = (command.collection or b"").decode().partition(" ")
    return (call, int(attempt)) if call else ("", 1)


def done_twice(decisions: list[WitnessedDecision]) -> Iterator[str]:
    """Calls of which more than one attempt changed the item."""
    followed = {(one.group, one.key, image_stamp(one.before)) for one in decisions if one.before is not None}
    first: dict[tuple[str, str, bytes], WitnessedDecision] = {}
    for one in decisions:
        happened = one.outcome == "ok" or (
            one.outcome == "unknown"
            and one.after is not None
            and (one.group, one.key, image_stamp(one.after)) in followed
        )
        if not one.call or not happened or body(one.before) == body(one.after):
            continue
        earlier = first.setdefault((one.call, one.group, one.key), one)
        if earlier is not one:
            yield (
                f"{NAMES[one.kind]} did its work twice on an item of {own_name(one.table)}: its first answer got lost, "
                f"and it was sent again. {shown(earlier.before)} became {shown(earlier.after)}, and later "
                f"{shown(one.before)} became {shown(one.after)}"
            )


def operations(decisions: list[WitnessedDecision]) -> Iterator[Operation]:
    """The decisions as the checkers want them: each value is written once, and whoever writes names the one before."""
    from reports.rundir.history import NEVER_NS, Operation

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
        if item not in met and before is not None:  # it was there before anybody watched
            yield operation(0, msgspec.structs.replace(one, began_s=0.0), "put", before, None, "unknown")
        met.add(item)
        if one.outcome == "ok" and body(one.before) == body(one.after):
            if one.after is not None and before is not None:
                names[(*item, image_stamp(one.after))] = before  # written again as it was
            yield operation(number, one, "final" if one.kind == "final" else "get", None, before, "ok")
        elif one.outcome != "fail" and one.kind not in ("get", "final"):
            op = "delete" if one.after is None else "put"
            yield operation(number, one, op, name(one, one.after), before if one.outcome == "ok" else None, one.outcome)
