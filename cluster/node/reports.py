"""What nodes that hold replicas tell the control plane, once a second and when something changes.

Every node reports to every control-plane node (:mod:`cluster.node.control.fleet`), so that whichever of them begins to
act knows the fleet at once.
"""

from __future__ import annotations

from typing import NamedTuple

from cluster.core.census import Counted

REPORT_INTERVAL_S = 1.0


class ReplicaReport(NamedTuple):
    """One replica as its node sees it. ``leading`` includes a valid lease. Members are replica ids."""

    group: str
    replica: int
    leading: bool
    round: int
    commit: int
    applied: int
    voters: tuple[int, ...]
    learners: tuple[int, ...]
    joint: bool
    counted: Counted | None = None
    """What it found when it last counted its rows, as leader, in this life."""


class Report(NamedTuple):
    """A node's status report to the control plane. ``disk`` identifies the incarnation of its data volume."""

    node: str
    role: str
    az: str
    rack: str
    disk: str
    incarnation: int
    replicas: tuple[ReplicaReport, ...]
