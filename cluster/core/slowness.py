"""Which replica is replaced because it is slow, although it answers: its disk is dying, or a link loses half of it.

A slow follower costs clients nothing, for the other two members decide. So nobody notices it until one of them is lost,
and then every write waits for it. A slow leader costs every client. What has been slow for long is therefore replaced
as a dead replica is. Slow means slower than its peers by a factor: what is equally slow everywhere has a reason that no
replacement removes. And a replacement is a load and a risk itself. There is one at a time in the whole cluster, and
only groups that lack nobody give a replica up.

Nodes measure (:mod:`cluster.node.replicas.gauge`); the control plane decides here, and acts
(:mod:`cluster.node.control.repair`).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from statistics import median
from typing import NamedTuple

FRESH_S = 5.0
"""What a node said longer ago is not known any more: slowness then begins anew."""
DISK_MIN_S = 0.01
LINK_MIN_S = 0.01
"""Nothing quicker than this is slow, whatever its peers are."""
DISTRUST_S = 3600.0
"""A disk that was slow for long is given nothing for so long, unless it is measured to be quick again: once it holds
nothing, nobody measures it."""
PEERS_MIN = 2
"""So many others must be known to say that one is slower than they are."""


class Pace(NamedTuple):
    """A node's recent latencies, in seconds: a typical log sync, and the round trip to each other node."""

    disk_s: float
    links: dict[str, float]


class Slow(NamedTuple):
    """A node, or the link between two, that is slower than its peers."""

    nodes: tuple[str, ...]
    took_s: float
    peers_s: float
    since: float = 0.0

    def __str__(self) -> str:
        what = "disk" if len(self.nodes) == 1 else f"link {' to '.join(self.nodes)}"
        return f"slow {what}: {self.took_s * 1000:.1f} ms, its peers {self.peers_s * 1000:.1f} ms"


class GroupState(NamedTuple):
    """A replication group's members and leader. ``whole``: all members are responsive, voting storage replicas."""

    name: str
    members: tuple[str, ...]
    leader: str
    whole: bool


class Slowness:
    """Tracks which disks and links are slow, and since when. Calls may come in any order; time must not decrease."""

    def __init__(self, factor: float, after_s: float) -> None:
        """Detect disks and links that are ``factor`` times slower than their peers for ``after_s`` seconds."""
        self.factor = factor
        self.after_s = after_s
        self._heard: dict[str, tuple[float, Pace]] = {}
        self._slow: dict[tuple[str, ...], Slow] = {}
        self._distrusted: dict[str, float] = {}
        """Disks that were slow for long, and when they last were."""

    def heard(self, node: str, pace: Pace, now: float) -> None:
        """Record a node's latency measurements, and recompute which disks and links are slow."""
        self._heard[node] = now, pace
        paces = {name: pace for name, (at, pace) in sorted(self._heard.items()) if now - at <= FRESH_S}
        disks: dict[tuple[str, ...], float] = {(name,): pace.disk_s for name, pace in paces.items() if pace.disk_s > 0}
        links: dict[tuple[str, ...], float] = {}
        for name, pace in paces.items():
            for peer, took_s in pace.links.items():
                link = tuple(sorted((name, peer)))
                links[link] = max(took_s, links.get(link, 0.0))
        found = [*self._slower(disks, DISK_MIN_S), *self._slower(links, LINK_MIN_S)]
        before, self._slow = self._slow, {}
        for slow in found:
            known = before.get(slow.nodes)
            self._slow[slow.nodes] = slow._replace(since=now if known is None else known.since)
        for (disk,) in disks:
            if (disk,) not in self._slow:
                self._distrusted.pop(disk, None)
            elif now - self._slow[(disk,)].since >= self.after_s:
                self._distrusted[disk] = now

    def _slower(self, times: Mapping[tuple[str, ...], float], least_s: float) -> Iterable[Slow]:
        for nodes, took_s in times.items():
            others = [other for key, other in times.items() if key != nodes]
            if len(others) >= PEERS_MIN and took_s >= max(least_s, self.factor * median(others)):
                yield Slow(nodes, took_s, median(others))

    def lasting(self, now: float) -> list[Slow]:
        """The disks and links that have been slow for at least ``after_s`` seconds, disks first."""
        lately = {node for node, (at, _) in self._heard.items() if now - at <= FRESH_S}
        found = [s for s in self._slow.values() if now - s.since >= self.after_s and not lately.isdisjoint(s.nodes)]
        return sorted(found, key=lambda slow: (len(slow.nodes), slow.nodes))

    def disks(self, now: float) -> list[str]:
        """Nodes whose disks have been slow for long: nothing should be moved there."""
        return sorted(node for node, at in self._distrusted.items() if now - at <= DISTRUST_S)

    def replacements(self, groups: Sequence[GroupState], now: float) -> list[tuple[str, str, Slow]]:
        """Replicas that are to be replaced, as (group, node, why), the most urgent first: the first for which there is
        room, and then no other before that is done."""
        found: dict[tuple[str, str], Slow] = {}
        for slow in self.lasting(now):
            for group in groups:
                if group.whole and set(slow.nodes) <= set(group.members):
                    found.setdefault((group.name, self._to_blame(slow, group, now)), slow)
        return [(group, node, slow) for (group, node), slow in found.items()]

    def _to_blame(self, slow: Slow, group: GroupState, now: float) -> str:
        """Choose the end of a slow link to replace: the node with more slow links in the group, else a follower."""
        lasting = [other.nodes for other in self.lasting(now)]
        links = [nodes for nodes in lasting if len(nodes) > 1 and set(nodes) <= set(group.members)]
        return max(slow.nodes, key=lambda node: (sum(node in link for link in links), node != group.leader, node))
