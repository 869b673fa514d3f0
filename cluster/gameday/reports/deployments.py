"""Reconstructs each deployment of a run from its events and the clients' histories."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from blackstart._shared.phrases import counted
from reports.judges.metrics import is_good, is_slow
from reports.rundir import Event, Operation
from reports.rundir.events import is_a
from reports.rundir.history import WRITES
from reports.rundir.vocabulary.database import DeploymentEvent


@dataclass(frozen=True, slots=True)
class Story:
    """The record of one deployment: its events (``told``) and the load operations begun during it (``served``)."""

    name: str
    told: Sequence[DeploymentEvent]
    served: Sequence[Operation]
    start_ns: int

    @property
    def last(self) -> DeploymentEvent:
        return self.told[-1]

    @property
    def began_s(self) -> float:
        return float(self.told[0]["t"])

    @property
    def ended_s(self) -> float:
        return float(self.last["t"])

    @property
    def restarts(self) -> list[DeploymentEvent]:
        return [event for event in self.told if event["restarting"] and event["state"] != "stuck"]

    @property
    def turned_s(self) -> float | None:
        """When the rollback was decided."""
        return next((event["t"] for event in self.told if "cause" in event), None)

    @property
    def failed(self) -> list[Operation]:
        return [operation for operation in self.served if not is_good(operation)]

    @property
    def felt(self) -> list[Operation]:
        return [operation for operation in self.served if not is_good(operation) or is_slow(operation)]

    @property
    def harm_s(self) -> float | None:
        """Seconds from the first failed or slow request to the end of the rollback; None without either."""
        first = min((operation.invoked_ns for operation in self.felt), default=None)
        if first is None or self.last["state"] != "rolled-back":
            return None
        return self.ended_s - (first - self.start_ns) / 1e9

    @property
    def slowest_write_ms(self) -> float:
        """Latency of the slowest good write: a bound on any write pause."""
        good = [it for it in self.served if it.op in WRITES and is_good(it)]
        return max(((it.answered_ns - it.invoked_ns) / 1e6 for it in good), default=0.0)

    @property
    def who_felt_it(self) -> list[str]:
        sent, felt, failed = (Counter(it.az for it in some) for some in (self.served, self.felt, self.failed))
        return [
            f"Clients in zone {az}: {failed[az]} failed and {felt[az] - failed[az]} slow of "
            + counted(sent[az], "request")
            for az in sorted(felt)
        ]

    @property
    def runs(self) -> dict[str, list[str]]:
        """Map each release to the nodes that were running it when the deployment ended."""
        found: dict[str, list[str]] = {}
        for node, release in self.last["runs"].items():
            found.setdefault(release, []).append(node)
        return found


def stories(events: Sequence[Event], load: Sequence[Operation], start_ns: int) -> list[Story]:
    """The run's deployments, by start time."""
    told: dict[str, list[DeploymentEvent]] = {}
    for event in events:
        if is_a(event, DeploymentEvent):
            told.setdefault(event["name"], []).append(event)
    return [
        Story(
            name, own, [it for it in load if own[0]["t"] <= (it.invoked_ns - start_ns) / 1e9 <= own[-1]["t"]], start_ns
        )
        for name, own in told.items()
    ]
