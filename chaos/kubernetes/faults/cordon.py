"""The fault that cordons a Kubernetes node, so that no new pod is scheduled on it.

It affects everybody who uses the cluster, so a pod there holds the undo.
"""

from __future__ import annotations

from blackstart.change import Change, Effect, Lease, step
from blackstart.errors import FaultRefused
from blackstart.fault import Fault, Harm, NoOptions, Spec
from chaos.kubernetes.api import path_of
from chaos.kubernetes.machine import Pods


class NodeCordon(Fault[NoOptions, Pods]):
    """The Kubernetes nodes of the targets take no new pods, from anybody. With ``pod-evict`` it is a drain."""

    name = "node-cordon"
    verb = "had its Kubernetes node cordoned"
    undone = "uncordon the Kubernetes nodes; a pod in the cluster does so if the controller dies"
    requires = (Pods,)
    needs_process = False

    def harm(self) -> Harm:
        return "none"

    def _cordoned(self, machine: Pods) -> list[str]:
        return [
            host
            for host, path in self._paths.items()
            if machine.site.api.request("GET", path)["spec"].get("unschedulable")
        ]

    def check(self, machine: Pods, spec: Spec) -> None:
        if not machine.site.settings.allow_cordon:
            hint = "To allow it, add 'allow-cordon: true' under 'kubernetes' in the target file."
            raise FaultRefused("a cordon affects the pods of other people too", hint=hint)
        self._paths = {host: path_of("nodes", "", host) for host in map(machine.host_name, spec.targets)}
        if already := self._cordoned(machine):
            raise FaultRefused(f"{already[0]} is cordoned already, and the undo would end that")

    def prepare(self, machine: Pods, spec: Spec, lease: Lease) -> Change:
        self.check(machine, spec)
        worker = machine.site.uncordoner()
        tag = f"{machine.id}_{lease.id}"
        paths = self._paths.values()
        schedulable = {"spec": {"unschedulable": None}}
        undo = [step("api_request", method="PATCH", path=path, body=schedulable) for path in paths]

        def cordon() -> str:
            with worker.pinned():
                worker.call("arm", tag=tag, undo=undo, lease_s=lease.seconds)
                for path in paths:  # by the worker, which proves that it may undo it
                    worker.call("api_request", method="PATCH", path=path, body={"spec": {"unschedulable": True}})
            return f"cordoned {', '.join(self._paths)}"

        return Change(
            cordon,
            [step("uncordon", requests=undo, tag=tag)],
            lambda: worker.call("extend", tag=tag, lease_s=lease.seconds),
        )

    def verify(self, machine: Pods, spec: Spec, lease: Lease) -> Effect:
        cordoned = self._cordoned(machine)
        return Effect.of(len(cordoned) == len(self._paths), f"unschedulable: {', '.join(cordoned) or 'no node'}")

    def verify_end(self, machine: Pods, spec: Spec, lease: Lease, restarted: object) -> Effect | None:
        effect = self.verify(machine, spec, lease)
        return None if effect.state == "confirmed" else effect
