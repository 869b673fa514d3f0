"""Injects faults inside pods, through the privileged agents on their Kubernetes nodes.

A cut has rules at both ends. Through a Service, a pod sees the Service's address in place of the one that it calls, and
only the called pod sees both real addresses.
"""

from __future__ import annotations

import zlib
from abc import abstractmethod
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from itertools import chain
from typing import Any

from blackstart.capabilities import CutMode, Link
from blackstart.change import Change, Effect, Lease, Step, least_confirmed, step
from blackstart.errors import FaultRefused
from blackstart.machine import Machine
from blackstart.nodes import Pair
from chaos.kubernetes import services
from chaos.kubernetes.api import Json
from chaos.kubernetes.pods import Pod
from chaos.kubernetes.site import REMOVED, Site
from chaos.kubernetes.workers import Worker
from chaos.machines import nft
from chaos.machines.agent.host import HostError
from chaos.machines.linux import CLOSED_PORT, MARK, Victim, for_each
from chaos.machines.remote import DROP, Remote, unsynced_lost

CUT_RULES: dict[CutMode, list[str]] = {
    "drop": [DROP],
    "new": [nft.NEW_ONLY + DROP],
    "reset": ["tcp flags & rst == rst accept", "meta l4proto tcp counter name hit reject with tcp reset", DROP],
}
NO_PROCESS = (0, 0)
Sides = dict[str, dict[str, list[str]]]
"""By hook and node: the addresses to block."""


class OnAgents(Remote):
    """A machine whose nodes are containers in pods. ``client-a`` stands for the load and canaries of zone a."""

    site: Site

    @abstractmethod
    def pod(self, node: str) -> Pod | None: ...

    @abstractmethod
    def host_name(self, node: str) -> str:
        """The Kubernetes node on which its pod is, or last was."""

    def _remount(self, node: str) -> list[Step]:
        """What the agent does so that a node whose file system is broken can start again."""
        return []

    def _existing(self, node: str) -> Pod:
        if (pod := self.pod(node)) is None:
            raise FaultRefused(f"{node} has no pod at the moment")
        return pod

    def host_of(self, node: str) -> Worker:
        return self.site.agent(self.host_name(node))

    def tag(self, lease: Lease, node: str) -> str:
        return f"{self.id}_{lease.id}_{zlib.crc32(node.encode()):x}"

    def victim(self, lease: Lease, node: str, peers: Sequence[str], *, everybody: bool) -> Victim:
        victim = super().victim(lease, node, peers, everybody=everybody)
        others = list(victim.others)
        if everybody:  # its Kubernetes node can be probed even if no other target runs
            others.append((self._existing(node).status["hostIP"], 0))
        return replace(
            victim,
            network=self._network(node),
            cgroup=victim.host.call("freezer_of", pid=victim.process[0]),
            peers=victim.peers and [*victim.peers, *self._fronts(peers)],
            bypass="" if everybody else next(self._shared_fronts(peers), ""),
            others=others,
            routes=partial(services.routes, self.site.api, self.site.settings.namespace),
        )

    # The undo. Agents end the fault; starting pods and looking at them afterwards is left to the controller.

    def _revival(self, node: str, args: Mapping[str, Any]) -> list[Step]:
        return list(args.get("steps", {}).get(node, ()))

    def _by_node(self, undo: Sequence[Step]) -> dict[str, list[Step]]:
        for_agents = [(name, args) for name, args in undo if name in ("on_nodes", "revive")]
        return {node: steps for node, steps in super()._by_node(for_agents).items() if steps}

    def revert(self, lease: Lease, undo: Sequence[Step], kept_down: Collection[str] = ()) -> Effect | None:
        try:
            by_agents = super().revert(lease, undo, kept_down)
        except HostError as error:
            if REMOVED not in error.reason:
                raise
            by_agents = Effect("not-confirmed", error.reason)
        for_controller = []
        for name, args in undo:
            if name == "revive":  # without the steps that the agents have done
                for_controller.append(step(name, nodes=args["nodes"]))
            elif name != "on_nodes":
                for_controller.append((name, args))
        return least_confirmed([by_agents, Machine.revert(self, lease, for_controller, kept_down)])

    # Network.

    def _network(self, node: str) -> Sequence[int]:
        """The pod's sandbox, which outlasts its containers, or else its oldest container; no process without any."""
        pod = self.pod(node)
        if pod is None or not pod.host:
            return NO_PROCESS
        return self.host_of(node).call("oldest_process", name=pod.uid) or NO_PROCESS

    def _pods_of(self, name: str) -> list[Pod]:
        """The pod of a node, or those of the load and the canaries for a name such as ``client-a``."""
        if name in self.nodes:
            return list(filter(None, [self.pod(name)]))
        pods = []
        for role in (name, name.replace("client", "canary", 1)):
            pods += self.site.watch().labelled(self.site.labels(role))
        return pods

    def addresses(self, node: str) -> Sequence[str]:
        return [address for pod in self._pods_of(node) for address in pod.addresses]

    @cached_property
    def _services(self) -> dict[str, Json]:
        """The specifications of the Services that select pods, by each of their addresses."""
        by_address: dict[str, Json] = {}
        for service in self.site.items("services"):
            spec = service["spec"]
            if spec.get("selector") and spec.get("clusterIP", "None") != "None":
                by_address |= dict.fromkeys(spec.get("clusterIPs", [spec["clusterIP"]]), spec)
        return by_address

    def _fronts(self, nodes: Sequence[str]) -> Iterator[str]:
        """The addresses of the Services that lead to these nodes and no others."""
        return (address for address, is_shared in self._services_of(nodes) if not is_shared)

    def _shared_fronts(self, nodes: Sequence[str]) -> Iterator[str]:
        """Those that also lead to others. A caller's packets show only that address, so its rules cannot pick."""
        return (address for address, is_shared in self._services_of(nodes) if is_shared)

    def _services_of(self, nodes: Sequence[str]) -> Iterator[tuple[str, bool]]:
        uids = {pod.uid for node in nodes for pod in self._pods_of(node)}
        for address, service in self._services.items():
            behind = {pod.uid for pod in self.site.watch().labelled(service["selector"])}
            if behind & uids:
                yield address, not behind <= uids

    def links(self, source: str, target: str) -> Sequence[Link]:
        """Also through a Service, unless it would refuse connections because its pod is not ready."""
        if not super().links(source, target):
            return []
        pod = self._existing(target)
        links = [Link(source, target, address) for address in pod.addresses]
        if pod.ready:
            for address in self._fronts([target]):
                if self._services[address]["ports"][0]["protocol"] == "TCP":
                    links.append(Link(source, target, address))
        return links

    def _port_of(self, link: Link) -> int:
        if service := self._services.get(link.address):
            return int(service["ports"][0]["port"])
        if link.target in self.nodes:
            return self.nodes[link.target].port or CLOSED_PORT
        return CLOSED_PORT

    def check_cut(self, nodes: Sequence[str]) -> None:
        super().check_cut([node for node in nodes if node in self.nodes])

    def _sides(self, pairs: Collection[Pair]) -> Sides:
        peers: Sides = {"input": {}, "output": {}}
        for source, target in sorted(pairs):
            for hook, node, peer in (("input", target, source), ("output", source, target)):
                if node in self.nodes and self.addresses(node) and self.addresses(peer):
                    peers[hook].setdefault(node, []).append(peer)
        sides: Sides = {}
        for hook, by_node in peers.items():
            sides[hook] = {node: self._all_addresses(names) for node, names in by_node.items()}
        return sides

    def _all_addresses(self, nodes: Sequence[str]) -> list[str]:
        """Those of their pods, and of the Services in front of them."""
        addresses: list[str] = []
        for node in nodes:
            addresses += self.addresses(node)
        return [*addresses, *self._fronts(nodes)]

    def cut(self, lease: Lease, pairs: Collection[Pair], how: CutMode) -> Change:
        def rules(sides: Sides) -> Change:
            incoming = self._filter(lease, {"input": CUT_RULES[how]}, sides["input"], "i")
            outgoing = self._filter(lease, {"output": CUT_RULES[how]}, sides["output"], "o")
            return incoming.then(outgoing)

        at_first = self._sides(pairs)
        change = rules(at_first)
        loaded: dict[str, Sides] = {}

        def renew_on(node: str, now: Sides) -> None:
            own = rules(_only(node, now))
            if now == loaded.get(node, at_first):
                own.renew()
            else:  # a pod was replaced
                own.apply()
                loaded[node] = now

        def renew() -> None:
            self.renew_each(lease, "cut", nodes, partial(renew_on, now=self._sides(pairs)))

        nodes = sorted(self.nodes.keys() & chain.from_iterable(pairs))
        before = {node: list(self.addresses(node)) for node in nodes}
        return Change(change.apply, [*change.undo, step("uncut", lease=lease, before=before)], renew)

    def uncut(self, lease: Sequence[Any], before: Mapping[str, list[str]]) -> None:
        """Undo step: delete a cut's rules from the pods that got them later. They would otherwise lapse."""
        now = {node: list(self.addresses(node)) for node in before}
        if now == before:  # no pod was replaced
            return
        for node, addresses in now.items():
            if not addresses:
                continue
            tag = self.tag(Lease(*lease), node)
            for table in (f"inet {tag}i", f"inet {tag}o"):
                self.host_of(node).call("delete_table", network=self._network(node), table=table)

    def packets_stopped(self, lease: Lease, pairs: Collection[Pair], how: CutMode) -> int:
        return self._counted_by_all(lease, pairs, "hit")

    def own_packets_stopped(self, lease: Lease, pairs: Collection[Pair], how: CutMode) -> int:
        return self._counted_by_all(lease, pairs, "own_hit")

    def _counted_by_all(self, lease: Lease, pairs: Collection[Pair], counter: str) -> int:
        tables = [(node, hook[0]) for hook, side in self._sides(pairs).items() for node in side]
        return sum(for_each(tables, lambda table: self._counted(lease, counter, *table)).values())

    # Power.

    def silenced_with(self, nodes: Sequence[str]) -> list[str]:
        return list(nodes)

    def power_off(self, lease: Lease, nodes: Sequence[str], *, lose_unsynced: bool, stagger_s: float) -> Change:
        targets = for_each(self.running(nodes), lambda node: self._power_target(node, lose_unsynced))
        disks = [node for node, target in targets.items() if target["data"]]
        mark = f"{MARK}-{self.id}_{lease.id}"

        def cut() -> None:
            # A file that is never synced. If it is gone afterwards, unsynced data was really lost.
            self.on_nodes({node: [step("leave_mark", path=f"{targets[node]['data']}/{mark}")] for node in disks})
            hosts = self.by_host(targets)
            for_each(hosts, lambda host: host.call("power_off", nodes=[targets[node] for node in hosts[host]]))

        finish = {}
        for node, target in targets.items():
            finish[node] = [step("kill_family", process=[target["pid"], target["started"]])]
            if target["data"]:
                finish[node] += self._remount(node)
        # Without power, a machine sends no resets for the connections that it had.
        silenced = dict.fromkeys(self.silenced_with(list(targets)))
        silence = self._filter(lease, {"input": [DROP], "output": [DROP]}, silenced, "p")
        volumes = {node: self._volume(node) for node in disks}
        start = Change(undo=[step("start", nodes=list(nodes)), step("find_marks_in", volumes=volumes, mark=mark)])
        silence = self._held_networks(targets).then(silence)
        return start.then(silence).then(Change(cut, [step("on_nodes", steps=finish)]))

    def _held_networks(self, targets: Mapping[str, Json]) -> Change:
        """Keep the silence within reach in the pods that have no sandbox process, as under CRI-O."""
        hold, release = {}, {}
        for node, target in targets.items():
            network = list(self._network(node))
            if network == [target["pid"], target["started"]]:
                hold[node] = [step("hold_network", network=network)]
                release[node] = [step("release_network", network=network)]
        if not hold:
            return Change()
        return Change(lambda: self.on_nodes(hold), [step("on_nodes", steps=release)])

    def _power_target(self, node: str, lose_unsynced: bool) -> Json:
        pid, started = self.identity(node)
        data = self.data_path(node) if lose_unsynced and self.nodes[node].device else None
        return {"pid": pid, "started": started, "cgroup": self.host_of(node).call("freezer_of", pid=pid), "data": data}

    def find_marks_in(self, volumes: Mapping[str, str], mark: str) -> Effect | None:
        """Undo step: check that the files that were not synced before the power-off are gone.

        It looks into each node's volume, which is mounted even while its container crashes in a loop.
        """

        def find(node: str) -> Effect:
            try:
                return unsynced_lost(self.host_of(node).call("remove_from_volume", volume=volumes[node], file=mark))
            except (HostError, FaultRefused) as error:
                return Effect("not-confirmed", f"its disk cannot be read afterwards: {error}")

        return Effect.worst(for_each(volumes, find)) if volumes else None

    def probe_powered_off(self, nodes: Sequence[str]) -> Mapping[str, str]:
        source = next((node for node in self.nodes if node not in nodes and self.process(node)), None)
        if source is None:  # nobody is left to ask
            return {}
        links = []
        for name in self.silenced_with(nodes):
            pod = self.pod(name)
            if pod and pod.address:
                links.append(Link(source, name, pod.address))
        return {link.target: result for link, result in zip(links, self.probe(links), strict=True)}

    # Disk.

    def data_path(self, node: str) -> str:
        process = self.identity(node)
        if not process:
            raise FaultRefused(f"{node} is not running")
        uid = self._existing(node).uid
        return str(self.host_of(node).call("pod_disk", process=process, path=self.nodes[node].data, uid=uid))

    def _volume(self, node: str) -> str:
        """The end of its data's path, which is the same for the pod that replaces it."""
        return self.data_path(node).partition("/volumes/")[2]

    def remove_filler(self, nodes: Sequence[str], file: str) -> list[Step]:
        claims = {node: self._volume(node) for node in nodes}
        return [*super().remove_filler(nodes, file), step("remove_from_volumes", volumes=claims, file=file)]

    def remove_from_volumes(self, volumes: Mapping[str, str], file: str) -> None:
        """Undo step, for a pod that was replaced meanwhile. Fails while a volume is not mounted, to be tried again."""
        for node, volume in volumes.items():
            self.host_of(node).call("remove_from_volume", volume=volume, file=file)

    def shared_disk(self, node: str) -> str:
        if not self.nodes[node].device:
            return "its 'data' is not where it mounts a persistent volume claim"
        try:
            self.data_path(node)
        except (HostError, FaultRefused) as error:
            return str(getattr(error, "reason", error))
        return ""

    def own_disk_advice(self, node: str) -> str:
        if not self.nodes[node].device:
            return f"If {node} keeps no data, give it 'data: none' in the target file."
        return "Use a storage class that gives each claim a block device with ext4, and mount it without subPath."


def _only(node: str, sides: Sides) -> Sides:
    """The part of a cut that one node enforces."""
    own: Sides = {}
    for hook, by_node in sides.items():
        own[hook] = {}
        if node in by_node:
            own[hook][node] = by_node[node]
    return own
