"""Optional scenario features beyond puts and gets on one table, such as transactions, indexes and splits.

A feature extends a generated scenario using its own random stream. Seeds without it are therefore unaffected, and a
forced feature (a seeded bug may need one) is the same as if the seed had chosen it. Each feature adds its own load and
faults.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from random import Random
from typing import Any, Final

import msgspec

from chaos.faults.node.disk_full import MIB
from chaos.faults.registry import faults
from cluster.explore.scenario import ARCHIVE, LEADER, Action, Scenario
from cluster.explore.side_loads import backups, regions
from cluster.explore.subjects import balancing, encryption, endurance, interference, releases, splits

COUNTS: Final = {0: 15, 1: 25, 2: 25, 3: 20, 5: 12, 9: 3}
"""The percentage of seeds that choose each number of features."""
WEIGHTS: Final = {"splits": 4, "archive": 3, "upgrade": 3, "transactions": 2, "indexes": 2, "backups": 2, "disks": 2}
"""Features that change what the others do are chosen more often."""
SHARES: Final = {"endurance": 0.1}
"""Features that are drawn by themselves, in this share of seeds. Adding one leaves the other seeds as they are."""

ACTIONS_MAX: Final = 4
"""Actions that one feature adds to the schedule."""

DRAIN_ACTIONS_MAX: Final = 8
"""The same for drains: a hand-over takes milliseconds."""

TABLE_ACTIONS_MAX: Final = 10
"""The same for tables: one is made before it can be deleted, and made again."""


DISK_ACTIONS_MAX: Final = 8
"""The same for disks, whose nodes come back by themselves."""


def widen(scenario: Scenario, wanted: Collection[str] = ()) -> Scenario:
    """Add optional features to a scenario: those chosen at random by its seed, and all in ``wanted``."""
    rng = Random(f"{scenario.seed}/explore/features")
    (count,) = rng.choices(list(COUNTS), list(COUNTS.values()))
    sampled = [name for name in FEATURES if name not in SHARES]
    chosen = {*wanted, *rng.sample(sampled, count, counts=[WEIGHTS.get(name, 1) for name in sampled])}
    chosen |= {name for name, share in SHARES.items() if Random(f"{scenario.seed}/has/{name}").random() < share}
    chosen |= {RESTS_ON[name] for name in chosen & RESTS_ON.keys()}
    for name, feature in FEATURES.items():
        if name in chosen:
            scenario = feature(scenario, Random(f"{scenario.seed}/explore/{name}"))
    for name in sorted(chosen - FEATURES.keys()):
        scenario = _extra_fault(scenario, Random(f"{scenario.seed}/explore/{name}"), name)
    return scenario


RESTS_ON: Final = {"pairs": "transactions", "streams": "archive", "backups": "archive"}
"""The feature that each one depends on."""

CHECKS: Final = {
    "transactions": "transactions",
    "indexes": "indexes",
    "archive": "archive_agrees",
    "backups": "restores",
}
"""The check for each feature. Pairs are covered by the checks of the plain load."""


FIELDS: Final = {
    "indexes": "indexed", "disks": "troubled_disks", "drain": "drains", "slow": "impatient", "streams": "streamed",
    "encryption": "encrypted", "interference": "unrelated", "endurance": "ballast",
}  # fmt: skip
"""The scenario's field for each feature whose name differs from it."""


def of(scenario: Scenario) -> list[str]:
    return [name for name in FEATURES if getattr(scenario, FIELDS.get(name, name))]


def more_actions(scenario: Scenario, rng: Random) -> list[Action]:
    """Generate further actions of the features that a scenario has."""
    bare = msgspec.structs.replace(scenario, method=[])
    return [action for name in of(scenario) for action in FEATURES[name](bare, rng).method]


def _transactions(scenario: Scenario, rng: Random) -> Scenario:
    """Add multi-partition transactions to a scenario, and faults that crash, pause or isolate their coordinators."""
    load = {"twrite": round(rng.uniform(0.2, 0.8), 3), "tread": round(rng.uniform(0.1, 0.6), 3)}
    widened = msgspec.structs.replace(
        scenario,
        transactions=rng.choice(["bank", "list-append", "list-append"]),
        partitions=max(2, scenario.partitions),
        ops=scenario.ops | load,
    )
    routers = [name for name, _, _, _ in widened.client_nodes()]
    widened = _with_actions(widened, rng, lambda: _on_router(rng, routers))
    return msgspec.structs.replace(widened, tokens=rng.random() < 0.5)


def _on_router(rng: Random, routers: list[str]) -> Action:
    targets = list(routers) if rng.random() < 0.15 else [rng.choice(routers)]
    kind = rng.randrange(8)
    if kind < 4:
        return Action("power-off", 0, _seconds(rng, 0.5, 6), targets, {"after-messages": rng.randint(1, 20)})
    if kind < 6:
        return Action("power-off", 0, _seconds(rng, 0.05, 5), targets, {"unsynced": "lose"})
    if kind == 6:
        return Action("pause", 0, _seconds(rng, 0.5, 8), targets)
    others: dict[str, Any] = {"from": "role=storage"} if rng.random() < 0.7 else {}
    direction = rng.choice(["both", "outbound", "inbound"])
    return Action("partition", 0, _seconds(rng, 0.3, 6), targets, {"direction": direction} | others)


def _indexes(scenario: Scenario, rng: Random) -> Scenario:
    """Add local and global secondary indexes to a scenario, and actions that create or drop some under load."""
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
    """Generate a leadership transfer or a power-off of a leader."""
    if gently:
        return Action("transfer", 0, 0.0, [LEADER], group=rng.randrange(12))
    return Action("power-off", 0, _seconds(rng, 0.05, 3), [LEADER], {"unsynced": "lose"}, group=rng.randrange(12))


def _archive(scenario: Scenario, rng: Random) -> Scenario:
    """Add an archive to a scenario, faults that isolate, slow or stop it, and possibly a final loss of all disks."""
    names = [name for name, role, _, _ in scenario.nodes() if role == "storage"]
    widened = _with_actions(scenario, rng, lambda: _on_archive(rng, names))
    widened = msgspec.structs.replace(widened, archive=True, disaster=rng.choice(["", "", "disks", "disks", "hole"]))
    return _worse_disaster(widened) if widened.disaster else widened


def _worse_disaster(scenario: Scenario) -> Scenario:
    """Let other disasters precede a scenario's last, and damage the archive unless it loses a segment anyway."""
    rng = Random(f"{scenario.seed}/explore/disasters")  # of its own, so that the seed's other choices do not shift
    scenario = msgspec.structs.replace(scenario, earlier_disasters=rng.choice([0, 1, 1, 2]))
    if scenario.disaster == "hole":
        return scenario
    return msgspec.structs.replace(scenario, archive_damage=rng.choice(["", "flip", "truncate", "remove", "remove"]))


def _on_archive(rng: Random, storage: list[str]) -> Action:
    kind, length = rng.randrange(4), _seconds(rng, 0.5, 8)
    if kind == 0:
        return Action("power-off", 0, length, [ARCHIVE], {"unsynced": "lose"})
    if kind == 1:
        slow = {"both-ways": True, "delay": _seconds(rng, 0.05, 1.5), "jitter": _seconds(rng, 0.01, 1)}
        return Action("latency", 0, length, [ARCHIVE], slow)
    # Objects are sent on ordered streams; neither side is notified of a cut.
    options: dict[str, Any] = {"direction": rng.choice(["both", "outbound", "inbound"])}
    if kind == 2:
        others = rng.sample(storage, rng.randint(1, len(storage) - 1))
        options["from"] = [f"node={name}" for name in sorted(others)]
    return Action("partition", 0, length, [ARCHIVE], options)


def _pairs(scenario: Scenario, rng: Random) -> Scenario:
    """Make a share of a scenario's requests transactions of two conditional puts on the plain load's items."""
    return msgspec.structs.replace(scenario, pairs=round(rng.uniform(0.1, 0.6), 3), keys=max(2, scenario.keys))


def _tables(scenario: Scenario, rng: Random) -> Scenario:
    """Add actions to a scenario that create and delete tables while the control plane loses its leader or power."""
    admins = [name for name, role, _, _ in scenario.nodes() if role == "autoadmin"]
    widened = msgspec.structs.replace(scenario, tables=True)
    return _with_actions(widened, rng, lambda: _on_tables(rng, admins), TABLE_ACTIONS_MAX)


def _on_tables(rng: Random, admins: list[str]) -> Action:
    kind = rng.randrange(10)
    if kind < 6:
        return Action("make-table" if kind < 3 else "delete-table", 0, 0.0, [], {"pick": rng.randrange(6)})
    if kind < 9:
        return Action("power-off", 0, _seconds(rng, 0.05, 3), [rng.choice(admins)], {"unsynced": "lose"})
    return Action(
        "partition", 0, _seconds(rng, 0.3, 6), [rng.choice(admins)], {"direction": "both", "from": "role=storage"}
    )


def _expiry(scenario: Scenario, rng: Random) -> Scenario:
    """Add items with a TTL to a scenario, and leader changes that interrupt the deletion of expired items."""
    widened = msgspec.structs.replace(scenario, expiry=True)
    return _with_actions(widened, rng, lambda: _on_leader(rng, rng.random() < 0.6))


def _disks(scenario: Scenario, rng: Random) -> Scenario:
    """Add disk faults to a scenario (lost writes, write errors, full disks) that make nodes step down and recover."""
    names = [name for name, role, _, _ in scenario.nodes() if role in ("storage", "autoadmin")]
    widened = msgspec.structs.replace(scenario, troubled_disks=True)
    return _with_actions(widened, rng, lambda: _on_disk(rng, names), DISK_ACTIONS_MAX)


def _on_disk(rng: Random, names: list[str]) -> Action:
    kind, length = rng.randrange(6), _seconds(rng, 0.05, 4)
    group = rng.randrange(3)
    targets = [LEADER] if rng.random() < 0.7 else [rng.choice(names)]
    if kind < 3:
        action = Action("disk-error", 0, 0.0, targets, {"fails": "syncs", "once": True})
    elif kind == 3:
        action = Action("disk-read-only", 0, length, targets)
    elif kind == 4:
        action = Action("disk-full", 0, length, targets, {"left-mib": rng.choice([0, 10_000, MIB]) / MIB})
    else:
        action = Action("disk-error", 0, length, targets, {"fails": rng.choice(["reads", "writes"])})
    return action.of_group(group)


def _upgrade(scenario: Scenario, rng: Random) -> Scenario:
    """Start on the format of the release before, and repeatedly request the newest one while nodes lose power."""
    names = [name for name, role, _, _ in scenario.nodes() if role in ("storage", "autoadmin")]
    widened = _with_actions(msgspec.structs.replace(scenario, upgrade=True), rng, lambda: _on_formats(rng, names))
    return releases.mix(widened, rng)


def _on_formats(rng: Random, stateful: list[str]) -> Action:
    if rng.random() < 0.7:
        return Action("activate", 0)
    return Action("power-off", 0, _seconds(rng, 0.05, 3), [rng.choice(stateful)], {"unsynced": "lose"})


def _drain(scenario: Scenario, rng: Random) -> Scenario:
    """Add node and zone drains to a scenario, with concurrent leadership transfers."""
    widened = msgspec.structs.replace(scenario, drains=True)
    return _with_actions(widened, rng, lambda: _on_drained(rng, scenario), DRAIN_ACTIONS_MAX)


def _on_drained(rng: Random, scenario: Scenario) -> Action:
    kind = rng.randrange(8)
    if kind < 5:
        return Action("hand-over", 0, 0.0, [LEADER], group=rng.randrange(12), with_={"pick": rng.randrange(6)})
    holding = [(name, zone) for name, role, zone, _ in scenario.nodes() if role in ("storage", "autoadmin")]
    name, zone = rng.choice(holding)
    targets = [name] if kind < 7 else [each for each, there in holding if there == zone]
    return Action("drain", 0, _seconds(rng, 0.5, 8), targets)


def _slow(scenario: Scenario, rng: Random) -> Scenario:
    """Add faults to a scenario that keep a disk slow for longer than the control plane tolerates."""
    names = [name for name, role, _, _ in scenario.nodes() if role == "storage"]

    def slow_disk() -> Action:
        return Action("slow-disk", 0, _seconds(rng, 4, 10), [rng.choice(names)], {"lag": 0.03, "up-to": 0.06})

    return _with_actions(msgspec.structs.replace(scenario, impatient=True), rng, slow_disk, 2)


def _streams(scenario: Scenario, rng: Random) -> Scenario:
    """Add a change stream to a scenario, and leader changes while it is read."""
    widened = msgspec.structs.replace(scenario, streamed=True)
    return _with_actions(widened, rng, lambda: _on_leader(rng, rng.random() < 0.5))


def _splits(scenario: Scenario, rng: Random) -> Scenario:
    """Add partition splits at random times to a scenario."""
    widened = msgspec.structs.replace(scenario, splits=True)
    return _with_actions(widened, rng, lambda: splits.draw(rng), splits.ACTIONS_MAX)


def _regions(scenario: Scenario, rng: Random) -> Scenario:
    """Add a second region and a global table to a scenario."""
    return _with_actions(msgspec.structs.replace(scenario, regions=True), rng, lambda: regions.draw(rng))


def _backups(scenario: Scenario, rng: Random) -> Scenario:
    """Add backups and point-in-time restores to a scenario."""
    admins = [name for name, role, _, _ in scenario.nodes() if role == "autoadmin"]
    more = [action for _ in range(rng.randint(1, 3)) for action in backups.draw(rng, scenario.safety_s, admins)]
    method = sorted([*scenario.method, *more], key=lambda action: action.at)
    knobs = dict(scenario.knobs)
    if scenario.indexed:
        # Restored indexes make dozens of groups. Comparing each every few seconds ends more segments than the archive
        # can take over slow links.
        knobs.pop("verify_factor", None)
    return msgspec.structs.replace(scenario, backups=True, method=method, knobs=knobs)


def _balancing(scenario: Scenario, rng: Random) -> Scenario:
    """Add new storage nodes and load-based replica moves to a scenario."""
    widened = msgspec.structs.replace(scenario, balancing=True)
    return _with_actions(widened, rng, lambda: balancing.draw(rng), balancing.ACTIONS_MAX)


def _encryption(scenario: Scenario, rng: Random) -> Scenario:
    """Encrypt a scenario's table, from creation or under load, and add outages of its key or the key service."""
    widened = msgspec.structs.replace(scenario, encrypted=True)
    widened = _with_actions(widened, rng, lambda: encryption.draw(rng))
    late = rng.random() < encryption.LATE and not scenario.backups  # a restore is expected to fail if a key is added
    return _with_actions(widened, rng, lambda: Action("give-key", 0), 2) if late else widened


def _api(scenario: Scenario, rng: Random) -> Scenario:
    """Add a client of the whole data API to a scenario, and faults on its routers."""
    widened = msgspec.structs.replace(scenario, api=True)
    routers = [name for name, _, _, _ in widened.client_nodes()]
    return _with_actions(widened, rng, lambda: _on_router(rng, routers))


def _interference(scenario: Scenario, rng: Random) -> Scenario:
    """End a scenario with a test of interference, in place of a disaster, which needs an idle cluster."""
    return msgspec.structs.replace(scenario, unrelated=interference.draw(scenario, rng), disaster="")


def _extra_fault(scenario: Scenario, rng: Random, fault: str) -> Scenario:
    """Add a game-day fault to a scenario, with its example options, targeting nodes that hold replicas."""
    names = [name for name, role, _, _ in scenario.nodes() if role in ("storage", "autoadmin")]

    def draw() -> Action:
        options = dict(faults()[fault].example)
        return Action(fault, 0, _seconds(rng, 0.1, 6), sorted(rng.sample(names, rng.randint(1, 3))), options)

    return _with_actions(scenario, rng, draw)


def _with_actions(scenario: Scenario, rng: Random, draw: Callable[[], Action], most: int = ACTIONS_MAX) -> Scenario:
    """Return the scenario with 1 to ``most`` actions from ``draw`` added to its schedule at random times."""
    more = [
        msgspec.structs.replace(draw(), at=round(rng.uniform(0.3, scenario.safety_s), 3))
        for _ in range(rng.randint(1, most))
    ]
    return msgspec.structs.replace(scenario, method=sorted([*scenario.method, *more], key=lambda action: action.at))


def _seconds(rng: Random, shortest: float, longest: float) -> float:
    """A log-uniform random duration."""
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
    "api": _api,
    "interference": _interference,
    "endurance": endurance.add,
}
"""Scenario transforms, by feature name."""
