"""Until the newest format is activated, the first release can read whatever nodes send and log.

Its pin describes what the nodes of commit cac151b decode: the parameters of each call by role, and the messages
and records of replication groups by tag. They refuse an array that is longer than they know.
"""

from __future__ import annotations

from random import Random
from typing import Any

import msgspec

from cluster.core.formats import OLDEST
from cluster.gameday.explore.cluster import ExploredCluster
from cluster.gameday.explore.features import FEATURES
from cluster.gameday.explore.play import play
from cluster.gameday.explore.scenario import Action, Scenario
from cluster.node.replicas import codec
from cluster.node.rpc import ANSWER
from cluster.sim.releases.pins import pin_of

PIN = pin_of(OLDEST)
LATER_CALLS = {"activate", "archived", "compare", "echo", "map-changed", "pace", "raise-format", "ready-to-lead"}
"""Calls that the first release refuses by name. Whoever makes them goes on without."""

_envelope = msgspec.msgpack.Decoder(tuple[int, int, str, msgspec.Raw])
_decode = msgspec.msgpack.Decoder().decode


class Reader:
    """Reads along while every disk has the oldest format; keeps what the first release could not read."""

    def __init__(self) -> None:
        self.calls: set[str] = set()
        self.records: set[int] = set()
        self.unread: dict[str, Any] = {}

    def attach(self, cluster: ExploredCluster) -> None:
        def watch(at: float, source: str, target: str, payload: bytes) -> None:
            if all(host.format == OLDEST for host in cluster.hosts()):
                self.message(target.partition("-")[0], payload)

        cluster.sim.network.watch = watch

    def message(self, role: str, payload: bytes) -> None:
        kind, _, name, body = _envelope.decode(payload)
        if kind == ANSWER or f"{role} status" not in PIN.calls:
            return
        self.calls.add(name)
        if f"{role} {name}" not in PIN.calls:
            self.unread[name] = _decode(body)
        elif what := PIN.unreadable(role, name, _decode(body)):
            self.unread[what] = _decode(body)

    def log(self, cluster: ExploredCluster) -> None:
        """What the log of each node has to say to restore its replicas."""
        for host in cluster.hosts():
            for replica in host.replicas.values():
                _, statement, _ = _decode(codec.encode_statement(replica.spec, replica.group.hard_state()))
                if not PIN.fits(statement, {"is": "codec.Statement"}):
                    self.unread["statement"] = statement
                for tag, record in statement[1]:
                    self.records.add(tag)
                    if tag >= len(PIN.records) or not PIN.fits(record, PIN.records[tag]):
                        self.unread[f"record {tag}"] = record


def test_the_first_release_reads_what_nodes_send_and_log_before_the_activation() -> None:
    reader = Reader()
    method = [Action("power-off", 1.0, 5.0, ["storage-b1"], {"unsynced": "lose"}),
              Action("power-off", 7.0, 0.5, ["storage-c1"], {"wipe": True})]  # fmt: skip
    plain = Scenario(seed=12, storage=4, clients=2, safety_s=9.0, small_limits=True, method=method)
    for name in ("transactions", "indexes", "archive"):
        plain = FEATURES[name](plain, Random(f"12/explore/{name}"))
    scenario = msgspec.structs.replace(plain, method=method, upgrade=True, format=OLDEST, older=[])

    def begin(cluster: ExploredCluster) -> None:
        reader.attach(cluster)
        cluster.sim.loop.call_at(9.0, reader.log, cluster)

    outcome = play(scenario, on_begin=begin)
    assert outcome.finding is None, outcome.finding
    assert reader.unread.keys() <= LATER_CALLS, reader.unread
    assert reader.records == set(range(len(PIN.records)))
    assert {"g", "hb", "report", "command", "install", "create-replica", "swap", "txn-prepare"} <= reader.calls
