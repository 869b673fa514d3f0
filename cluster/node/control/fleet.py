"""The fleet as the control plane knows it: the last report of every node with replicas, and who has fallen silent."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

from cluster.core.census import Counted
from cluster.core.paxos.configuration import Member
from cluster.node.control.catalog import Placed
from cluster.node.reports import ReplicaReport, Report
from cluster.world import World

SILENT_AFTER_S = 3.5
"""A node not heard from for this long is not given new replicas."""
SETTLED_AFTER_S = 2.5
"""Whoever has not reported by then is away: two turns of a report and some; less than routers wait for an answer."""


@dataclass(slots=True)
class _Heard:
    """One node's last two reports to the control plane, and their timing."""

    at: float
    report: Report
    earlier: Report | None
    """The report before the last one."""
    steady_since: float
    """Since when it has reported without a break, in one life."""
    held: dict[str, ReplicaReport]
    """The replicas of the last report, by group."""


class Fleet:
    """The last report of every node.

    A report that says what the last one said is the same object (:meth:`cluster.node.rpc.Rpc.register`), and costs next
    to nothing; :meth:`state` says whether anything is different from before."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._heard: dict[str, _Heard] = {}
        self._started = world.now()
        self._said = 0
        """Counts reports that said something else than the one before."""
        self._placed = 0
        """Counts those of them that had other replicas, or came from another disk or life."""
        self._elected: dict[str, str] = {}
        """Leaders by group that have not reported since they were elected."""

    def heard(self, report: Report) -> bool:
        """Record a node's report. Return True if it needs immediate action: a new node, disk or incarnation."""
        now, known = self._world.now(), self._heard.get(report.node)
        if known is None:
            self._said += 1
            self._placed += 1
            self._heard[report.node] = _Heard(now, report, None, now, {r.group: r for r in report.replicas})
            return True
        last = known.report
        if last.disk == report.disk and last.incarnation > report.incarnation:
            return False  # a message from an earlier life that was long under way
        news = last.disk != report.disk or last.incarnation != report.incarnation
        if news or now - known.at > SILENT_AFTER_S:
            known.steady_since = now
        if report is not last:
            before, known.held = known.held, {r.group: r for r in report.replicas}
            same = before.keys() == known.held.keys() and all(
                known.held[group].replica == replica.replica for group, replica in before.items()
            )
            self._placed += news or not same
        self._said += report is not last or last is not known.earlier
        known.at, known.report, known.earlier = now, report, last
        if self._elected:
            self._elected = {group: node for group, node in self._elected.items() if node != report.node}
        return news

    def state(self, *, placement: bool = False) -> tuple[int, tuple[str, ...]]:
        """Return a token that changes whenever a node reports something new, falls silent or returns. With
        ``placement``, reports count only if they change which disk holds which replicas."""
        return self._placed if placement else self._said, tuple(self.names())

    def settled(self, expected: Collection[str]) -> bool:
        """Whether all nodes have reported, or the control plane has run long enough to treat the rest as down."""
        listened_s = self._world.now() - self._started
        return listened_s >= SETTLED_AFTER_S or all(node in self._heard for node in expected)

    def holds_replicas(self) -> bool:
        """Whether any storage node has ever reported a replica."""
        return any(heard.report.role == "storage" and heard.held for heard in self._heard.values())

    def names(self) -> list[str]:
        return [report.node for report in self.alive()]

    def _alive(self) -> list[_Heard]:
        oldest = self._world.now() - SILENT_AFTER_S
        return [heard for _, heard in sorted(self._heard.items()) if heard.at >= oldest]

    def alive(self) -> list[Report]:
        """Reports of nodes heard from lately, by name."""
        return [heard.report for heard in self._alive()]

    def _lately(self, node: str) -> _Heard | None:
        heard = self._heard.get(node)
        return heard if heard is not None and heard.at >= self._world.now() - SILENT_AFTER_S else None

    def report(self, node: str) -> Report | None:
        """A node's report if it was heard from lately."""
        heard = self._lately(node)
        return heard.report if heard is not None else None

    def silent_s(self, node: str) -> float:
        """Seconds since a node was last heard from, or since this control-plane node began to listen."""
        heard = self._heard.get(node)
        return self._world.now() - (heard.at if heard is not None else self._started)

    def steady_s(self, node: str) -> float:
        """Seconds for which a node has reported without a gap or restart; 0 if it is silent now."""
        heard = self._lately(node)
        return self._world.now() - heard.steady_since if heard is not None else 0.0

    def replica(self, node: str, group: str) -> ReplicaReport | None:
        """A replica as its live node reports it."""
        heard = self._lately(node)
        return heard.held.get(group) if heard is not None else None

    def leading(self, group: str) -> tuple[Report, ReplicaReport] | None:
        """Return the node and replica that claim to lead a group. The highest ballot wins: lower claims are stale."""
        held = [(heard.report, heard.held.get(group)) for heard in self._alive()]
        claims = [(report, replica) for report, replica in held if replica is not None and replica.leading]
        return max(claims, key=lambda claim: claim[1].round, default=None)

    def by_group(self) -> dict[str, list[tuple[Report, ReplicaReport]]]:
        """All replicas on live nodes."""
        found: dict[str, list[tuple[Report, ReplicaReport]]] = {}
        for report in self.alive():
            for replica in report.replicas:
                found.setdefault(replica.group, []).append((report, replica))
        return found

    def decided_before(self) -> dict[str, int]:
        """Return each group's commit position as of the previous reports. A member below it is lagging; one that is
        only below the newest report's position may just have reported earlier."""
        found: dict[str, int] = {}
        for heard in self._heard.values():
            for replica in heard.earlier.replicas if heard.earlier is not None else ():
                found[replica.group] = max(replica.commit, found.get(replica.group, 0))
        return found

    def elected(self, group: str, node: str) -> None:
        """Record that a node was elected leader of a group, which its reports will show only seconds later."""
        self._elected[group] = node

    def leader_of(self, group: str) -> str:
        claim = self.leading(group)
        if claim is not None:
            return claim[0].node
        elected = self._elected.get(group, "")
        return elected if self._lately(elected) is not None else ""

    def counted(self, groups: Collection[str]) -> dict[str, Counted]:
        """Return the latest item counts and sizes of these groups, even from former leaders or nodes now down."""
        found: dict[str, Counted] = {}
        for heard in self._heard.values():
            for replica in filter(None, map(heard.held.get, sorted(groups))):
                if replica.counted is not None:
                    known = found.get(replica.group)
                    if known is None or known.slot < replica.counted.slot:
                        found[replica.group] = replica.counted
        return found

    def placed(self, group: str, member: Member) -> Placed | None:
        """A member with the disk its node reports now; with none where the node does not hold that replica, so that it
        is taken for lost. None while the node has not reported."""
        report = self.report(member.node)
        if report is None:
            return None
        replica = self.replica(member.node, group)
        held = replica is not None and replica.replica == member.replica
        return Placed(member.replica, member.node, member.zone, member.rack, report.disk if held else "")
