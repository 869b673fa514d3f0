"""Controls the user's Kubernetes pods as the nodes of a game day: through the API alone, or with privileged agents.

A node is a place in a workload. It is one pod, known by UID, until that is gone, and then the pod that replaces it.
"""

from __future__ import annotations

import json
import signal
import socket
import threading
import time
from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

from blackstart._shared.home import write_private
from blackstart._shared.masking.position import credentials_in
from blackstart._shared.phrases import counted
from blackstart.capabilities import Clients, Kill, Power, Program
from blackstart.change import Change, Lease, Step, step
from blackstart.errors import FaultRefused, Unobservable
from blackstart.machine import HealthCheck, MachineNode, Resource
from blackstart.nodes import Pair, zones_within
from chaos.faults.registry import faults
from chaos.kubernetes import deaths, streams, volumes
from chaos.kubernetes.api import ApiError, Json, path_of
from chaos.kubernetes.on_agents import OnAgents, Sides
from chaos.kubernetes.pods import OWNER, Pod, lag_s, selects
from chaos.kubernetes.restarts import replace_pod
from chaos.kubernetes.settings import Kubernetes
from chaos.kubernetes.site import NoAgent, Site
from chaos.kubernetes.witness import PodWitness, is_looping
from chaos.machines.agent.host import HostError
from chaos.machines.agent.processes import Process
from chaos.machines.errors import RuntimeFailed
from chaos.machines.linux import Victim, for_each
from chaos.machines.orchestrated import Location, Orchestrated
from reports.rundir.events import Emit

LOG_LINES = 2000
RETURN_S = 90.0
"""How long an undo waits for a pod to run. Whether it came back is for the game day to judge."""
WORKLOADS = ("StatefulSet", "ReplicaSet", "DaemonSet")
EPHEMERAL = {"emptyDir", "ephemeral", "csi"}
"""Volumes that are deleted with their pod."""
BACK_OFF_S = 330.0
PLACES = "pods.json"


class PodLocation(NamedTuple):
    """The pod that a node is at present, and its Kubernetes node."""

    uid: str
    host: str


class Pods(Clients, Orchestrated):
    """The machine whose nodes are the user's Kubernetes pods, controlled through the API alone."""

    name = "pods"
    missing_hint = "Most faults need agents: give 'image' under 'kubernetes' in the target file."

    def __init__(self, id: str, nodes: Iterable[MachineNode], state_dir: Path) -> None:
        super().__init__(id, nodes, state_dir)
        any_node = next(iter(self.nodes.values()))
        self.site = Site(Kubernetes.model_validate(any_node.settings["kubernetes"]), id)
        self._file = state_dir / PLACES
        self._lock = threading.Lock()
        self._unready_wall_s: dict[str, float] = {}
        self._ended_by_faults: dict[str, str] = {}
        """The node of each container that a fault of this process has ended, by the container's id."""
        self._hosts_at_choice: dict[str, str] = {name: node.settings["host"] for name, node in self.nodes.items()}
        """Where each node was when targets were last chosen."""
        try:  # another process must undo a fault on the same pod
            stored = json.loads(self._file.read_bytes())
        except FileNotFoundError:
            stored = {name: (node.settings["uid"], node.settings["host"]) for name, node in self.nodes.items()}
        self._places = {name: PodLocation(*fields) for name, fields in stored.items()}

    def pod(self, node: str) -> Pod | None:
        try:
            pods = self.site.watch().pods()
        except ApiError as error:
            raise Unobservable(str(error)) from None
        with self._lock:
            pod = pods.get(self._places[node].uid)
            # A pod that is being deleted remains the node for as long as its container runs.
            if pod is not None and (not pod.ending or pod.running(self.container(node))):
                return pod
            successor = self._successor(node, pods)
            if successor is None:
                return pod
            self._places[node] = PodLocation(successor.uid, successor.host)
            with suppress(FileNotFoundError):  # a plan has no directory
                write_private(self._file, json.dumps(self._places).encode(), durable=False)
            return successor

    def _successor(self, node: str, pods: Mapping[str, Pod]) -> Pod | None:
        """The pod that has replaced a node's own. Of several, one in the same zone."""
        settings = self.nodes[node].settings
        taken = {place.uid for place in self._places.values()}
        candidates = []
        for pod in pods.values():
            if pod.uid in taken or not pod.host or pod.ending or unfit(pod):
                continue
            # The pod of a StatefulSet keeps its name, and no other may stand in for it.
            if settings["pod"] not in ("", pod.name):
                continue
            if pod.belongs_to(settings["selector"], settings["workload"]):
                candidates.append(pod)
        zone = self.nodes[node].az
        return min(candidates, key=lambda pod: (self.site.zone_of(pod.host) != zone, pod.name), default=None)

    def container(self, node: str) -> str:
        return str(self.nodes[node].settings["container"])

    def _present(self, node: str) -> Pod:
        if (pod := self.pod(node)) is None:
            raise RuntimeFailed("its pod is gone")
        return pod

    def process(self, node: str) -> Hashable | None:
        pod = self.pod(node)
        if pod is None:
            return None
        return pod.running(self.container(node)) or None

    def address(self, node: str) -> str:
        pod = self.pod(node)
        if pod is None or not pod.running(self.container(node)):
            return ""
        return pod.address

    def start(self, nodes: Sequence[str]) -> None:
        """Wait for Kubernetes to start them."""
        began = time.monotonic()
        while away := [node for node in nodes if not self._is_back(node)]:
            # The starts that we made fail have raised the kubelet's back-off, which is not the system's fault.
            held = any("StartError" in str(pod.status) for pod in filter(None, map(self.pod, away)))
            if time.monotonic() - began > (BACK_OFF_S if held else RETURN_S):
                return
            time.sleep(0.2)

    def _is_back(self, node: str) -> bool:
        pod = self.pod(node)
        return pod is not None and not pod.ending and bool(self.process(node) or self._own_death(node, pod))

    def _own_death(self, node: str, pod: Pod) -> deaths.Death | None:
        """How a container has died that was started after a fault of this process had ended the node."""
        container = self.container(node)
        death = deaths.latest_death(pod, container)
        if death is None or death.reason == deaths.START_ERROR or node not in self._ended_by_faults.values():
            return None
        # The API server learns of a fault's doing only seconds later.
        is_faults = self._ended_by_faults.keys() & {death.container_id, pod.running(container)}
        return None if is_faults else death

    def stop(self, nodes: Sequence[str]) -> None:
        hint = "Use pod-evict or pod-delete; in a rolling-restart, say 'with: {by: pod-evict}'."
        raise FaultRefused("without agents, a pod cannot be kept down", hint=hint)

    def check(self, fault: str, nodes: Sequence[str], disturbs: Collection[Resource]) -> None:
        if "process" in disturbs and not faults()[fault].replaces and not isinstance(self, Kill):
            self.stop(nodes)  # which refuses
        zones = {name: self._location(name, host).az for name, host in self._hosts_at_choice.items()}
        if len(nodes) > 1 and len({zones[node] for node in nodes}) == 1:
            for zone in zones_within(zones, nodes):
                self._refuse_if_moved(zone)

    def _refuse_if_moved(self, zone: str) -> None:
        """Refuse the fault of a whole zone if a pod has entered or left it since the targets were chosen."""
        for name, host in self._hosts_at_choice.items():
            was = self.site.zone_of(host)
            now = self.site.zone_of(self.host_name(name))
            if was != now and zone in (was, now):
                raise FaultRefused(f"it would not hit zone {zone} alone: {name} has moved from zone {was} to {now}")

    def host_name(self, node: str) -> str:
        self.pod(node)  # which follows a replacement
        return self._places[node].host

    def locate(self) -> dict[str, Location]:
        self._hosts_at_choice = {name: self.host_name(name) for name in self.nodes}
        return {name: self._location(name, host) for name, host in self._hosts_at_choice.items()}

    def _location(self, name: str, host: str) -> Location:
        """The target file may fix a node's zone or rack."""
        settings = self.nodes[name].settings
        return Location(settings.get("az") or self.site.zone_of(host), settings.get("rack") or host)

    def witnessed(self, emit: Emit, redact: Callable[[str], str]) -> AbstractContextManager[None]:
        containers = {node: self.container(node) for node in self.nodes}
        return PodWitness(self.site, self.pod, containers, self._ended_by_faults, emit, redact).watching()

    def follow(self, node: str) -> Callable[[], str]:
        pod, container = self.pod(node), self.container(node)
        if pod is None or pod.ending:
            return str
        return partial(deaths.cause_of_end, self.site, pod.uid, container, pod.running(container))

    def expect_end(self, nodes: Iterable[str]) -> None:
        for node in nodes:
            if (pod := self.pod(node)) and (container_id := pod.running(self.container(node))):
                self._ended_by_faults[container_id] = node

    def why_down(self, node: str) -> str:
        pod = self.pod(node)
        if pod is None or pod.ending or not (death := self._own_death(node, pod)):
            return ""
        restarts = counted(pod.status_of(self.container(node)).get("restartCount", 0), "restart")
        loop = ", and is in CrashLoopBackOff" if is_looping(pod, self.container(node)) else ""
        return f"it did not come back, but ended with exit code {death.exit_code} after {restarts}{loop}"

    @property
    def may_restart_callers(self) -> bool:
        return bool(self.site.settings.restart_before_reading)

    def restart_callers(self, check: Callable[[], None]) -> None:
        for workload in self.site.settings.restart_before_reading:
            for node in nodes_of_workload(workload, self.nodes.values()):
                replace_pod(self.site, node, self.pod, check)

    def over_budget(self, down: Collection[str]) -> str:
        pods = filter(None, map(self.pod, sorted(down)))
        ready = [pod for pod in pods if pod.ready]
        if not ready:
            return ""
        for budget in self.site.items("poddisruptionbudgets"):
            hit = [pod.name for pod in ready if selects(budget["spec"].get("selector"), pod.labels)]
            allowed = budget["status"]["disruptionsAllowed"]
            if len(hit) > allowed:
                name = budget["metadata"]["name"]
                return (
                    f"it takes down {', '.join(hit)}, and the PodDisruptionBudget {name} allows {allowed} at present. "
                    "Even an unsafe pod-evict stops at that limit; pod-delete does not"
                )
        return ""

    def health_check(self, node: str) -> HealthCheck | None:
        pod = self._present(node)
        now_s = time.time()
        probes = [container["readinessProbe"] for container in pod.spec["containers"] if "readinessProbe" in container]
        if not probes:
            return None
        problem = ""
        if not pod.ready:
            self._unready_wall_s[node] = now_s
            problem = f"it is not ready: {pod.trouble}"
        late_s = max(map(lag_s, probes))
        began_s = max(now_s - late_s, self._unready_wall_s.get(node, 0.0))
        delay_s = late_s + max(probe.get("initialDelaySeconds", 0) for probe in probes)
        return HealthCheck(problem, began_s, delay_s)

    def execute(self, node: str, argv: Sequence[str], timeout_s: float) -> tuple[int, str]:
        return streams.execute(self.site.api, self._present(node), self.container(node), argv, timeout_s)

    def open_connection(self, node: str, port: int, timeout_s: float) -> socket.socket:
        return streams.forward(self.site.api, self._present(node), port, timeout_s)

    def check_port(self, node: str, port: int, timeout_s: float) -> None:
        streams.check_port(self.site.api, self._present(node), port, timeout_s)

    def output(self, node: str, since_wall_s: float) -> bytes:
        return self._log(node, _end_of_log(since_wall_s))

    def timed_output(self, node: str, since_wall_s: float) -> bytes:
        return self._log(node, {**_end_of_log(since_wall_s), "timestamps": "true"})

    def first_output(self, node: str, bytes_max: int) -> bytes:
        return self._log(node, {"limitBytes": bytes_max, "timestamps": "true"})

    def credentials(self, node: str) -> Iterable[str]:
        if (pod := self.pod(node)) is None:
            return
        yield from self.site.secrets.values_of(pod)
        for container in pod.spec["containers"]:
            variables = {variable["name"]: variable.get("value", "") for variable in container.get("env", ())}
            yield from credentials_in(
                variables, [" ".join([*container.get("command", ()), *container.get("args", ())])]
            )

    def _log(self, node: str, query: Json) -> bytes:
        try:
            if not self.site.secrets.are_known(pod := self._present(node)):
                return b""
            return b"".join(self.site.api.lines(pod.path("log"), container=self.container(node), **query))
        except RuntimeFailed:
            return b""

    def client_zones(self) -> Sequence[str]:
        if not self.site.settings.image:  # the load's pods run it
            return []
        return sorted({node.az for node in self.nodes.values()})

    def launch(
        self, az: str, argv: Sequence[str], *, mounts: Sequence[Path], log: Path, env: Mapping[str, str]
    ) -> Program:
        host = next(node.settings["host"] for node in self.nodes.values() if node.az == az)
        return self.site.launch(f"client-{az}", self.site.place_of(host), argv, mounts, log, env)

    def close(self) -> None:
        self.site.close()

    def clean_up(self) -> None:
        self.site.remove()

    def uncordon(self, requests: Sequence[Step], tag: str) -> None:
        """Undo step."""
        self.site.uncordoner().call("lift", undo=requests)
        self.site.uncordoner().call("disarm", tag=tag)


def unfit(pod: Pod) -> str:
    """Why a pod can never be a target."""
    if OWNER in pod.labels:
        return "Blackstart has started it"
    for sharing in ("hostNetwork", "hostPID"):
        if pod.spec.get(sharing):
            return f"it has {sharing}, so its faults would hit its whole node"
    return ""


def nodes_of_workload(name: str, nodes: Iterable[MachineNode]) -> list[str]:
    """``name`` is such as ``deployment/web``, or only ``web``."""
    workloads = {node.name: node.settings["workload"] for node in nodes if node.settings["workload"]}
    return [node for node, workload in workloads.items() if name.lower() in (workload, workload.partition("/")[2])]


def _is_replaceable(pod: Pod) -> bool:
    """Whether deleting a pod brings another with the same data."""
    return pod.controller in WORKLOADS and not pod.has_volume_of(EPHEMERAL)


def _deletion(pod: Pod) -> Json:
    # With no grace at all, the replacement could start before the volume is unmounted.
    return {"path": pod.path(), "body": {"preconditions": {"uid": pod.uid}, "gracePeriodSeconds": 1}}


def _accepts_at_ipv6_loopback(reach: Callable[..., Json]) -> bool:
    try:
        return bool(reach(address="::1")["result"] == "connected")
    except HostError:  # the kernel has no IPv6
        return False


class PodsWithAgents(Pods, OnAgents):
    """The machine whose nodes are Kubernetes pods, with agents that inject faults inside them.

    A container that a fault has ended comes back in a new pod, since the kubelet would delay its restart by up to five
    minutes. The kubelet does restart it if that would lose a volume, or if nobody would replace the pod. A file system
    that a fault has shut down is mounted again only for a new pod, so then any pod is deleted.
    """

    name = "pods-with-agents"
    missing_hint = ""

    def process(self, node: str) -> Process | None:
        return self.site.process(self.pod(node), self.container(node))

    def stop(self, nodes: Sequence[str]) -> None:
        def stop(node: str) -> None:
            pod = self._present(node)
            lifecycle = pod.container(self.container(node)).get("lifecycle", {})
            stop_signal = signal.Signals[lifecycle.get("stopSignal", "SIGTERM")]
            self.host_of(node).call("kill", processes=[self.identity(node)], signal=stop_signal)
            self.kill(self.running([node], pod.spec["terminationGracePeriodSeconds"]))

        for_each(self.running(nodes), stop)

    def check_port(self, node: str, port: int, timeout_s: float) -> None:
        """The agent connects from inside the pod. Unlike port forwarding, it sees whether the handshake completes."""
        try:
            network = self._network(node)
            reach = partial(self.host_of(node).call, "reach", network=network, port=port, timeout_s=timeout_s)
            result = reach(address="127.0.0.1")["result"]
        except HostError as error:
            raise RuntimeFailed(f"its agent cannot probe it: {error.reason}") from None
        if result == "silent":
            raise TimeoutError
        if result != "connected" and not _accepts_at_ipv6_loopback(reach):
            raise ConnectionRefusedError("Connection refused")

    def victim(self, lease: Lease, node: str, peers: Sequence[str], *, everybody: bool) -> Victim:
        env = {}
        for variable in self._existing(node).container(self.container(node)).get("env", ()):
            if variable["name"].startswith("FAKETIME") and "value" in variable:
                env[variable["name"]] = variable["value"]
        return replace(super().victim(lease, node, peers, everybody=everybody), env=env)

    def keep_down(self, nodes: Sequence[str], *, remount: bool) -> Change:
        hold: dict[str, list[Step]] = {}
        release: dict[str, list[Step]] = {}
        for node in self.running(nodes):
            pod = self._existing(node)
            process = self.identity(node)
            file, limit = self.host_of(node).call("process_limit", process=process, uid=pod.uid)
            hold[node] = [step("hold_down", process=process, file=file)]
            release[node] = []
            if remount:
                release[node] += self._remount(node)
            elif _is_replaceable(pod):
                release[node].append(self._replacement(node))
            release[node].append(step("release_pod", file=file, limit=limit))
        return Change(lambda: self.on_nodes(hold), [step("revive", nodes=list(nodes), steps=release)])

    def _remount(self, node: str) -> list[Step]:
        pod, replacement = self._existing(node), self._replacement(node)
        if not (deployment := self._deployment_of(pod)):
            return [replacement]
        scale = path_of("deployments", pod.namespace, deployment, "scale")
        self._rehearse(node, "PATCH", f"{scale}?dryRun=All", {"spec": {"replicas": 0}})
        return [step("remount_by_scaling", volume=self._volume(node), scale=scale, **_deletion(pod)), replacement]

    def _deployment_of(self, pod: Pod) -> str:
        """The name of its Deployment, if that has no other replica."""
        for deployment in self.site.items("deployments"):
            name: str = deployment["metadata"]["name"]
            if pod.workload == f"deployment/{name}" and deployment["spec"]["replicas"] == 1:
                return name
        return ""

    def _replacement(self, node: str) -> Step:
        deletion = _deletion(self._existing(node))
        self._rehearse(node, "DELETE", deletion["path"], deletion["body"] | {"dryRun": ["All"]})
        return step("replace_if_dead", process=self.identity(node), **deletion)

    def _rehearse(self, node: str, method: str, path: str, body: Json) -> None:
        """Refuse a fault unless the agent may make this dry run of its undo."""
        try:
            self.host_of(node).call("api_request", method=method, path=path, body=body)
        except HostError as error:
            hint = "'blackstart doctor --print-rbac' has the agent's role for this namespace."
            raise FaultRefused(f"the agent could not bring {node} back: {error.reason}", hint=hint) from None

    def _is_back(self, node: str) -> bool:
        pod = self.pod(node)
        if pod is None or pod.ending:
            return False
        if pod.controller == "StatefulSet" and self.host_of(node).call("dead_disks", uid=pod.uid):
            # It came before the kubelet had unmounted the volume of the one before.
            self.site.api.delete(pod.path(), preconditions={"uid": pod.uid}, gracePeriodSeconds=1)
            return False
        return super()._is_back(node)

    def planning(self) -> AbstractContextManager[object]:
        return self.site.without_agents()

    def shared_disk(self, node: str) -> str:
        pod = self._existing(node)
        member = self.nodes[node]
        if member.device and (why := volumes.unsuitable(self.site, pod, self.container(node), member.data)):
            return why
        try:
            return super().shared_disk(node)
        except NoAgent:  # a plan goes on to the other nodes
            return ""

    def require_own_disks(self, fault: str, nodes: Sequence[str], otherwise: str = "") -> None:
        super().require_own_disks(fault, nodes, otherwise)
        kind = faults()[fault]
        needs_remount = Power in kind.requires or (kind.breaks_disk and kind.ends_process)
        if not needs_remount:
            return
        for node in nodes:
            pod = self._existing(node)
            if pod.controller != "StatefulSet" and not self._deployment_of(pod):
                why = "to mount it again takes a StatefulSet, or a Deployment with one replica"
                raise FaultRefused(f"the volume of {node} would stay broken: {why}", hint=otherwise or None)

    def _sides(self, pairs: Collection[Pair]) -> Sides:
        zones = {name: self._location(name, self.host_name(name)).az for name in self.nodes}
        return super()._sides(with_clients(pairs, zones))


def with_clients(pairs: Collection[Pair], zones: Mapping[str, str]) -> set[Pair]:
    """Add the links of load and canaries: those of a zone lose what all its nodes lose."""
    found = set(pairs)
    for node in zones:
        sources = [source for source in zones if (source, node) in pairs]
        for zone in zones_within(zones, sources):
            found.add((f"client-{zone}", node))
        targets = [target for target in zones if (node, target) in pairs]
        for zone in zones_within(zones, targets):
            found.add((node, f"client-{zone}"))
    return found


def _end_of_log(since_wall_s: float) -> Json:
    """The query for the last lines that a container has printed since a time."""
    return {"tailLines": LOG_LINES, "sinceSeconds": int(time.time() - since_wall_s) + 1}
