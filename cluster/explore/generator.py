"""Generates the scenario for a seed.

Swarm testing (Groce et al., ISSTA 2012): each seed first draws *which* faults and features it may use and how hard, and
only then a schedule. A run in which everything happens all the time hardly ever gets into the deep states that a run
with only crashes, or only moves and slow disks, gets into at once.

The steps of a protocol are milliseconds apart, so a fault at a random time rarely falls between two of them. Many
actions therefore wait for a probe, and strike in the middle of what an earlier action has set off.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from random import Random
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from cluster.explore import features, tables
from cluster.explore.scenario import BOOTSTRAP_S, HIT, LEADER, NODES_MAX, OPS, Action, Scenario, Trigger
from cluster.explore.subjects import encryption, knobs, releases

DRIFT_PERCENT_MAX: Final = 0.45
"""How far a clock may run from true time: less than half of the drift that leases allow for."""


class Draw(NamedTuple):
    """The inputs of a fault generator."""

    rng: Random
    storage: list[str]
    admins: list[str]
    zones: dict[str, list[str]]
    services: list[str]
    """The nodes that hold no replicas, except for clients."""
    victim: str
    """A storage node that is hit again and again, in ``focus`` of the cases. Faults add up only on the same node."""
    focus: float
    correlated: float
    """How often a fault that is usually one node's hits all storage nodes at once."""

    @classmethod
    def of(cls, scenario: Scenario, rng: Random) -> Draw:
        swarm = Random(f"{scenario.seed}/explore/targets")
        victim = swarm.choice(scenario.nodes()[: scenario.storage])[0]
        draw = cls(rng, [], [], {}, [], victim, swarm.choice([0.0, 0.7]), swarm.choice([0.0, 0.1, 0.5]))
        for name, role, zone, _ in scenario.nodes() + scenario.client_nodes():
            if role in ("storage", "autoadmin"):
                (draw.storage if role == "storage" else draw.admins).append(name)
                draw.zones.setdefault(zone, []).append(name)
            elif role != "client":
                draw.services.append(name)
        return draw

    @property
    def stateful(self) -> list[str]:
        return self.storage + self.admins

    def some(self) -> list[str]:
        """Choose random fault targets: a node, a zone, a few nodes, all stateful nodes, or a leader."""
        rng = self.rng
        kind = rng.randrange(10)
        if kind < 3:
            return self._node(self.storage)
        if kind < 6:
            return [LEADER]
        if kind == 6:
            return list(self.zones[rng.choice(sorted(self.zones))])
        if kind == 7:
            return list(self.stateful)
        return sorted(rng.sample(self.stateful, min(len(self.stateful), rng.randint(1, 3))))

    def one(self) -> list[str]:
        if self.rng.random() < self.correlated:
            return list(self.storage)
        return [LEADER] if self.rng.random() < 0.3 else self._node(self.stateful)

    def _node(self, among: list[str]) -> list[str]:
        return [self.victim if self.rng.random() < self.focus else self.rng.choice(among)]

    def lost(self) -> list[str]:
        """Choose a node whose replicas can all be rebuilt from peers."""
        return self._node(self.stateful if len(self.admins) > 1 else self.storage)

    def step(self, steps_max: int) -> Trigger:
        """A trigger for one of the next steps of whatever protocol runs."""
        return Trigger(hit=self.rng.randint(1, steps_max), within=self.seconds(*WITHIN_S), otherwise="inject")

    def seconds(self, shortest: float, longest: float) -> float:
        """A log-uniform random duration."""
        return round(float(shortest * (longest / shortest) ** self.rng.random()), 4)


def _power_off(draw: Draw) -> Action:
    lose = "lose" if draw.rng.random() < 0.8 else "keep"
    return Action("power-off", 0, draw.seconds(0.05, 5), draw.some(), {"unsynced": lose})


def _wipe(draw: Draw) -> Action:
    return Action("power-off", 0, draw.seconds(0.05, 2), draw.lost(), {"wipe": True})


def _partition(draw: Draw) -> Action:
    rng = draw.rng
    targets = draw.one() if rng.random() < 0.6 else draw.some()
    options: dict[str, Any] = {"direction": rng.choice(["both", "both", "outbound", "inbound"])}
    if rng.random() < 0.5:
        options["from"] = "role=storage"  # clients still reach both sides
    elif rng.random() < 0.3:
        others = rng.sample(draw.stateful, rng.randint(1, len(draw.stateful) - 1))
        options["from"] = [f"node={name}" for name in sorted(others)]
        if set(others) <= set(targets):
            del options["from"]
    if options.get("from") == "role=storage" and set(draw.storage) <= set(targets):
        del options["from"]  # or it would cut nothing
    return Action("partition", 0, draw.seconds(0.3, 6), targets, options)


def _bad_links(draw: Draw) -> Action:
    rng = draw.rng
    options = {
        "both-ways": True, "delay": draw.seconds(0.001, 0.3), "jitter": draw.seconds(0.001, 0.3),
        "loss": rng.choice([0.0, 0.1, 0.4]), "duplicate": rng.choice([0.0, 0.05]), "reorder": rng.choice([0.0, 0.3]),
    }  # fmt: skip
    return Action("latency", 0, draw.seconds(0.5, 6), draw.some(), options)


def _flapping(draw: Draw) -> Action:
    options = {"flap": draw.seconds(0.1, 1.5), "direction": draw.rng.choice(["both", "outbound", "inbound"])}
    return Action("partition", 0, draw.seconds(1, 6), draw.one(), options)


def _pause(draw: Draw) -> Action:
    return Action("pause", 0, draw.seconds(0.05, 5), draw.some())


def _clock_drift(draw: Draw) -> Action:
    options = {"monotonic": True, "percent": DRIFT_PERCENT_MAX, "direction": draw.rng.choice(["back", "ahead"])}
    return Action("clock-drift", 0, draw.seconds(1, 8), draw.one(), options)


def _clock_skew(draw: Draw) -> Action:
    options = {"stays": True, "direction": draw.rng.choice(["back", "ahead"]), "by": round(draw.seconds(0.1, 5000), 3)}
    return Action("clock-skew", 0, 0.0, draw.one(), options)


def _failed_fsync(draw: Draw) -> Action:
    return Action("disk-error", 0, draw.seconds(0.1, 3), draw.one(), {"fails": "syncs"})


def _slow_disk(draw: Draw) -> Action:
    slow = draw.seconds(0.01, 0.4)
    return Action("slow-disk", 0, draw.seconds(0.5, 6), draw.some(), {"lag": slow / 2, "up-to": slow})


def _disk_error(draw: Draw) -> Action:
    return Action("disk-error", 0, draw.seconds(0.1, 3), draw.one(), {"fails": draw.rng.choice(["reads", "writes"])})


def _disk_full(draw: Draw) -> Action:
    return Action("disk-full", 0, draw.seconds(0.1, 3), draw.one())


def _bit_rot(draw: Draw) -> Action:
    rng = draw.rng
    options = {
        "place": rng.choice(["btree", "log", "log"]),
        "mode": rng.choice(["bit-flip", "bit-flip", "chunk-copy", "old-chunk", "truncate"]),
        "count": rng.choice([1, 1, 3]),
        "then": rng.choice(["", "scrub", "restart", "restart"]),
        "seed": rng.randrange(1 << 30),
    }
    return Action("bit-rot", 0, draw.seconds(0.05, 1), draw.lost(), options)


def _move(draw: Draw) -> Action:
    return Action("move", 0, 0.0, [], {"of": draw.rng.randrange(12), "pick": draw.rng.randrange(6)})


def _transfer(draw: Draw) -> Action:
    return Action("transfer", 0, 0.0, [LEADER], group=draw.rng.randrange(12))


def _followers_off(draw: Draw) -> Action:
    """Generate a brief power-off of followers that are cut off from their leader. They must still honour its lease."""
    return Action("power-off", 0, draw.seconds(0.05, 0.8), [LEADER], {"others-cut-for": draw.seconds(1, 6)})


def _burst(draw: Draw) -> Action:
    return Action("burst", 0, draw.seconds(0.2, 0.8), [], {"factor": draw.rng.choice([4, 12])})


DRAWN: Final[dict[str, Callable[[Draw], Action]]] = {
    "power-off": _power_off,
    "power-off:wipe": _wipe,
    "partition": _partition,
    "latency:both-ways": _bad_links,
    "partition:flap": _flapping,
    "pause": _pause,
    "clock-drift:monotonic": _clock_drift,
    "clock-skew:stays": _clock_skew,
    "disk-error:syncs": _failed_fsync,
    "slow-disk:up-to": _slow_disk,
    "disk-error": _disk_error,
    "disk-full": _disk_full,
    "bit-rot": _bit_rot,
    "move": _move,
    "transfer": _transfer,
    "power-off:others-cut-for": _followers_off,
    "burst": _burst,
}
"""The kinds of fault that any seed can draw; some features have kinds of their own."""

NODE_FAULTS: Final = ("power-off", "power-off", "pause", "partition")
"""Kinds for a node of any role."""
STRIKES: Final = (*NODE_FAULTS, *NODE_FAULTS, "power-off:wipe", "bit-rot", "disk-error:syncs", "slow-disk:up-to")
"""Kinds for the moment at which a probe is hit."""

REPLACING: Final = ("power-off:wipe", "bit-rot", "move")
"""After these there may be no quorum to spare."""

ACTIONS_MAX: Final = (3, 8, 16)
"""Each seed chooses one. Few faults leave protocols time to run, many leave no time to recover."""
STRIKES_MAX: Final = 5
STEPS_MAX: Final = 30
"""The most steps of a protocol that a trigger waits for."""
WITHIN_S: Final = (1.0, 4.0)
"""How long a trigger waits for its step. Most protocols are over by then, and its action is injected all the same."""
RETRIES: Final = 50
OVERTIME_S: Final = 10.0
LONG: Final = 0.02
"""The share of seeds in which all times are ``STRETCH`` times as long, at a lower rate."""
STRETCH: Final = 5


def generate(seed: int, plant: str | None = None, wanted: Collection[str] = ()) -> Scenario:
    """Generate the scenario for a seed. A seeded bug does not affect it, so all bugs are tested under the same
    conditions. The ``wanted`` features (:mod:`cluster.explore.features`) are always included."""
    scenario = features.widen(_narrow(seed, plant), wanted)
    draw = Draw.of(scenario, Random(f"{seed}/explore/triggers"))
    rng, method = draw.rng, list(scenario.method)
    for _ in range(rng.choice([0, 0, 1, 2])):
        at, targets = round(rng.uniform(0.3, scenario.safety_s), 3), [rng.choice(draw.services)]
        method.append(replace(DRAWN[rng.choice([*NODE_FAULTS, "latency:both-ways"])](draw), at=at, targets=targets))
    causes, share = method[:], rng.choice([0.0, 0.3, 0.6])
    method = [_after(rng.choice(causes), it, draw, scenario) if rng.random() < share else it for it in method]
    method += [_after(rng.choice(method), strike(draw), draw, scenario) for _ in range(rng.randint(0, STRIKES_MAX))]
    if rng.random() < 0.1:
        early = [replace(DRAWN[rng.choice(NODE_FAULTS)](draw), targets=[HIT]) for _ in range(rng.randint(1, 3))]
        steps = [
            replace(it, for_=min(it.for_, BOOTSTRAP_S), when=Trigger(hit=rng.randint(1, STEPS_MAX))) for it in early
        ]
        scenario = replace(scenario, bootstrap=steps)
    if rng.random() < LONG:
        method = [replace(it, at=round(it.at * STRETCH, 3), for_=round(it.for_ * STRETCH, 4)) for it in method]
        scenario = replace(scenario, safety_s=round(scenario.safety_s * STRETCH, 3), rate=4.0)
    return with_method(scenario, method)


def with_method(scenario: Scenario, method: list[Action]) -> Scenario:
    """Return the scenario with these actions, in order of time. Operations that earlier ones rule out are changed."""
    replacing = any(action.kind in REPLACING for action in method)
    method = sorted(method, key=lambda action: action.at)
    for make_possible in (tables.possible, releases.possible, encryption.possible):
        method = list(make_possible(scenario, method))
    return replace(scenario, method=method, dark="" if replacing else scenario.dark)


def strike(draw: Draw) -> Action:
    """Generate a fault for the moment at which a probe is hit, mostly on the node that hit it."""
    action = DRAWN[draw.rng.choice(STRIKES)](draw)
    return replace(action, targets=[HIT]) if draw.rng.random() < 0.6 else action


def _after(cause: Action, action: Action, draw: Draw, scenario: Scenario) -> Action:
    """Make an action wait for one of the steps that follow the start or the end of another one."""
    end = round(cause.at + cause.for_, 4)
    at = end if end < scenario.safety_s and draw.rng.random() < 0.5 else cause.at
    return replace(action, at=at, when=draw.step(draw.rng.choice([STEPS_MAX // 4, STEPS_MAX])))


def _narrow(seed: int, plant: str | None) -> Scenario:
    """Generate a seed's base scenario (topology, load and fault schedule), without optional features."""
    rng = Random(f"{seed}/explore")
    admins = rng.choice([1, 1, 3])
    storage = rng.randint(3, NODES_MAX - 1 - admins if admins == 3 else 6)
    calm = Scenario(seed=seed, storage=storage, admins=admins)
    draw = Draw.of(calm, rng)
    safety = round(draw.seconds(2.5, 10), 3)
    lease, renewal = rng.choice([(1.5, 0.3), (1.5, 0.3), (0.9, 0.2), (3.0, 0.5)])
    method = schedule(draw, safety)
    wild = rng.random() < 0.5
    keys = rng.choice([2, 4, 4, 8, 8, 16, 48, 100])
    return replace(
        calm,
        plant=plant,
        clients=rng.randint(1, 3),
        partitions=rng.choice([1, 1, 2, 3]),
        rate=round(draw.seconds(4, 30), 1),
        keys=keys,
        preloaded=keys > 16 or rng.random() < 0.5,
        ops=operations(rng),
        lease_s=lease,
        renewal_s=renewal,
        delay_s=draw.seconds(0.0001, 0.03),
        jitter_s=draw.seconds(0.0001, 0.03),
        loss=rng.choice([0.0, 0.005, 0.03]) if wild else 0.0,
        duplicate=rng.choice([0.0, 0.02]) if wild else 0.0,
        reorder=rng.choice([0.0, 0.05]) if wild else 0.0,
        sync_s=[0.0005, draw.seconds(0.001, 0.03)],
        stall=rng.choice([0.0, 0.002, 0.05]),
        small_limits=rng.random() < 0.5,
        knobs=knobs.draw(rng, seed),
        buggify=rng.choice([0.0, 0.1, 0.25]),
        scrub_bytes_per_s=rng.choice([500, 1 << 20]) if rng.random() < 0.2 else 0,
        steady_load=rng.random() < 0.7,
        leak_check=rng.random() < 0.2,
        core_wait_s=rng.choice([0.0, 0.0, 0.0, 0.002]),
        safety_s=safety,
        method=method,
        dark=rng.choice(["b", "c", *draw.storage]) if rng.random() < 0.7 else "",
        retries=RETRIES,
        overtime_s=OVERTIME_S,
    )


def operations(rng: Random) -> dict[str, float]:
    """Generate random weights for the load's operation types. Some are omitted, but never puts or strong reads."""
    kept = {op: share for op, share in OPS.items() if op in ("put", "get") or rng.random() < 0.7}
    return {op: round(share * rng.uniform(0.3, 2), 3) for op, share in kept.items()}


def schedule(draw: Draw, safety_s: float) -> list[Action]:
    """Generate a random fault schedule, sorted by time, from a random subset of the fault types."""
    rng = draw.rng
    kinds = [kind for kind in DRAWN if rng.random() < 0.35 and (kind != "move" or len(draw.storage) > 3)] or [
        rng.choice(list(DRAWN))
    ]
    actions = []
    for _ in range(rng.randint(2, rng.choice(ACTIONS_MAX))):
        action = DRAWN[rng.choice(kinds)](draw)
        at = round(rng.uniform(0.3, safety_s), 3)
        if action.targets == [LEADER] and action.group is None:
            action = action.of_group(rng.randrange(12))
        actions.append(replace(action, at=at))
    return sorted(actions, key=lambda a: a.at)
