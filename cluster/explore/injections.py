"""The actions of a scenario by kind. Each takes the action and its resolved targets, and returns its undo.

Faults are injected through the nemesis, as in game days. Their variants need the simulator: they
reorder messages, change the rate of a monotonic clock, or cut the power at the n-th message.
"""

from __future__ import annotations

from collections.abc import Sequence
from random import Random
from typing import Any, Final, TypeVar

import msgspec

from blackstart.errors import InputError
from chaos.faults.registry import faults as fault_types
from cluster.api import OPERATIONS
from cluster.core.placement import Candidate, replacement
from cluster.explore import disks, tables
from cluster.explore.database import TABLE
from cluster.explore.faults import ExploredFaults, Injection, Undo
from cluster.explore.scenario import Action, Skipped
from cluster.explore.subjects import balancing, encryption, releases, splits
from cluster.explore.variants import AfterMessages, BothWays, Flap, Monotonic, OthersCutFor
from cluster.node.control.catalog import Catalog, GroupRecord, Placed, Swap
from cluster.node.control.state import ControlState, NotActing
from cluster.sim.network import LinkProfile
from loadgen.dynamodb.schema import later_body

T = TypeVar("T")

HAND_OVER_S: Final = 4.0
ENDED_BY_HEALING: Final = ("power-off", "pause", "partition", "disk-error", "disk-full", "disk-read-only")
"""The faults that :meth:`ExploredFaults.heal` ends without their undo, which might start a node that is to stay off."""


def _fault(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    """Inject any fault of game days or of a plug-in, and return its undo."""
    kind, seed, nodes = action.action, f"{faults.sim.seed}/{action.at}", faults.nodes()
    try:
        pairs = fault_types()[kind](action.with_).pairs([it for it in nodes if it.name in targets], nodes, Random(seed))
    except InputError as error:
        raise Skipped from error
    fault = faults.inject(kind, targets, action.with_, pairs=pairs, seed=seed)
    return fault.heal if kind in ENDED_BY_HEALING else faults.undo_of(fault)


def _power_off(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    return _fault(faults, action, faults.machine().running(targets))


def _after_messages(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    left, network = faults.messages_left, faults.sim.network
    meant = [name for name in targets if faults.sim.nodes[name].state == "running" and name not in left]
    if not meant:
        raise Skipped
    left |= dict.fromkeys(meant, AfterMessages(**action.with_).after_messages)
    before = network.watch

    def watched(at: float, source: str, target: str, payload: bytes) -> None:
        if before is not None:
            before(at, source, target, payload)
        if source in meant and source in left and target.startswith("storage"):
            left[source] -= 1
            if not left[source]:
                del left[source]
                faults.crash(source, lose=True)

    def over() -> None:
        for name in meant:
            left.pop(name, None)
            faults.boot(name)

    network.watch = watched
    return over


def _partition(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    heal = _fault(faults, action, targets)

    def undo() -> None:
        faults.sim.note("heal", targets=targets)  # for the diagram of a failure
        heal()

    return undo


def _cut(faults: ExploredFaults, action: Action, targets: list[str], options: dict[str, Any]) -> Undo:
    """Inject a partition as a part of another action."""
    return _partition(faults, Action("partition", action.at, with_=options), targets)


def _both_ways(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    link = BothWays(**action.with_)
    shares = (link.loss, link.duplicate, link.reorder)
    profile = LinkProfile(link.delay, link.jitter, *shares, link.reorder_by, link.per_byte)
    pairs = list(faults.pairs(targets))
    for source, target in pairs:
        faults.sim.network.shape(source, target, profile)

    def unshape() -> None:
        for source, target in pairs:
            faults.sim.network.shape(source, target, None)

    return unshape


def _flap(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    period, end = Flap(**action.with_).flap, faults.sim.now + action.for_
    options = _without(action, "flap")

    def down() -> None:
        heal = _cut(faults, action, targets, options)
        faults.at(faults.sim.now + period / 2, lambda: up(heal))

    def up(heal: Undo) -> None:
        heal()
        if faults.sim.now + period / 2 < end:
            faults.at(faults.sim.now + period / 2, down)

    down()


def _without(action: Action, option: str) -> dict[str, Any]:
    """The options of a variant that the fault itself has."""
    return {name: value for name, value in action.with_.items() if name != option}


def _pause(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    return _fault(faults, action, [name for name in targets if faults.sim.nodes[name].state == "running"])


def _monotonic(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    def set_rate(rate: float) -> None:
        for name in targets:
            faults.sim.nodes[name].clock.set_rate(rate)

    drift = Monotonic(**action.with_)
    sign = 1 if drift.direction == "ahead" else -1
    set_rate(1.0 + sign * drift.percent / 100)
    return lambda: set_rate(1.0)


def _stays(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    faults.inject("clock-skew", targets, _without(action, "stays"))


def _transfer(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    host = next(host for host in faults.cluster.hosts() if host.name == targets[0])
    group = faults.cluster.groups()[(action.group or 0) % len(faults.cluster.groups())]
    host.replicas[group].relinquish()


def _hand_over(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    """Ask a leader to transfer leadership to another voter, whether or not that voter is healthy."""
    groups = faults.cluster.groups()
    group = groups[(action.group or 0) % len(groups)]
    replica = next(host for host in faults.cluster.hosts() if host.name == targets[0]).replicas[group].group
    others = [member.replica for member in replica.config.voters if member.replica != replica.replica]
    if not others:
        raise Skipped
    to = others[int(action.with_["pick"]) % len(others)]
    faults.cluster.call_later(targets[0], "transfer", HAND_OVER_S, {"group": group, "to": to})


def _drain(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    def ask(*, undo: bool) -> None:
        admin = faults.cluster.acting()
        if admin is not None:  # cluster.explore.settled makes up for a missed undo
            faults.cluster.call_later(admin.config.name, "drain", tables.CONTROL_S, {"nodes": targets, "undo": undo})

    ask(undo=False)
    return lambda: ask(undo=True)


def _others_cut_for(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    followers = faults.others(targets, "role=storage")
    heal = _cut(faults, action, targets, {"from": "role=storage"})
    faults.at(faults.sim.now + OthersCutFor(**action.with_).others_cut_for, heal)
    if not faults.machine().running(followers):
        return lambda: None
    return _power_off(faults, Action("power-off", action.at, with_=_without(action, "others-cut-for")), followers)


def _move(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    """Ask the control plane to move one replica to a storage node that has none of its group."""
    admin = faults.cluster.acting()
    if admin is None or admin.catalog is None or not faults.cluster.whole(under_load=True):
        raise Skipped
    records = [admin.catalog.groups.get(group) for group in _from(faults.cluster.groups(), action.with_["of"])]
    for record in records:
        if record is None or record.swap is not None:
            continue
        for leaving in _from(record.members, action.with_["pick"]):
            if (chosen := _spare(admin, admin.catalog, record, leaving)) is not None:
                _swap(admin, record, leaving, chosen)
                return
    raise Skipped


def _from(items: Sequence[T], number: int) -> list[T]:
    """All items, beginning with the one of that number, modulo their count."""
    return [items[(number + step) % len(items)] for step in range(len(items))]


def _swap(admin: ControlState, record: GroupRecord, leaving: Placed, chosen: Candidate) -> None:
    add = Placed(record.next_replica, chosen.node, chosen.az, chosen.rack, chosen.disk)
    swap = msgspec.structs.replace(record, swap=Swap(add, leaving.replica), next_replica=record.next_replica + 1)
    admin.world.spawn(_ask(admin, record, swap), "explorer-move")


def _add_index(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    _update_table(faults, later_body(faults.cluster.profile, TABLE))


def _drop_index(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    gone = {"Delete": {"IndexName": str(action.with_["index"])}}
    _update_table(faults, {"TableName": TABLE, "GlobalSecondaryIndexUpdates": [gone]})


def _update_table(faults: ExploredFaults, body: dict[str, Any] | None) -> None:
    """Ask the control plane for a change of the table, which it may refuse: others may be under way."""
    admin = faults.cluster.acting()
    if admin is None or body is None or not faults.cluster.scenario.indexed:
        raise Skipped
    request = OPERATIONS["UpdateTable"].check(body)
    faults.cluster.call_later(admin.config.name, "control", tables.CONTROL_S, ("UpdateTable", request))


def _activate(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    """Ask the control plane to activate the newest format, which it refuses while any node is down."""
    admin = faults.cluster.acting()
    if admin is None:
        raise Skipped
    faults.cluster.call_later(admin.config.name, "activate", tables.CONTROL_S)


async def _ask(admin: ControlState, before: GroupRecord, after: GroupRecord) -> None:
    """Replace a group's catalog record with ``after``, if it still equals ``before``."""
    try:
        await admin.revise(lambda catalog: {"groups": (after,)} if catalog.groups.get(before.group) == before else {})
    except NotActing:
        return  # as any request to a control plane that is just being replaced


def _spare(admin: ControlState, catalog: Catalog, record: GroupRecord, leaving: Placed) -> Candidate | None:
    """Choose a node in the same zone to take over the ``leaving`` replica, as the control plane would."""
    keep = [member.candidate for member in record.members if member is not leaving]
    taken = [member.node for member in record.members]
    open_ = [candidate for candidate in admin.candidates() if candidate.node not in taken]
    return replacement(open_, catalog.load(), keep, leaving.candidate)


def _burst(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    faults.cluster.set_load(float(action.with_["factor"]))
    return faults.cluster.set_load


def _restore(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    if faults.cluster.restores is None:
        raise Skipped
    faults.cluster.restores.restore(str(action.with_["how"]), float(action.with_["back"]))


INJECTIONS: Final[dict[str, Injection]] = {
    "power-off": _power_off,
    "power-off:wipe": disks.wipe,
    "power-off:after-messages": _after_messages,
    "power-off:others-cut-for": _others_cut_for,
    "partition": _partition,
    "partition:flap": _flap,
    "latency:both-ways": _both_ways,
    "pause": _pause,
    "clock-drift:monotonic": _monotonic,
    "clock-skew:stays": _stays,
    "slow-disk:up-to": disks.slow_disk,
    "disk-error:once": disks.fail_one_sync,
    "bit-rot": disks.bit_rot,
    "add-index": _add_index,
    "drop-index": _drop_index,
    "make-table": tables.make,
    "delete-table": tables.delete,
    "activate": _activate,
    "transfer": _transfer,
    "hand-over": _hand_over,
    "drain": _drain,
    "deploy": releases.deploy,
    "roll-back": releases.roll_back,
    "burst": _burst,
    "move": _move,
    "restore": _restore,
    "grow": balancing.grow,
    "give-key": encryption.give_key,
    "disable-key": encryption.disable_key,
    "split": splits.split,
}


def injection_of(action: Action) -> Injection:
    return INJECTIONS.get(action.kind, _fault)
