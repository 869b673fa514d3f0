"""What a game day needs in a cluster: one list, which is both checked and printed as RBAC."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from blackstart.errors import InputError
from chaos.kubernetes import manifests
from chaos.kubernetes.api import GROUPS, Api, ApiError, Json, path_of
from chaos.kubernetes.manifests import ACCOUNT, manifest
from chaos.kubernetes.settings import Kubernetes
from chaos.machines.linux import for_each

RBAC = "rbac.authorization.k8s.io"
Rules = dict[str, str]
"""Verbs by resource."""
STREAM = "get create"
TARGETS: Rules = {
    "pods": "list watch delete", "pods/eviction": "create", "pods/log": "get", "pods/exec": STREAM,
    "pods/portforward": STREAM, "services": "list", "poddisruptionbudgets": "list", "statefulsets": "list",
    "deployments": "list", "daemonsets": "list",
}  # fmt: skip
WORKERS: Rules = {"jobs": "create list delete", "pods": "list watch delete create", "pods/exec": STREAM}
DATABASE: Rules = {"pods/log": "get"} | dict.fromkeys(
    ("services", "secrets", "persistentvolumeclaims"), "create list delete"
)


class Requirement(NamedTuple):
    what: str
    problem: str


def _uses_agent_namespace(settings: Kubernetes) -> bool:
    return settings.has_agents or settings.allow_cordon


def _rules(settings: Kubernetes, own: Rules) -> dict[str, Rules]:
    """The controller's, by namespace. The cluster as a whole has no name."""
    found = {"": {"nodes": "get list"}, settings.namespace: own | (WORKERS if settings.image else {})}
    return found | ({settings.agent_namespace: WORKERS} if _uses_agent_namespace(settings) else {})


def _allowed(api: Api, namespace: str, resource: str, verb: str) -> bool:
    name, _, subresource = resource.partition("/")
    asked = {"namespace": namespace, "verb": verb, "group": GROUPS.get(name, ""), "resource": name}
    review = {"spec": {"resourceAttributes": asked | {"subresource": subresource}}}
    return bool(api.request("POST", path_of("selfsubjectaccessreviews"), review)["status"]["allowed"])


def _admission(api: Api, namespace: str, spec: Json) -> str:
    """Why Pod Security, a quota or any other policy would refuse a pod. Creates nothing."""
    try:
        api.request(
            "POST", path_of("pods", namespace), manifest("Pod", {"name": "blackstart-trial"}, spec=spec), dryRun="All"
        )
    except ApiError as error:
        return str(error).partition(": ")[2]
    return ""


def requirements(api: Api, settings: Kubernetes, own: Rules) -> Iterator[Requirement]:
    try:
        yield Requirement(f"Kubernetes {api.request('GET', '/version')['gitVersion']} in context {api.context}", "")
        for namespace, rules in _rules(settings, own).items():
            asked = [(namespace, resource, verb) for resource, verbs in rules.items() for verb in verbs.split()]
            denied = [f"{it[2]} {it[1]}" for it, ok in for_each(asked, lambda it: _allowed(api, *it)).items() if not ok]
            yield Requirement(
                f"permissions in {namespace or 'the cluster'}", f"you may not {', '.join(denied)}" * bool(denied)
            )
    except ApiError as error:
        yield Requirement("the API server", str(error))
        return
    if settings.image:
        yield Requirement(
            f"load pods in {settings.namespace}", _admission(api, settings.namespace, manifests.client(settings, {}))
        )
    if _uses_agent_namespace(settings):
        spec = manifests.agent(settings, "") if settings.agents else manifests.uncordoner(settings)
        yield Requirement(f"agents in {settings.agent_namespace}", _admission(api, settings.agent_namespace, spec))


def require(api: Api, settings: Kubernetes, own: Rules, flags: str) -> None:
    """Raise :class:`InputError` with all that is missing. ``flags`` tell ``doctor`` the same settings."""
    if unmet := {it.what: it.problem for it in requirements(api, settings, own) if it.problem}:
        hint = f"'blackstart doctor {flags} --print-rbac' prints what an administrator has to apply."
        raise InputError(
            "\n".join(f"{what}: {why}" for what, why in unmet.items()), hint=None if "the API server" in unmet else hint
        )


def _granted(name: str, namespace: str, rules: Rules, subject: Json) -> Iterator[Json]:
    kind, meta = ("Role", {"name": name, "namespace": namespace}) if namespace else ("ClusterRole", {"name": name})
    listed = [{"apiGroups": [GROUPS.get(it, "")], "resources": [it], "verbs": rules[it].split()} for it in rules]
    yield manifest(kind, meta, f"{RBAC}/v1", rules=listed)
    yield manifest(
        f"{kind}Binding", meta, f"{RBAC}/v1", subjects=[subject], roleRef={"apiGroup": RBAC, "kind": kind, "name": name}
    )


def rbac(settings: Kubernetes, own: Rules) -> Iterator[Json]:
    """The agents' namespace and account, and an account with the least that a controller needs."""
    if own is DATABASE:
        yield manifest("Namespace", {"name": settings.namespace})
    if _uses_agent_namespace(settings):
        level = {"pod-security.kubernetes.io/enforce": "privileged" if settings.agents else "restricted"}
        yield manifest("Namespace", {"name": settings.agent_namespace, "labels": level})
        yield manifest("ServiceAccount", account := {"name": ACCOUNT, "namespace": settings.agent_namespace})
        if settings.agents:
            yield from _granted(ACCOUNT, settings.namespace, {"pods": "delete"}, {"kind": "ServiceAccount", **account})
        if settings.allow_cordon:
            yield from _granted(
                f"{settings.agent_namespace}-cordon", "", {"nodes": "patch"}, {"kind": "ServiceAccount", **account}
            )
    # Not beside the targets if it can start agents: whoever can create a pod there could use its token.
    home = settings.agent_namespace if _uses_agent_namespace(settings) else settings.namespace
    name = f"blackstart-{settings.namespace}"
    yield manifest("ServiceAccount", account := {"name": name, "namespace": home})
    for namespace, rules in _rules(settings, own).items():
        yield from _granted(name, namespace, rules, {"kind": "ServiceAccount", **account})
