"""Writes to a run's timeline what Kubernetes does to the pods of its nodes."""

from __future__ import annotations

import threading
from collections.abc import Callable, Container, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, Unpack

from blackstart._shared.background import in_background
from blackstart._shared.phrases import named, printable, truncated
from blackstart.errors import Unobservable
from chaos.kubernetes import deaths
from chaos.kubernetes.api import ApiError
from chaos.kubernetes.deaths import Death
from chaos.kubernetes.pod_secrets import WITHHELD
from chaos.kubernetes.pods import Pod, selects
from chaos.kubernetes.site import Site
from reports.rundir.events import Emit
from reports.rundir.vocabulary.game_days import PodDetails, PodState

LOOK_S = 0.1
LINES = 10
CHARACTERS_MAX = 400
CRASH_LOOP = "CrashLoopBackOff"


class PodWitness:
    """Compares each node's pod with how it was, and writes the differences to the timeline.

    ``containers`` has the name of each node's container, and ``ended_by_faults`` the ids of those that faults end.
    """

    def __init__(
        self,
        site: Site,
        pod_of: Callable[[str], Pod | None],
        containers: Mapping[str, str],
        ended_by_faults: Container[str],
        emit: Emit,
        redact: Callable[[str], str],
    ) -> None:
        self._site = site
        self._pod_of = pod_of
        self._containers = containers
        self._ended_by_faults = ended_by_faults
        self._emit = emit
        self._redact = redact
        self._services = {service["metadata"]["name"]: service["spec"] for service in site.items("services")}
        self._pods = {node: pod for node in containers if (pod := pod_of(node))}
        self._is_ready = {node: pod.ready for node, pod in self._pods.items()}

    @contextmanager
    def watching(self) -> Iterator[None]:
        unseen = "" if deaths.may_see_probes(self._site) else deaths.UNSEEN
        self._emit("pods", state="begin", unseen=unseen)
        if unseen:
            self._emit("note", text=unseen)
        if not all(map(self._site.secrets.are_known, self._pods.values())):
            self._emit("note", text=WITHHELD)
        with in_background(self._follow, "pods"):
            yield
        self._emit("pods", state="end")

    def _follow(self, closing: threading.Event) -> None:
        while not closing.wait(LOOK_S):
            with suppress(Unobservable, ApiError):  # the health checks end the run for that
                self.look()

    def look(self) -> None:
        for node, before in self._pods.items():
            now = self._pod_of(node)
            same = now if now is not None and now.uid == before.uid else self._site.watch().last_seen(before.uid)
            if same is not None and same is not before:
                self._compare(node, before, same)
                self._pods[node] = same
            if now is not None and now.uid != before.uid:
                self._take_replacement(node, before, now)
                self._pods[node] = now

    def _compare(self, node: str, before: Pod, now: Pod) -> None:
        container = self._containers[node]
        if (reason := deaths.eviction_of(now)) and not deaths.eviction_of(before):
            self._say(node, now, "evicted", f"is being evicted ({reason})", now.condition_time("DisruptionTarget"))
        elif now.ending and not before.ending and not reason:
            self._say(node, now, "deleted", "is being deleted", "")
        death, earlier = deaths.latest_death(now, container), deaths.latest_death(before, container)
        if death is not None and (earlier is None or death.container_id != earlier.container_id):
            self._take_death(node, now, death)
        if now.running(container) not in ("", before.running(container)):
            self._take_start(node, now)
        if is_looping(now, container) and not is_looping(before, container) and self._is_its_own(now, death):
            self._say(node, now, "crash-loop", f"is in a crash loop ({CRASH_LOOP})", "")
        self._take_readiness(node, now, is_ready=now.ready)

    def _is_its_own(self, pod: Pod, death: Death | None) -> bool:
        """Whether neither a fault nor a deletion has ended a container."""
        if death is None or pod.ending:
            return False
        return death.reason != deaths.START_ERROR and death.container_id not in self._ended_by_faults

    def _take_death(self, node: str, pod: Pod, death: Death) -> None:
        if not self._is_its_own(pod, death):
            return
        container = self._containers[node]
        text = f"ended with {death.exit_code} ({death.reason})"
        if probe := deaths.failed_probe(self._site, pod, container, death):
            text = f"was stopped because its {probe} probe failed, and {text}"
        lines = deaths.last_lines(self._site, pod, container, death, LINES)
        lines = [truncated(printable(self._redact(line)), CHARACTERS_MAX) for line in lines]
        self._say(node, pod, "died", text, death.finished, last_lines=lines)

    def _take_start(self, node: str, pod: Pod) -> None:
        status = pod.status_of(self._containers[node])
        if status.get("restartCount"):
            # Its readiness may have ended and returned between two looks.
            self._take_readiness(node, pod, is_ready=False)
            started = status["state"]["running"].get("startedAt", "")
            self._say(node, pod, "restarted", f"was restarted (restart {status['restartCount']})", started)

    def _take_replacement(self, node: str, before: Pod, now: Pod) -> None:
        self._take_readiness(node, before, is_ready=False)
        text = f"has the new pod {now.name} on {now.host}"
        if now.host != before.host:
            text = f"was rescheduled from {before.host} to {now.host}, as the pod {now.name}"
        self._say(node, now, "replaced", text, now.condition_time("PodScheduled"))
        if death := deaths.latest_death(now, self._containers[node]):
            self._take_death(node, now, death)
        self._take_readiness(node, now, is_ready=now.ready)

    def _take_readiness(self, node: str, pod: Pod, *, is_ready: bool) -> None:
        if is_ready == self._is_ready[node]:
            return
        self._is_ready[node] = is_ready
        names = [name for name, service in self._services.items() if _routes_by_readiness(service, pod)]
        services = f"the {named('Service', names)}"
        cluster_time = "" if pod.ending else pod.condition_time("Ready")
        if is_ready:
            self._say(node, pod, "ready", f"is in {services} again" if names else "is ready again", cluster_time)
        elif keeping := _keeping(self._services, pod):
            text = f"is not ready, and stays in the {named('Service', keeping)} (publishNotReadyAddresses)"
            self._say(node, pod, "unready", text, cluster_time, stays_in_service=True)
        else:
            self._say(node, pod, "unready", f"has left {services}" if names else "is not ready", cluster_time)

    def _say(
        self, node: str, pod: Pod, state: PodState, text: str, cluster_time: str, **more: Unpack[PodDetails]
    ) -> None:
        self._emit("pod", node=node, pod=pod.name, state=state, text=text, cluster_time=cluster_time, **more)


def is_looping(pod: Pod, container: str) -> bool:
    return bool(pod.status_of(container)["state"].get("waiting", {}).get("reason") == CRASH_LOOP)


def _selects(service: Mapping[str, Any], pod: Pod) -> bool:
    return bool(service.get("selector")) and selects({"matchLabels": service["selector"]}, pod.labels)


def _routes_by_readiness(service: Mapping[str, Any], pod: Pod) -> bool:
    return _selects(service, pod) and not service.get("publishNotReadyAddresses")


def _keeping(services: Mapping[str, Mapping[str, Any]], pod: Pod) -> list[str]:
    """The Services that still send requests to a pod that is not ready.

    A headless one beside one that heeds readiness only lets the members of a cluster find each other.
    """
    own = {name: service for name, service in services.items() if _selects(service, pod)}
    keeping = [name for name, service in own.items() if service.get("publishNotReadyAddresses")]
    return keeping if len(keeping) == len(own) else [name for name in keeping if own[name].get("clusterIP") != "None"]
