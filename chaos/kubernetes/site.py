"""Connects to a Kubernetes namespace, watches its pods, and starts Blackstart's worker pods there on demand.

Each connection has one owner, to whom its workers belong.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from itertools import product
from pathlib import Path

from chaos.kubernetes import manifests
from chaos.kubernetes.api import Api, ApiError, Json, path_of
from chaos.kubernetes.pod_secrets import PodSecrets
from chaos.kubernetes.pods import HOSTNAME, OWNER, ROLE, ZONE, Pod, PodWatch
from chaos.kubernetes.settings import Kubernetes
from chaos.kubernetes.workers import PodProgram, Worker, WorkerSession
from chaos.machines.agent.processes import Process
from chaos.machines.errors import RuntimeFailed, RuntimeUnusable

START_S = 180.0
"""The first pod on a node waits for the image."""
REMOVAL_S = 90.0
REMOVED = "has been removed from the cluster"
JOB = "job-name"


class NoAgent(Exception):
    """Raised if an operation needs a privileged agent's pod while :meth:`Site.without_agents` rules that out."""


class NodeFull(RuntimeUnusable):
    """A kubelet has rejected a pod, because others have requested all of its node's CPU."""


class Site:
    """A connection to a Kubernetes namespace that watches its pods, and starts and removes ``owner``'s worker pods."""

    def __init__(self, settings: Kubernetes, owner: str) -> None:
        self.settings = settings
        self.owner = owner
        self.api = Api(settings)
        self.secrets = PodSecrets(self.api, settings.namespace)
        self._closing = threading.Event()
        self._lock = threading.Lock()
        self._watches: dict[str, PodWatch] = {}
        self._workers: dict[str, Worker] = {}
        self._processes: dict[str, list[int] | None] = {}
        self._places: dict[str, dict[str, str]] = {}
        self._without_agents = False

    def watch(self, namespace: str = "") -> PodWatch:
        """By default, of the targets' namespace."""
        with self._lock:
            if (namespace := namespace or self.settings.namespace) not in self._watches:
                self._watches[namespace] = PodWatch(self.api, namespace, self._closing)
            return self._watches[namespace]

    def items(self, resource: str, **query: str) -> list[Json]:
        return self.api.items(resource, self.settings.namespace, **query)

    def labels(self, role: str) -> dict[str, str]:
        return {OWNER: self.owner, ROLE: role}

    def place_of(self, host: str) -> dict[str, str]:
        """The label that selects a Kubernetes node's zone. A node without a zone is one by itself."""
        if host not in self._places:
            labels = self.api.request("GET", path_of("nodes", "", host))["metadata"]["labels"]
            label = ZONE if labels.get(ZONE) else HOSTNAME
            self._places[host] = {label: labels[label]}
        return self._places[host]

    def zone_of(self, host: str) -> str:
        return min(self.place_of(host).values()).lower()

    # Workers.

    @contextmanager
    def without_agents(self) -> Iterator[None]:
        """Leave the block where it first needs an agent."""
        self._without_agents = True
        try:
            with suppress(NoAgent):
                yield
        finally:
            self._without_agents = False

    def agent(self, host: str) -> Worker:
        if self._without_agents:
            raise NoAgent
        return self._worker("agent", host, manifests.agent(self.settings, host))

    def uncordoner(self) -> Worker:
        return self._worker("uncordoner", "", manifests.uncordoner(self.settings))

    def _worker(self, role: str, host: str, spec: Json) -> Worker:
        def connect() -> WorkerSession:
            if self._closing.is_set():
                raise RuntimeFailed("the connection to the cluster is closed")
            if host and not self.api.items("nodes", fieldSelector=f"metadata.name={host}"):
                raise RuntimeFailed(f"{host} {REMOVED}")
            namespace = self.settings.agent_namespace
            pods = self.watch(namespace).labelled(self.labels(role))
            # One that an earlier process started may hold the undo of a fault.
            existing = [pod.labels[JOB] for pod in pods if host in ("", pod.host) and not pod.ending]
            job = existing[0] if existing else self._create(namespace, role, spec)
            try:
                pod = self._started(namespace, job)
            except NodeFull:
                pod = self._started(namespace, self._create(namespace, role, manifests.without_requests(spec)))
            return WorkerSession(self.api, pod)

        return self._workers.setdefault(f"{role} {host}", Worker(connect))

    def _create(self, namespace: str, role: str, spec: Json) -> str:
        job = manifests.job(f"{self.owner}-{role.partition('-')[0]}-", self.labels(role), spec)
        return str(self.api.request("POST", path_of("jobs", namespace), job)["metadata"]["name"])

    def _started(self, namespace: str, job: str) -> Pod:
        watch = self.watch(namespace)
        watch.wait_for(lambda: any(pod.running() or pod.cannot_start for pod in watch.labelled({JOB: job})), START_S)
        for pod in watch.labelled({JOB: job}):
            if pod.running():
                return pod
            failure = NodeFull if pod.status.get("reason") == "OutOfcpu" else RuntimeUnusable
            raise failure(f"the pod {pod.name} with the image {self.settings.image} did not start: {pod.trouble}")
        raise RuntimeUnusable(f"the job {job} got no pod; see 'kubectl get events --namespace {namespace}'")

    def launch(
        self, role: str, place: Json, argv: Sequence[str], mounts: Sequence[Path], log: Path, env: Mapping[str, str]
    ) -> PodProgram:
        """Start a program beside the targets. Its ``role`` ends with its zone, as in ``client-a``."""
        namespace = self.settings.namespace
        job = self._create(namespace, role, manifests.client(self.settings, place, list(map(str, mounts))))
        worker = self._workers[job] = Worker(partial(WorkerSession, self.api, self._started(namespace, job)))

        def remove() -> None:
            with suppress(ApiError):  # it is tried again at the end
                self.api.delete(path_of("jobs", namespace, job), propagationPolicy="Background")

        program = PodProgram(worker, role.partition("-")[2], log, remove)
        program.start(argv, mounts, env)
        return program

    def process(self, pod: Pod | None, container: str = "") -> Process | None:
        """A container's first process. The agent is asked, because the API learns of an exit only seconds later."""
        if pod is None or not (name := pod.running(container)):
            return None
        if name not in self._processes:
            self._processes[name] = self.agent(pod.host).call("oldest_process", name=name)
        found = self._processes[name]
        if found and self.agent(pod.host).call("alive", process=found):
            return Process(*found)
        return None

    def close(self) -> None:
        self._closing.set()
        for worker in list(self._workers.values()):
            worker.close()

    # What the owner has created.

    def created(self, *resources: str) -> list[str]:
        """The API paths of its workers, and of its other ``resources``."""
        settings = self.settings
        namespaces = [settings.namespace]
        if settings.agents or settings.allow_cordon:
            namespaces.append(settings.agent_namespace)
        places: list[tuple[str, str]] = []
        if settings.image:  # without it there are no workers, and no permission to list jobs
            places += product(("jobs", "pods"), namespaces)
        places += product(resources, [settings.namespace])
        paths = []
        for resource, namespace in places:
            for item in self.api.items(resource, namespace, labelSelector=f"{OWNER}={self.owner}"):
                paths.append(path_of(resource, namespace, item["metadata"]["name"]))
        return paths

    def remove(self, *resources: str) -> None:
        """Delete all that :meth:`created` lists, and wait until it is gone."""
        deleted: set[str] = set()
        deadline = time.monotonic() + REMOVAL_S
        while left := self.created(*resources):
            if time.monotonic() > deadline:
                raise RuntimeFailed(f"deleted, but still there, perhaps because a node is down: {', '.join(left[:5])}")
            for path in left:
                if path not in deleted:
                    self.api.delete(path, propagationPolicy="Background")
                    deleted.add(path)
            time.sleep(0.5)
