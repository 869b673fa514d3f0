"""The Kubernetes settings of a target file: which cluster and namespace, and what may run there."""

from __future__ import annotations

from pydantic import Field, ValidationError, model_validator

from blackstart.errors import InputError
from blackstart.options import Strict
from chaos.faults.fields import Exact

NAMESPACE = r"^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$"


class Kubernetes(Strict):
    """The cluster and namespace of the pods. Nothing outside the namespace is ever a target."""

    context: Exact = Field(min_length=1, description="of the kubeconfig; the current one is never assumed")
    namespace: str = Field(pattern=NAMESPACE)
    kubeconfig: str | None = Field(default=None, description="by default $KUBECONFIG, or ~/.kube/config")
    image: str | None = Field(default=None, description="Blackstart's image, for agents, load and canaries")
    agents: bool = Field(default=True, description="with image: whether agents may run as root on the targets' nodes")
    agent_namespace: str = Field(default="blackstart-agents", pattern=NAMESPACE)
    allow_cordon: bool = Field(default=False, description="whether node-cordon may affect other people's pods")
    allow_rollout: bool = Field(default=False, description="whether a rollout may change a Deployment's pod template")
    restart_before_reading: list[Exact] = Field(
        default=[], description="workloads among the nodes, such as caches, to restart before a journey's last reads"
    )

    @model_validator(mode="after")
    def is_consistent(self) -> Kubernetes:
        if self.agent_namespace == self.namespace:
            raise ValueError("agents are root on their nodes, and need a namespace of their own")
        if self.allow_cordon and not self.image:
            raise ValueError("'allow-cordon' needs 'image', for the undo that runs in the cluster")
        return self

    @property
    def has_agents(self) -> bool:
        return bool(self.image) and self.agents


def from_flags(context: str, namespace: str | None, image: str | None) -> Kubernetes:
    """Without a namespace, that of our own cluster. Raises :class:`InputError`."""
    try:
        return Kubernetes(context=context, namespace=namespace or "blackstart", image=image)
    except ValidationError:
        raise InputError(
            f"the namespace '{namespace}' in the context '{context}' cannot hold targets",
            hint="Name a context, and a namespace of at most 63 lower-case letters, digits and hyphens. "
            "The agents' own namespace, blackstart-agents, is never a target.",
        ) from None
