"""What only some seeds have, beside puts and gets of one table: transactions, secondary indexes, an archive,
transactions on the items of the plain load (*pairs*), other tables that come and go, items that expire, disks that are
in trouble all the time, a change of formats, nodes that are drained, and slow replicas that are replaced.

A feature widens a scenario that was drawn without it, by a stream of randomness of its own: a seed that has none is
played as if there were none, and a feature that is forced on (a planted bug may need it) is the one that the seed would
have drawn. It brings its load, and the faults that mean something to nothing else.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from random import Random
from typing import Any, Final

import msgspec

from chaos.explore.companions import backups, regions
from chaos.explore.scenario import ANY_FAULT, ARCHIVE, LEADER, NODES_MAX, Action, Scenario
from chaos.explore.subjects import balancing, encryption, releases, splits
from chaos.faults.registry import faults
from cluster.core.formats import ACCESS, BACKUPS, STREAMS

WIDE: Final = 0.4
"""The share of seeds that may have features; each of these has one in two of them."""

ACTIONS_MAX: Final = 4
"""Actions that one feature adds to the schedule."""

DRAIN_ACTIONS_MAX: Final = 8
"""The same for drains: a hand-over takes milliseconds."""

TABLE_ACTIONS_MAX: Final = 10
"""The same for tables: one is made before it can be deleted, and made again."""


DISK_ACTIONS_MAX: Final = 8
"""The same for disks, whose nodes come back by themselves."""


def widen(scenario: Scenario, wanted: Collection[str] = ()) -> Scenario:
    """The scenario with the features that its seed draws, and those that are wanted in any case."""
    rng = Random(f"{scenario.seed}/explore/features")
    wide = rng.random() < WIDE
    chosen = {*wanted, *[name for name in FEATURES if rng.random() < 0.5 and wide]}
    if "upgrade" in chosen and rng.random() < FROM_ANY_RELEASE:
        chosen -= NEEDS_FORMAT.keys() - {*wanted}
    chosen |= {RESTS_ON[name] for name in chosen & RESTS_ON.keys()}
    for name, feature in FEATURES.items():
        if name in chosen:
            scenario = feature(scenario, Random(f"{scenario.seed}/explore/{name}"))
    for name in sorted(chosen - FEATURES.keys()):
        scenario = _extra_fault(scenario, Random(f"{scenario.seed}/explore/{name}"), name)
    if scenario.upgrade:
        needed = [format for name, format in NEEDS_FORMAT.items() if name in chosen]
        scenario = msgspec.structs.replace(scenario, format=max([scenario.format, *needed]))
    return scenario


RESTS_ON: Final = {"pairs": "transactions", "streams": "archive", "backups": "archive"}
"""A feature that another one brings along."""

NEEDS_FORMAT: Final = {"encryption": ACCESS, "backups": BACKUPS, "streams": STREAMS, "regions": STREAMS}
"""Features that need a format from the beginning: an upgrade with them starts no earlier."""

FROM_ANY_RELEASE: Final = 0.5
"""How often they give way to an upgrade. Nearly every seed with features draws one of them."""

CHECKS: Final = {
    "transactions": "transactions",
    "indexes": "indexes",
    "archive": "archive_agrees",
    "backups": "restores",
}
"""The check of its own that judges a feature. Pairs are judged by those of the plain load."""


def of(scenario: Scenario) -> list[str]:
    """The features that a scenario has."""
    there = {
        "transactions": scenario.transactions, "indexes": scenario.indexed, "archive": scenario.archive,
        "pairs": scenario.pairs, "tables": scenario.tables, "expiry": scenario.expiry,
        "disks": scenario.troubled_disks, "upgrade": scenario.upgrade,
        "drain": scenario.drains, "slow": scenario.impatient, "streams": scenario.streamed,
        "splits": scenario.splits, "backups": scenario.backups, "regions": scenario.regions,
        "balancing": scenario.balancing,
        "encryption": scenario.encrypted,
    }  # fmt: skip
    return [name for name in FEATURES if there[name]]


def _transactions(scenario: Scenario, rng: Random) -> Scenario:
    """Transactions over two or more partitions, and coordinators that die, pause or are cut off in the middle."""
    load = {"twrite": round(rng.uniform(0.2, 0.8), 3), "tread": round(rng.uniform(0.1, 0.6), 3)}
    widened = msgspec.structs.replace(
        scenario,
        transactions=rng.choice(["bank", "list-append", "list-append"]),
        partitions=max(2, scenario.partitions),
        ops=scenario.ops | load,
    )
    routers = [name for name, _, _, _ in widened.client_nodes()]
    return _with_actions(widened, rng, lambda: _on_router(rng, routers))


def _on_router(rng: Random, routers: list[str]) -> Action:
    targets = list(routers) if rng.random() < 0.15 else [rng.choice(routers)]
    kind = rng.randrange(8)
    if kind < 4:
        return Action("midway-off", 0, _seconds(rng, 0.5, 6), targets, {"messages": rng.randint(1, 20)})
    if kind < 6:
        return Action("power-off", 0, _seconds(rng, 0.05, 5), targets, {"unsynced": "lose"})
    if kind == 6:
        return Action("pause", 0, _seconds(rng, 0.5, 8), targets)
    others: dict[str, Any] = {"from": "storage"} if rng.random() < 0.7 else {}
    direction = rng.choice(["both", "outbound", "inbound"])
    return Action("partition", 0, _seconds(rng, 0.3, 6), targets, {"direction": direction} | others)


def _indexes(scenario: Scenario, rng: Random) -> Scenario:
    """Local and global indexes from the beginning, and some that are added or dropped under load."""
    # Each global index has as many partitions as its table: more than two would make a seed slow.
    widened = msgspec.structs.replace(scenario, indexed=True, partitions=min(2, scenario.partitions))
    return _with_actions(widened, rng, lambda: _on_indexes(rng))


def _on_indexes(rng: Random) -> Action:
    kind = rng.randrange(6)
    if kind < 2:
        return Action("add-index", 0)
    if kind == 2:
        return Action("drop-index", 0, 0.0, [], {"index": rng.choice(["by-group", "by-value", "later", "later"])})
    return _on_leader(rng, kind < 5)


def _on_leader(rng: Random, gently: bool) -> Action:
    """Whoever has something under way loses the lead, or its power."""
    if gently:
        return Action("transfer", 0, 0.0, [LEADER], {"of": rng.randrange(12)})
    return Action("power-off", 0, _seconds(rng, 0.05, 3), [LEADER], {"unsynced": "lose", "of": rng.randrange(12)})


def _archive(scenario: Scenario, rng: Random) -> Scenario:
    """An archive that is cut off, slow or dark for a while. In the end it may be all that is left."""
    names = [name for name, role, _, _ in scenario.nodes() if role == "storage"]
    widened = _with_actions(scenario, rng, lambda: _on_archive(rng, names))
    return msgspec.structs.replace(widened, archive=True, disaster=rng.choice(["", "", "disks", "disks", "hole"]))


def _on_archive(rng: Random, storage: list[str]) -> Action:
    kind, length = rng.randrange(4), _seconds(rng, 0.5, 8)
    if kind == 0:
        return Action("power-off", 0, length, [ARCHIVE], {"unsynced": "lose"})
    if kind == 1:
        slow = {"delay_s": _seconds(rng, 0.05, 1.5), "jitter_s": _seconds(rng, 0.01, 1), "loss": 0.0}
        return Action("links", 0, length, [ARCHIVE], slow)
    # Objects go there on streams that keep their order; what is cut is heard of by nobody.
    options: dict[str, Any] = {"direction": rng.choice(["both", "outbound", "inbound"])}
    if kind == 2:
        options["from"] = sorted(rng.sample(storage, rng.randint(1, len(storage) - 1)))
    return Action("partition", 0, length, [ARCHIVE], options)


def _pairs(scenario: Scenario, rng: Random) -> Scenario:
    """Transactions on the very items that are written and read without them, with all that befalls transactions."""
    return msgspec.structs.replace(scenario, pairs=round(rng.uniform(0.1, 0.6), 3), keys=max(2, scenario.keys))


def _tables(scenario: Scenario, rng: Random) -> Scenario:
    """Tables that are made and deleted, and a control plane that loses its lead or its power over it."""
    admins = [name for name, role, _, _ in scenario.nodes() if role == "autoadmin"]
    widened = msgspec.structs.replace(scenario, tables=True)
    return _with_actions(widened, rng, lambda: _on_tables(rng, admins), TABLE_ACTIONS_MAX)


def _on_tables(rng: Random, admins: list[str]) -> Action:
    kind = rng.randrange(10)
    if kind < 6:
        return Action("make-table" if kind < 3 else "delete-table", 0, 0.0, [], {"pick": rng.randrange(6)})
    if kind < 9:
        return Action("power-off", 0, _seconds(rng, 0.05, 3), [rng.choice(admins)], {"unsynced": "lose"})
    return Action("partition", 0, _seconds(rng, 0.3, 6), [rng.choice(admins)], {"direction": "both", "from": "storage"})


def _expiry(scenario: Scenario, rng: Random) -> Scenario:
    """Items that expire, or are written anew before they go, and leaders that change while they sweep."""
    widened = msgspec.structs.replace(scenario, expiry=True)
    return _with_actions(widened, rng, lambda: _on_leader(rng, rng.random() < 0.6))


def _disks(scenario: Scenario, rng: Random) -> Scenario:
    """Disks that lose a write, take none or fill up: their nodes step aside and come back."""
    names = [name for name, role, _, _ in scenario.nodes() if role in ("storage", "autoadmin")]
    widened = msgspec.structs.replace(scenario, troubled_disks=True)
    return _with_actions(widened, rng, lambda: _on_disk(rng, names), DISK_ACTIONS_MAX)


def _on_disk(rng: Random, names: list[str]) -> Action:
    kind, length = rng.randrange(6), _seconds(rng, 0.05, 4)
    options: dict[str, Any] = {"of": rng.randrange(3)}
    targets = [LEADER] if rng.random() < 0.7 else [rng.choice(names)]
    if kind < 3:
        return Action("lost-write", 0, 0.0, targets, options)
    if kind == 3:
        return Action("read-only-disk", 0, length, targets, options)
    if kind == 4:
        return Action("filling-disk", 0, length, targets, options | {"left": rng.choice([0, 10_000, 1 << 20])})
    return Action("disk-error", 0, length, targets, options | {"op": rng.choice(["read", "write"])})


def _upgrade(scenario: Scenario, rng: Random) -> Scenario:
    """An old cluster that is told to activate the newest format, again and again, while nodes lose power."""
    names = [name for name, role, _, _ in scenario.nodes() if role in ("storage", "autoadmin")]
    widened = _with_actions(msgspec.structs.replace(scenario, upgrade=True), rng, lambda: _on_formats(rng, names))
    return releases.mix(widened, rng)


def _on_formats(rng: Random, stateful: list[str]) -> Action:
    if rng.random() < 0.7:
        return Action("activate", 0)
    return Action("power-off", 0, _seconds(rng, 0.05, 3), [rng.choice(stateful)], {"unsynced": "lose"})


def _drain(scenario: Scenario, rng: Random) -> Scenario:
    """Nodes and zones that are to be left, whatever else befalls them, and leaders that hand over meanwhile."""
    widened = msgspec.structs.replace(scenario, drains=True)
    return _with_actions(widened, rng, lambda: _on_drained(rng, scenario), DRAIN_ACTIONS_MAX)


def _on_drained(rng: Random, scenario: Scenario) -> Action:
    kind = rng.randrange(8)
    if kind < 5:
        return Action("hand-over", 0, 0.0, [LEADER], {"of": rng.randrange(12), "pick": rng.randrange(6)})
    holding = [(name, zone) for name, role, zone, _ in scenario.nodes() if role in ("storage", "autoadmin")]
    name, zone = rng.choice(holding)
    targets = [name] if kind < 7 else [each for each, there in holding if there == zone]
    return Action("drain", 0, _seconds(rng, 0.5, 8), targets)


def _slow(scenario: Scenario, rng: Random) -> Scenario:
    """Disks that stay slow for longer than the control plane bears."""
    names = [name for name, role, _, _ in scenario.nodes() if role == "storage"]

    def slow_disk() -> Action:
        return Action("slow-disk", 0, _seconds(rng, 4, 10), [rng.choice(names)], {"sync_s": [0.03, 0.06]})

    return _with_actions(msgspec.structs.replace(scenario, impatient=True), rng, slow_disk, 2)


def _streams(scenario: Scenario, rng: Random) -> Scenario:
    """A stream whose leaders change while it is read."""
    widened = msgspec.structs.replace(scenario, streamed=True)
    return _with_actions(widened, rng, lambda: _on_leader(rng, rng.random() < 0.5))


def _splits(scenario: Scenario, rng: Random) -> Scenario:
    """Partitions that are split, whatever else goes on."""
    widened = msgspec.structs.replace(scenario, splits=True)
    return _with_actions(widened, rng, lambda: splits.draw(rng), splits.ACTIONS_MAX)


def _regions(scenario: Scenario, rng: Random) -> Scenario:
    """A global table. Only a cluster of one region can be recovered from its archive."""
    return _with_actions(msgspec.structs.replace(scenario, regions=True, disaster=""), rng, lambda: regions.draw(rng))


def _backups(scenario: Scenario, rng: Random) -> Scenario:
    """Backups, and restores to any moment so far."""
    admins = [name for name, role, _, _ in scenario.nodes() if role == "autoadmin"]
    more = [action for _ in range(rng.randint(1, 3)) for action in backups.draw(rng, scenario.safety_s, admins)]
    method = sorted([*scenario.method, *more], key=lambda action: action.at)
    return msgspec.structs.replace(scenario, backups=True, method=method)


def _balancing(scenario: Scenario, rng: Random) -> Scenario:
    """Nodes that are added, and replicas that move for their load."""
    widened = msgspec.structs.replace(scenario, balancing=True)
    return _with_actions(widened, rng, lambda: balancing.draw(rng), balancing.ACTIONS_MAX)


def _encryption(scenario: Scenario, rng: Random) -> Scenario:
    """An encrypted table whose key, or key service, is away for a while; or one that gets its key under load."""
    storage = min(scenario.storage, NODES_MAX - scenario.admins - 2)  # room for MemDS and the key service
    widened = msgspec.structs.replace(scenario, encrypted=True, storage=storage)
    widened = _with_actions(widened, rng, lambda: encryption.draw(rng))
    late = rng.random() < encryption.LATE and not scenario.backups  # a restore that a key overtakes rightly fails
    return _with_actions(widened, rng, lambda: Action("give-key", 0), 2) if late else widened


def _extra_fault(scenario: Scenario, rng: Random, fault: str) -> Scenario:
    """Adds a fault of game days, with its example options, on nodes that hold replicas."""
    names = [name for name, role, _, _ in scenario.nodes() if role in ("storage", "autoadmin")]

    def draw() -> Action:
        options = {"name": fault, "options": dict(faults()[fault].example)}
        return Action(ANY_FAULT, 0, _seconds(rng, 0.1, 6), sorted(rng.sample(names, rng.randint(1, 3))), options)

    return _with_actions(scenario, rng, draw)


def _with_actions(scenario: Scenario, rng: Random, draw: Callable[[], Action], most: int = ACTIONS_MAX) -> Scenario:
    """The schedule with some more actions, in the order of time."""
    more = [
        msgspec.structs.replace(draw(), at=round(rng.uniform(0.3, scenario.safety_s), 3))
        for _ in range(rng.randint(1, most))
    ]
    return msgspec.structs.replace(scenario, method=sorted([*scenario.method, *more], key=lambda action: action.at))


def _seconds(rng: Random, shortest: float, longest: float) -> float:
    """Short times as often as long ones."""
    return round(float(shortest * (longest / shortest) ** rng.random()), 4)


FEATURES: Final[dict[str, Callable[[Scenario, Random], Scenario]]] = {
    "transactions": _transactions,
    "indexes": _indexes,
    "archive": _archive,
    "pairs": _pairs,
    "tables": _tables,
    "expiry": _expiry,
    "disks": _disks,
    "upgrade": _upgrade,
    "drain": _drain,
    "slow": _slow,
    "streams": _streams,
    "splits": _splits,
    "backups": _backups,
    "balancing": _balancing,
    "encryption": _encryption,
    "regions": _regions,
}
"""By name, what each makes of a scenario."""
