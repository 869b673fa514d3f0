"""The ``rollout`` fault, which restarts a Deployment as ``kubectl rollout restart`` does."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime

from blackstart._shared.phrases import listed
from blackstart.change import Change, Effect, Lease
from blackstart.errors import FaultRefused
from blackstart.fault import Fault, Harm, NoOptions, Spec
from chaos.kubernetes.api import Json, path_of
from chaos.kubernetes.machine import Pods
from chaos.kubernetes.pods import Pod
from reports.judges.healing import ROLLOUT

RESTARTED_AT = "kubectl.kubernetes.io/restartedAt"
BEGIN_S = 30.0


class Rollout(Fault[NoOptions, Pods]):
    """The targets' Deployments replace all their pods. It ends when they have, and ``for`` is the limit of that."""

    name = ROLLOUT
    verb = "went through a rollout"
    undone = "nothing: the pod template keeps the time of the restart, as after kubectl"
    requires = (Pods,)
    disturbs = ()

    def harm(self) -> Harm:
        return "none"  # the Deployment's own strategy limits it

    def check(self, machine: Pods, spec: Spec) -> None:
        if not machine.site.settings.allow_rollout:
            hint = "To allow it, set 'allow-rollout: true' under 'kubernetes' in the target file."
            raise FaultRefused("a rollout changes the pod template", hint=hint)
        self._old: dict[str, list[Pod]] = {}
        for node in spec.targets:
            if (pod := machine.pod(node)) is None:
                raise FaultRefused(f"{node} has no pod at the moment")
            if not pod.workload.startswith("deployment/"):
                raise FaultRefused(f"{node} belongs to no Deployment", hint="Restart it with 'by: pod-evict'.")
            self._old.setdefault(pod.workload.partition("/")[2], []).append(pod)
        for name, deployment in self._deployments(machine).items():
            if deployment["spec"].get("paused"):
                raise FaultRefused(f"the rollout of {name} is paused")
            if not _is_finished(deployment):
                raise FaultRefused(f"{name} has not finished its last rollout, or lacks a pod")
            if deployment["spec"]["replicas"] > len(self._old[name]):
                raise FaultRefused(f"it would also replace pods of {name} that are no targets", hint="Select all.")

    def _deployments(self, machine: Pods) -> dict[str, Json]:
        by_name = {deployment["metadata"]["name"]: deployment for deployment in machine.site.items("deployments")}
        if missing := self._old.keys() - by_name.keys():
            raise FaultRefused(f"there is no Deployment {min(missing)}")
        return {name: by_name[name] for name in self._old}

    def prepare(self, machine: Pods, spec: Spec, lease: Lease) -> Change:
        self.check(machine, spec)
        site = machine.site
        self._known = set(site.watch().pods())

        def restart() -> str:
            annotations = {RESTARTED_AT: datetime.now(UTC).isoformat(timespec="seconds")}
            for name in self._old:
                patch = {"spec": {"template": {"metadata": {"annotations": annotations}}}}
                site.api.request("PATCH", path_of("deployments", site.settings.namespace, name), patch)
            return f"the rollout of {listed(list(self._old))} has begun"

        return Change(restart)

    def verify(self, machine: Pods, spec: Spec, lease: Lease) -> Effect:
        watch = machine.site.watch()

        def has_begun(name: str) -> bool:
            pods = [pod for pod in watch.pods().values() if pod.workload == f"deployment/{name}"]
            return any(pod.ending or pod.uid not in self._known for pod in pods)

        if watch.wait_for(lambda: all(map(has_begun, self._old)), BEGIN_S):
            return Effect("confirmed", "its pods are being replaced")
        return Effect("not-confirmed", f"no pod was created or deleted within {BEGIN_S:g} s")

    def _left(self, machine: Pods) -> list[str]:
        """The old pods that are still there. One that is terminating can still cost requests."""
        present = machine.site.watch().pods()
        return [pod.name for pods in self._old.values() for pod in pods if pod.uid in present]

    def is_over(self, machine: Pods) -> bool:
        return not self._left(machine) and all(map(_is_finished, self._deployments(machine).values()))

    def verify_end(self, machine: Pods, spec: Spec, lease: Lease, restarted: Sequence[str]) -> Effect:
        if self.is_over(machine):
            return Effect("confirmed", "all its pods were replaced, and the new ones are available")
        left = self._left(machine)
        why = f"{listed(left)} must still be replaced" if left else "not all new pods are available"
        return Effect("not-confirmed", f"the rollout has not finished in its time, and goes on: {why}")


def _is_finished(deployment: Json) -> bool:
    """As ``kubectl rollout status`` decides it."""
    status, wanted = deployment.get("status", {}), deployment["spec"]["replicas"]
    if status.get("observedGeneration", 0) < deployment["metadata"]["generation"]:
        return False
    return all(status.get(count, 0) == wanted for count in ("replicas", "updatedReplicas", "availableReplicas"))
