"""The actions of a scenario by name. Each takes the action and its resolved targets, and returns its undo.

Faults that game days have are injected through the nemesis. The others need the simulator: they reorder messages,
change the rate of a monotonic clock, or cut the power at the n-th message.
"""

from __future__ import annotations

from random import Random
from typing import Any, Final

import msgspec

from blackstart.errors import InputError
from chaos.faults.registry import faults as fault_types
from cluster.api import OPERATIONS
from cluster.core.placement import Candidate, replacement
from cluster.gameday.explore import disks, tables
from cluster.gameday.explore.database import TABLE
from cluster.gameday.explore.faults import ExploredFaults, Injection, Undo
from cluster.gameday.explore.scenario import ANY_FAULT, Action, Skipped
from cluster.gameday.explore.subjects import balancing, encryption, releases, splits
from cluster.node.control.catalog import Catalog, GroupRecord, Placed, Swap
from cluster.node.control.state import ControlState, NotActing
from cluster.sim.network import LinkProfile
from loadgen.schema import later_body

HAND_OVER_S: Final = 4.0


def _power_off(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    options = {"unsynced": action.with_.get("unsynced", "lose")}
    return faults.inject("power-off", faults.machine().running(targets), options).heal


def _any_fault(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    """Inject the game-day or plug-in fault that the action names, with playbook options; return its undo."""
    kind, options, seed = action.with_["name"], action.with_.get("options", {}), f"{faults.sim.seed}/{action.at}"
    nodes = faults.nodes()
    try:
        pairs = fault_types()[kind](options).pairs([it for it in nodes if it.name in targets], nodes, Random(seed))
    except InputError as error:
        raise Skipped from error
    return faults.undo_of(faults.inject(kind, targets, options, pairs=pairs, seed=seed))


def _midway_off(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    """Power off each target once ``messages`` of its messages have reached storage nodes."""
    left, network = faults.messages_left, faults.sim.network
    meant = [name for name in targets if faults.sim.nodes[name].state == "running" and name not in left]
    if not meant:
        raise Skipped
    left |= dict.fromkeys(meant, int(action.with_["messages"]))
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
    others = faults.others(targets, action.with_.get("from"))
    return faults.cut(targets, others, str(action.with_.get("direction", "both")))


def _links(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    profile = LinkProfile(**{key: value for key, value in action.with_.items() if key != "of"})
    pairs = list(faults.pairs(targets))
    for source, target in pairs:
        faults.sim.network.shape(source, target, profile)

    def unshape() -> None:
        for source, target in pairs:
            faults.sim.network.shape(source, target, None)

    return unshape


def _flapping(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    period, end = float(action.with_["period_s"]), faults.sim.now + action.for_
    others, direction = faults.others(targets, None), str(action.with_["direction"])

    def down() -> None:
        heal = faults.cut(targets, others, direction)
        faults.at(faults.sim.now + period / 2, lambda: up(heal))

    def up(heal: Undo) -> None:
        heal()
        if faults.sim.now + period / 2 < end:
            faults.at(faults.sim.now + period / 2, down)

    down()


def _pause(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    return faults.inject("pause", [name for name in targets if faults.sim.nodes[name].state == "running"], {}).heal


def _clock_rate(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    def set_rate(rate: float) -> None:
        for name in targets:
            faults.sim.nodes[name].clock.set_rate(rate)

    set_rate(1.0 + float(action.with_["error"]))
    return lambda: set_rate(1.0)


def _wall_jump(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    seconds = action.with_["seconds"]
    faults.inject("clock-skew", targets, {"by": abs(seconds), "direction": "ahead" if seconds > 0 else "back"})


def _transfer(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    host = next(host for host in faults.cluster.hosts() if host.name == targets[0])
    group = faults.cluster.groups()[int(action.with_.get("of", 0)) % len(faults.cluster.groups())]
    host.replicas[group].relinquish()


def _hand_over(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    """Ask a leader to transfer leadership to another voter, whether or not that voter is healthy."""
    groups = faults.cluster.groups()
    group = groups[int(action.with_["of"]) % len(groups)]
    replica = next(host for host in faults.cluster.hosts() if host.name == targets[0]).replicas[group].group
    others = [member.replica for member in replica.config.voters if member.replica != replica.replica]
    if not others:
        raise Skipped
    to = others[int(action.with_["pick"]) % len(others)]
    faults.cluster.call_later(targets[0], "transfer", HAND_OVER_S, {"group": group, "to": to})


def _drain(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    def ask(*, undo: bool) -> None:
        admin = faults.cluster.acting()
        if admin is not None:  # cluster.gameday.explore.settled makes up for a missed undo
            faults.cluster.call_later(admin.config.name, "drain", tables.CONTROL_S, {"nodes": targets, "undo": undo})

    ask(undo=False)
    return lambda: ask(undo=True)


def _blink(faults: ExploredFaults, action: Action, targets: list[str]) -> Undo:
    followers = faults.others(targets, "storage")
    heal = faults.cut(targets, followers, "both")
    faults.at(faults.sim.now + float(action.with_["cut_s"]), heal)
    return _power_off(faults, action, followers) if faults.machine().running(followers) else lambda: None


def _move(faults: ExploredFaults, action: Action, targets: list[str]) -> None:
    """Ask the control plane to move one replica to a storage node that has none of its group."""
    admin = faults.cluster.acting()
    if admin is None or admin.catalog is None or not faults.cluster.whole(under_load=True):
        raise Skipped
    groups = faults.cluster.groups()
    record = admin.catalog.groups.get(groups[int(action.with_["of"]) % len(groups)])
    if record is None or record.swap is not None:
        raise Skipped
    leaving = record.members[int(action.with_["pick"]) % len(record.members)]
    chosen = _spare(admin, admin.catalog, record, leaving)
    if chosen is None:
        raise Skipped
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
    ANY_FAULT: _any_fault,
    "power-off": _power_off,
    "midway-off": _midway_off,
    "disk-loss": disks.disk_loss,
    "partition": _partition,
    "links": _links,
    "flapping": _flapping,
    "pause": _pause,
    "clock-rate": _clock_rate,
    "wall-jump": _wall_jump,
    "fsync-failure": disks.failed_fsync,
    "slow-disk": disks.slow_disk,
    "disk-error": disks.disk_error,
    "full-disk": disks.full_disk,
    "filling-disk": disks.full_disk,
    "read-only-disk": disks.read_only_disk,
    "lost-write": disks.lost_write,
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
    "blink": _blink,
    "burst": _burst,
    "move": _move,
    "restore": _restore,
    "grow": balancing.grow,
    "give-key": encryption.give_key,
    "disable-key": encryption.disable_key,
    "split": splits.split,
}
