"""Pods as the API describes them, and a view of a namespace that keeps itself up to date."""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import TypeVar

from chaos.kubernetes.api import TIMEOUT_S, Api, ApiError, Json, path_of

ZONE, HOSTNAME = "topology.kubernetes.io/zone", "kubernetes.io/hostname"
OWNER, ROLE = "blackstart/owner", "blackstart/role"
"""The labels of all that Blackstart creates."""
WATCH_S, STALE_S = 20, 10.0
HOPELESS = ("ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "CreateContainerConfigError")
T = TypeVar("T")


def selects(selector: Json | None, labels: Mapping[str, str]) -> bool:
    """Evaluate a label selector. An empty one matches everything, and None nothing."""

    def holds(term: Json) -> bool:
        found = labels.get(term["key"]) in term["values"] if term.get("values") else term["key"] in labels
        return found == (term["operator"] in ("In", "Exists"))

    if selector is None:
        return False
    return selector.get("matchLabels", {}).items() <= labels.items() and all(
        map(holds, selector.get("matchExpressions", ()))
    )


@dataclass(frozen=True)
class Pod:
    name: str
    namespace: str
    uid: str
    labels: Mapping[str, str]
    host: str
    """Its Kubernetes node. Elsewhere in Blackstart, a node is a target."""
    address: str
    ending: bool
    """It is being deleted, or has finished."""
    controller: str
    """The kind of the workload that would replace it, if any."""
    workload: str
    """Such as ``deployment/web``."""
    main_container: str
    spec: Json
    status: Json

    @classmethod
    def of(cls, item: Json) -> Pod:
        meta, spec, status = item["metadata"], item["spec"], item.get("status", {})
        owners = (it for it in meta.get("ownerReferences", ()) if it.get("controller") and it["kind"] != "Job")
        kind, name = next(((it["kind"], it["name"]) for it in owners), ("", ""))
        workload = f"deployment/{name.rpartition('-')[0]}" if kind == "ReplicaSet" else f"{kind.lower()}/{name}"
        default = meta.get("annotations", {}).get("kubectl.kubernetes.io/default-container")
        return cls(
            meta["name"], meta["namespace"], meta["uid"], meta.get("labels", {}), spec.get("nodeName", ""),
            status.get("podIP", ""), "deletionTimestamp" in meta or status.get("phase") in ("Succeeded", "Failed"),
            kind, workload, default or spec["containers"][0]["name"], spec, status,
        )  # fmt: skip

    def belongs_to(self, selector: Json, workload: str) -> bool:
        """The selectors of workloads may overlap, so if one is named, it must own the pod."""
        return selects(selector, self.labels) and workload in ("", self.workload)

    def path(self, *rest: str) -> str:
        return path_of("pods", self.namespace, self.name, *rest)

    def container(self, name: str = "") -> Json:
        """The specification of a container, by default the main one; empty if there is none of that name."""
        return next((it for it in self.spec["containers"] if it["name"] == (name or self.main_container)), {})

    def status_of(self, name: str = "") -> Json:
        statuses = self.status.get("containerStatuses", ())
        return next((it for it in statuses if it["name"] == (name or self.main_container)), {"state": {}})

    def running(self, name: str = "") -> str:
        """The id of a container, if it runs as far as its node has last said."""
        status = self.status_of(name)
        return str(status["containerID"]).rpartition("/")[2] if "running" in status["state"] else ""

    @property
    def ready(self) -> bool:
        """By its condition: on a node that is down, its containers still count as ready."""
        return not self.ending and any(
            (it["type"], it["status"]) == ("Ready", "True") for it in self.status.get("conditions", ())
        )

    @property
    def trouble(self) -> str:
        """Why it is not ready."""
        states = [it for one in self.status.get("containerStatuses", ()) for it in one["state"].values()]
        unmet = [it for it in self.status.get("conditions", ()) if it["status"] != "True"]
        cause = next((it for it in (self.status, *states, *unmet) if "reason" in it), {})
        return ": ".join(filter(None, map(cause.get, ("reason", "message")))) or "its node does not report it as ready"

    @property
    def cannot_start(self) -> bool:
        return self.ending or self.trouble.startswith(HOPELESS)

    def claims(self, name: str = "") -> list[str]:
        """Where a container mounts persistent volumes for writing."""
        claimed = {it["name"] for it in self.spec.get("volumes", ()) if "persistentVolumeClaim" in it}
        mounts = self.container(name).get("volumeMounts", ())
        return [it["mountPath"].rstrip("/") for it in mounts if it["name"] in claimed and not it.get("readOnly")]


class PodWatch:
    """The pods of a namespace. If the API server stays unreachable it raises, rather than show an old state."""

    def __init__(self, api: Api, namespace: str, closing: threading.Event) -> None:
        self._api, self._path, self._closing = api, path_of("pods", namespace), closing
        self._changed = threading.Condition()
        self._error = ""
        self._list()
        threading.Thread(target=self._follow, name=f"pods of {namespace}", daemon=True).start()

    def pods(self) -> Mapping[str, Pod]:
        """By UID."""
        if self._error:
            raise ApiError(self._error)
        return self._pods

    def labelled(self, labels: Mapping[str, str]) -> list[Pod]:
        return [pod for pod in self.pods().values() if labels.items() <= pod.labels.items()]

    def wait_for(self, condition: Callable[[], T], limit_s: float) -> T:
        """Return the first result of ``condition`` that is true, or its last."""
        with self._changed:
            return self._changed.wait_for(condition, limit_s)

    def _list(self) -> None:
        listed = self._api.request("GET", self._path)
        self._publish({pod.uid: pod for pod in map(Pod.of, listed["items"])}, listed)

    def _publish(self, pods: dict[str, Pod], source: Json) -> None:
        with self._changed:
            self._pods, self._version, self._error = pods, source["metadata"]["resourceVersion"], ""
            self._changed.notify_all()

    def _watch(self) -> None:
        query = {"watch": 1, "resourceVersion": self._version, "timeoutSeconds": WATCH_S}
        for event in map(json.loads, self._api.lines(self._path, WATCH_S + TIMEOUT_S, **query)):
            if event["type"] == "ERROR":  # the version is too old
                raise ApiError(event["object"]["message"])
            pod = Pod.of(event["object"])
            pods = self._pods | {pod.uid: pod}
            if event["type"] == "DELETED":
                del pods[pod.uid]
            self._publish(pods, event["object"])

    def _follow(self) -> None:
        while not self._closing.is_set():
            try:
                self._watch()
            except Exception:  # load balancers cut long requests, so only a failed listing counts
                self._list_again()

    def _list_again(self) -> None:
        deadline = time.monotonic() + STALE_S
        while not self._closing.wait(0.5):
            try:
                self._list()
                return
            except Exception as error:
                self._error = str(error) if time.monotonic() > deadline else ""
