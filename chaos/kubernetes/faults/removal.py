"""The ``pod-delete`` and ``pod-evict`` faults, which remove a target's pod through the Kubernetes API.

Its workload replaces it at once; ``for`` is how long it counts as down.
"""

from __future__ import annotations

from abc import abstractmethod
from http import HTTPStatus

from pydantic import Field

from blackstart.change import Change, Effect, Lease, step
from blackstart.errors import FaultRefused
from blackstart.fault import Fault, Spec
from blackstart.options import Strict
from chaos.faults.fields import Duration
from chaos.kubernetes.api import Api, ApiError, Json
from chaos.kubernetes.machine import Pods
from chaos.kubernetes.pods import Pod, evict
from chaos.machines.linux import for_each

NOTICE_S = 30.0


class RemovalOptions(Strict):
    """Options of ``pod-delete`` and ``pod-evict``."""

    grace: Duration | None = Field(default=None, ge=1, description="from SIGTERM to SIGKILL; by default, the pod's own")


class Removal(Fault[RemovalOptions, Pods]):
    """The base of faults that remove pods through the Kubernetes API."""

    takes = RemovalOptions
    undone = "wait for the workloads to replace the pods"
    requires = (Pods,)
    ends_process = True
    replaces = True
    occupies = "process"

    @abstractmethod
    def remove(self, api: Api, pod: Pod, options: Json) -> None: ...

    def check(self, machine: Pods, spec: Spec) -> None:
        self._pods = {}
        for node in spec.targets:
            if (pod := machine.pod(node)) is None or pod.ending:
                raise FaultRefused(f"{node} has no pod at the moment")
            if not pod.controller:
                raise FaultRefused(f"no workload would replace the pod {pod.name}")
            self._pods[node] = pod

    def _grace_s(self, pod: Pod) -> int:
        return round(self.options.grace or pod.spec["terminationGracePeriodSeconds"])

    def prepare(self, machine: Pods, spec: Spec, lease: Lease) -> Change:
        removed: list[str] = []

        def remove(node: str) -> None:
            pod = self._pods[node]
            self.remove(
                machine.site.api, pod, {"preconditions": {"uid": pod.uid}, "gracePeriodSeconds": self._grace_s(pod)}
            )
            removed.append(pod.name)

        def remove_all() -> None:
            try:
                for_each(self._pods, remove)
            except FaultRefused as error:
                # A removal cannot be undone, so the user must learn of those that came before the refusal.
                done = [f"{name} {self.verb}" for name in sorted(removed)]
                raise FaultRefused("; ".join([*done, str(error)])) from None

        self.check(machine, spec)
        return Change(remove_all, [step("revive", nodes=spec.targets)])

    def verify(self, machine: Pods, spec: Spec, lease: Lease) -> Effect:
        def gone(node: str) -> Effect:
            pod, watch = self._pods[node], machine.site.watch()
            if watch.wait_for(lambda: pod.uid not in watch.pods(), self._grace_s(pod) + NOTICE_S):
                return Effect("confirmed", f"the pod {pod.name} with the UID {pod.uid} is gone")
            return Effect("not-confirmed", f"the pod {pod.name} is still terminating")

        return Effect.worst(for_each(self._pods, gone))

    def verify_end(self, *_: object, **__: object) -> None:
        """A replacement is expected."""


class PodDelete(Removal):
    """The targets' pods are deleted, and their workloads replace them."""

    name = "pod-delete"
    verb = "was deleted"

    def remove(self, api: Api, pod: Pod, options: Json) -> None:
        api.request("DELETE", pod.path(), options)


class PodEvict(Removal):
    """The targets' pods are evicted, as in a drain. Kubernetes refuses that beyond a disruption budget."""

    name = "pod-evict"
    verb = "was evicted"

    def remove(self, api: Api, pod: Pod, options: Json) -> None:
        try:
            evict(api, pod, options)
        except ApiError as error:
            if error.status == HTTPStatus.TOO_MANY_REQUESTS:
                raise FaultRefused(f"{pod.name} was not evicted: {error}") from None
            raise
