"""Small disks, large items, and outages that outlast the control plane's patience.

The other checks judge a cluster once its faults have ended. These judge it while they last: no node stops for the
database's own data, memory stays bounded, what can be repaired is, and reads and deletes go on. They come last, so the
items that they write are nobody else's concern.
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import Final, Literal

import msgspec

from cluster.core.paxos.log import weight
from cluster.explore.cluster import ExploredCluster
from cluster.explore.database import TABLE
from cluster.explore.faults import ExploredFaults
from cluster.explore.scenario import ARCHIVE, Action, Ballast, Scenario
from cluster.node.config import Limits
from cluster.node.replicas.transfer import NO_ROOM
from loadgen.dynamodb.plan import PlannedOperation, key_name
from loadgen.dynamodb.translate import API, body_of

PROPERTY: Final = "endurance"
DISK_BYTES: Final = 32 << 20
"""The least that a topology allows."""
BYTES_PER_S: Final = 2e6
LASTING_S: Final = 10_000.0
"""Of a fault that ends only with the judgement."""
STAND_IN_S: Final = 8.0
"""By then log replicas vote, and a group can lose a second member."""
NOTICE_S: Final = 5.0
LIMIT_S: Final = 60.0
LOOK_S: Final = 0.5
FAILURES_MAX: Final = 20
"""So many puts in a row were refused or unanswered: further ones would show nothing new."""
ITEMS_IN_AN_ENTRY: Final = 4
"""An index gets several at once. A log replica keeps two steps in memory, and each may end with such an entry."""
FIRST_KEY: Final = 100_000
"""Beyond those of the load."""


def add(scenario: Scenario, rng: Random) -> Scenario:
    """End a scenario with an outage under a load of large items, in place of a disaster."""
    item_bytes = rng.choice([100_000, 300_000])
    items = rng.choice([4, 30, 50]) * 1_000_000 // item_bytes
    ballast = Ballast(item_bytes, items, keys=rng.choice([4, items]))
    knobs = dict(scenario.knobs)
    knobs.pop("copy_bytes_per_s", None)  # megabytes would take minutes
    outage = _outage(scenario, rng)
    return msgspec.structs.replace(
        scenario, disk_bytes=DISK_BYTES, ballast=ballast, outage=outage, knobs=knobs, disaster=""
    )


def _outage(scenario: Scenario, rng: Random) -> list[Action]:
    zones = {name: zone for name, role, zone, _ in scenario.nodes() if role == "storage"}
    first = rng.choice(list(zones))
    zone = [name for name in zones if zones[name] == zones[first]]
    second = rng.choice([name for name in zones if name not in zone])
    replaced_s = scenario.knobs.get("replace_after_s", Limits().replace_after_s) + STAND_IN_S
    zone_off = Action("power-off", 0.0, LASTING_S, zone)
    schedules = [
        [],
        [Action("power-off", 0.0, LASTING_S, [first])],
        [zone_off, Action("power-off", STAND_IN_S, LASTING_S, [second])],
        [zone_off, Action("power-off", replaced_s, 0.1, [second], {"wipe": True})],
    ]
    archive_off = [Action("power-off", 0.0, LASTING_S, [ARCHIVE])] if scenario.archive and rng.random() < 0.6 else []
    return archive_off + rng.choice(schedules)


class _Writer:
    """Sends one request at a time, and knows what each item may hold."""

    def __init__(self, cluster: ExploredCluster, ballast: Ballast) -> None:
        self._cluster = cluster
        self._ballast = ballast
        self._sent = 0
        self.answer = b""
        self.possible: dict[str, list[str]] = {}
        """By key with an acknowledged put: that value, and the later ones with an unknown outcome."""

    def _send(self, op: Literal["put", "get", "delete"], key: str, value: str | None = None) -> int:
        cluster, planned = self._cluster, PlannedOperation(op, TABLE, key, value, None)
        body = msgspec.json.decode(body_of(planned, self._ballast.item_bytes, indexed=cluster.scenario.indexed))
        client = next(client for client in cluster.clients if not client.world.life.over)
        task = client.world.spawn(client.carry_out(API[op], body), "ballast")
        cluster.sim.run_until(task.done, LIMIT_S)
        status, self.answer = task.result()
        return int(status)

    def put(self) -> bool:
        key, value = key_name(FIRST_KEY + self._sent % self._ballast.keys), f"ballast.{self._sent}.end"
        self._sent += 1
        status = self._send("put", key, value)
        if status == 200:
            self.possible[key] = [value]
        elif status == 500 and key in self.possible:
            self.possible[key].append(value)
        return status == 200

    @property
    def was_told_why(self) -> bool:
        return b"are refused" in self.answer

    def wrong_read(self) -> str:
        for key, values in self.possible.items():
            if not _eventually(self._cluster, lambda: self._send("get", key) == 200):  # noqa: B023
                return f"{key} cannot be read: {self.answer.decode()}"
            if not any(value.encode() in self.answer for value in values):
                return f"{key} does not hold its acknowledged value {values[0]}"
        return ""

    def delete(self, key: str) -> bool:
        self.possible.pop(key, None)
        return _eventually(self._cluster, lambda: self._send("delete", key) == 200)


def _eventually(cluster: ExploredCluster, attempt: Callable[[], bool]) -> bool:
    deadline = cluster.sim.now + LIMIT_S
    while not attempt():
        if cluster.sim.now > deadline:
            return False
        cluster.sim.run_for(LOOK_S)
    return True


def unendured(faults: ExploredFaults, ballast: Ballast) -> str:
    """Play the scenario's outage on a recovered cluster. Describe what went wrong; empty if nothing did."""
    cluster, sim, outage = faults.cluster, faults.sim, faults.cluster.scenario.outage
    writer, first_event, done = _Writer(cluster, ballast), len(sim.events), faults.done[:]
    faults.play(outage, max((action.at for action in outage), default=0.0) + NOTICE_S)
    faults.done = done
    problem = _fill(cluster, writer, ballast) or _stopped(cluster, first_event)
    problem = problem or _unrepaired(cluster, first_event) or _no_progress(cluster, writer)
    if problem:
        return f"during the outage, {problem}"
    faults.heal()
    problem = _not_back(cluster, writer) or _stopped(cluster, first_event)
    return problem and f"after the outage, {problem}"


def _fill(cluster: ExploredCluster, writer: _Writer, ballast: Ballast) -> str:
    """Write the ballast. Describe a log replica that keeps too much of it in memory."""
    failures = 0
    for _ in range(ballast.items):
        failures = 0 if writer.put() else failures + 1
        if failures == FAILURES_MAX:
            break
        cluster.sim.run_for(ballast.item_bytes / BYTES_PER_S)
        for host in cluster.hosts():
            limit = 2 * (host.config.limits.stand_in_step_bytes + ITEMS_IN_AN_ENTRY * ballast.item_bytes)
            for replica in host.log_replicas:
                group = replica.group
                if (size := weight(group.decided(group.first_slot, group.commit))) > limit:
                    return f"a log replica on {host.name} has {size:,} bytes of decided log in memory"
    return ""


def _stopped(cluster: ExploredCluster, first_event: int) -> str:
    for event in cluster.sim.events[first_event:]:
        if event["event"] == "disk-trouble":
            return f"{event['node']} stopped: {event['what']}"
    return ""


def _unrepaired(cluster: ExploredCluster, first_event: int) -> str:
    """Describe a group that has a leader, but gets no copy in a zone that has a node with room for one."""
    sim, zones = cluster.sim, {config.name: config.az for config in cluster.configs}
    patience_s = cluster.configs[0].limits.replace_after_s

    def lacking() -> str:
        hosts = [host for host in cluster.hosts() if host.config.role == "storage"]
        excused = set()
        for event in sim.events[first_event:]:
            is_awaited = event["event"] == "crash" and event["node"] not in sim.running()
            if (is_awaited and sim.now - event["t"] < patience_s) or NO_ROOM in str(event.get("why")):
                excused.add(zones.get(event["node"]))
        wanted = {host.config.az for host in hosts if not host.space.is_full(host.name)} - excused
        replicas = cluster.by_group()
        for group in filter(cluster.leader_of, cluster.promised()):
            copies = {it.host.config.az for it in replicas[group] if it.applied and it.readable}
            if missing := sorted(wanted - copies):
                return f"{group} has had no copy in zone {missing[0]} for {LIMIT_S:g} s"
        return ""

    return "" if _eventually(cluster, lambda: not lacking()) else lacking()


def _no_progress(cluster: ExploredCluster, writer: _Writer) -> str:
    """With a quorum, reads and deletes succeed, and a put that does not is told why."""

    def can_commit(group: str) -> bool:
        leaders = [it for it in cluster.by_group().get(group, ()) if it.host.name == cluster.leader_of(group)]
        voters = leaders[0].group.config.voting() if leaders else ()
        return len({voter.zone for voter in voters if voter.node in cluster.sim.running()}) > 1

    def is_served() -> bool:
        return all(map(can_commit, cluster.promised()))

    zones = {config.name: config.az for config in cluster.configs if config.role == "storage"}
    struck = {zones[name] for action in cluster.scenario.outage for name in action.targets if name in zones}
    if len(struck) > 1 and not is_served():
        return ""  # it has a quorum only if log replicas stood in, and in a second zone
    if not _eventually(cluster, lambda: writer.put() or writer.was_told_why):
        return f"puts fail without a reason: {writer.answer.decode()}" if is_served() or len(struck) <= 1 else ""
    if problem := writer.wrong_read():
        return problem
    key = next(iter(writer.possible), key_name(FIRST_KEY))
    return "" if writer.delete(key) else f"{key} cannot be deleted: {writer.answer.decode()}"


def _not_back(cluster: ExploredCluster, writer: _Writer) -> str:
    if problem := writer.wrong_read():
        return problem
    for key in list(writer.possible):
        if not writer.delete(key):
            return f"{key} cannot be deleted: {writer.answer.decode()}"
    if not _eventually(cluster, writer.put):
        return f"puts fail although the items are deleted: {writer.answer.decode()}"
    # A copy that did not fit is tried again after a minute.
    is_whole = _eventually(cluster, cluster.whole) or _eventually(cluster, cluster.whole)
    return "" if is_whole else "not every group has got all its voters back"
