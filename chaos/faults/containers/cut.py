"""A partition between containers, which may be in several networks, and need not all share one."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from chaos.faults.base import Effect, FaultUnavailable, Spec
from chaos.faults.containers.needs import containers, need_bridges
from chaos.faults.network.partition import NOTHING_CUT, NetworkPartition, listings
from chaos.faults.node.power_off import PROBE_TIMEOUT_S
from chaos.machines import nft

if TYPE_CHECKING:
    from chaos.nemesis.journal import JournalEntry
    from cluster.runtime.base import Cluster

PROBES_MAX = 8
DISCARD = 9
"""Where no port is known. A closed one answers with a reset, which differs from silence, too."""


class ContainerPartition(NetworkPartition):
    """Follows the containers: each renewal cuts the addresses that they have then."""

    def preflight(self, cluster: Cluster, spec: Spec) -> None:
        need_bridges(cluster, self.kind, spec.targets)
        super().preflight(cluster, spec)

    def undo_record(self, cluster: Cluster, entry_id: str, spec: Spec) -> dict[str, Any]:
        if not paths(cluster, spec):
            raise FaultUnavailable(f"'{spec.name}' cuts nothing: no running nodes of its two sides share a network")
        return super().undo_record(cluster, entry_id, spec) | {"between": sorted(spec.pairs)}

    def renew(self, cluster: Cluster, entry: JournalEntry) -> None:
        between = frozenset((left, right) for left, right in entry.undo["between"])
        now = super().undo_record(cluster, entry.id, Spec(entry.name, entry.targets, entry.undo, between))
        if now["pairs"]:
            super().renew(cluster, replace(entry, undo=now))

    def verify(self, cluster: Cluster, entry: JournalEntry, spec: Spec) -> Effect:
        def hear(path: tuple[str, str, str]) -> str:
            source, target, address = path
            to = {"address": address, "port": containers(cluster).members[target].port or DISCARD}
            pid = cluster.nodes[source].pid()
            return str(cluster.host.call("probe_tcp", pid=pid, timeout_s=PROBE_TIMEOUT_S, **to)["result"])

        expected = "refused" if entry.undo["how"] == "reset" else "silent"
        if not (tried := paths(cluster, spec)[:PROBES_MAX]):
            return NOTHING_CUT
        with ThreadPoolExecutor(PROBES_MAX) as pool:
            heard = list(zip(tried, pool.map(hear, tried), strict=True))
        if wrong := [f"{a} to {b}: {answer}" for (a, b, _), answer in heard if answer != expected]:
            return Effect("mismatch", f"expected '{expected}': {', '.join(wrong)}")
        stopped = sum(nft.packets_dropped(listing) for listing in listings(cluster, entry))
        if not stopped:
            return Effect("not-confirmed", "no packet met the cut")
        shown = ", ".join(dict.fromkeys(f"{a} to {b}" for a, b, _ in tried))
        return Effect("confirmed", f"{expected}: {shown}; {stopped} packets stopped so far")


def paths(cluster: Cluster, spec: Spec) -> list[tuple[str, str, str]]:
    """Source, target and the target's address, for each network that a cut pair shares."""
    networks = {name: containers(cluster).networks(name) for name in cluster.nodes}
    return [
        (source, target, address)
        for source, target in sorted(spec.pairs)
        for network, address in networks[target].items()
        if network in networks[source]
    ]
