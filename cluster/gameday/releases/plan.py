"""A deployment as data: its plan, and how far it has come."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import groupby
from typing import Literal

import msgspec

from blackstart.nodes import NodeRef
from cluster.runtime.releases import Release
from reports.rundir.vocabulary.database import DeploymentState

Order = Literal["go", "pause", "abort"]
Batch = Literal["node", "rack", "zone"]


class RollbackLimits(msgspec.Struct, frozen=True):
    """Rollback thresholds: the share of server errors at any router, and the 95th percentile of latency."""

    error_rate: float
    latency_s: float


class Wave(msgspec.Struct, frozen=True):
    """One stage of a rollout: batches of nodes, each restarted together, then ``bake_s`` seconds of observation."""

    name: str
    batches: list[list[str]]
    bake_s: float


class RollbackCause(msgspec.Struct, frozen=True):
    """Why a release is rolled back. ``kind`` is alarm, errors, latency, unreadable, node, stalled or abort."""

    kind: str
    text: str


class Deployment(msgspec.Struct, kw_only=True):
    """The plan and progress of one release's rollout. A higher ``number`` means that it was planned later."""

    number: int
    release: Release
    previous: dict[str, Release]
    """Each node's rollback release."""
    waves: list[Wave]
    limits: RollbackLimits
    patience_s: float
    state: DeploymentState = "rolling"
    wave: int = 0
    baked_s: float = 0.0
    waited_s: float = 0.0
    changed: list[str] = []
    """Nodes that may have the release. Entered before they are touched, so that no rollback can miss one."""
    inherited: list[str] = []
    """Nodes changed by an earlier, unfinished deployment. A rollback includes them."""
    in_hand: list[str] = []
    """The batch that is being changed. It is redone if the deployer dies and another resumes."""
    doing: str = ""
    cause: RollbackCause | None = None
    longest_pause_s: float = 0.0

    @property
    def under_way(self) -> bool:
        return self.state in ("rolling", "paused", "rolling-back")

    @property
    def unfinished(self) -> bool:
        """Whether the deployment is in progress or stuck, so that nodes may still need a rollback."""
        return self.under_way or self.state == "stuck"

    @property
    def batches(self) -> list[list[str]]:
        return [batch for wave in self.waves for batch in wave.batches]

    def says(self) -> str:
        """A one-line summary of the deployment's state and progress."""
        nodes = f"on {len(self.changed)} of {len(self.previous)} nodes" if self.changed else ""
        why = f"because {self.cause.text}" if self.cause is not None else ""
        parts = [" ".join(filter(None, (self.state.replace("-", " "), why))), nodes, self.doing]
        return f"deployment {self.number} of {self.release.name}: " + "; ".join(filter(None, parts))


def waves_of(
    nodes: Sequence[NodeRef], leads: Mapping[str, int], batch: Batch, node_bake_s: float, bake_s: float
) -> list[Wave]:
    """Plan the waves: one node, the rest of its zone, each other zone, then nodes without a zone.

    Starts in a zone with a partition leader, on the node that leads most groups: bugs show most on leaders.
    """
    leading = {node.az for node in nodes if node.role == "storage" and leads.get(node.name)}
    ordered = sorted(nodes, key=lambda node: (not node.az, node.az not in leading, node.az, node.rack, node.name))
    in_first_zone = [node for node in ordered if node.az == ordered[0].az]
    first = max(in_first_zone, key=lambda node: (node.role == "storage", leads.get(node.name, 0)))
    waves = [Wave(first.name, [[first.name]], node_bake_s)]
    for az, zone in groupby((node for node in ordered if node is not first), lambda node: node.az):
        together = groupby(zone, lambda node: {"node": node.name, "rack": node.rack, "zone": ""}[batch])
        batches = [[node.name for node in each] for _, each in together]
        waves.append(Wave(f"zone {az}" if az else "the regional nodes", batches, bake_s))
    return waves
