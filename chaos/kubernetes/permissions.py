"""What a game day needs in a cluster: one list, which is both checked and printed as RBAC."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from http import HTTPStatus
from typing import NamedTuple

from blackstart._shared.documents.problems import suggest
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
AGENT: Rules = {"pods": "delete", "deployments/scale": "patch"}
DATABASE: Rules = {"pods/log": "get"} | dict.fromkeys(
    ("services", "secrets", "persistentvolumeclaims"), "create list delete"
)


class Requirement(NamedTuple):
    what: str
    problem: str


def _uses_agent_namespace(settings: Kubernetes) -> bool:
    return settings.has_agents or settings.allow_cordon


def _agent_rules(settings: Kubernetes, own: Rules) -> dict[str, Rules]:
    """Those of the agents' account, by namespace. The cluster as a whole has no name."""
    found = {settings.namespace: AGENT} if settings.has_agents and own is TARGETS else {}
    return found | ({"": {"nodes": "patch"}} if settings.allow_cordon else {})


def _rules(settings: Kubernetes, own: Rules) -> dict[str, Rules]:
    """The controller's, by namespace."""
    found = {"": {"nodes": "get list"}, settings.namespace: own | (WORKERS if settings.image else {})}
    if settings.has_agents and own is TARGETS:
        found[""]["persistentvolumes"] = found[settings.namespace]["persistentvolumeclaims"] = "get"
    for namespace in _agent_rules(settings, own):
        found[namespace][_reviews(namespace)] = "create"
    return found | ({settings.agent_namespace: WORKERS} if _uses_agent_namespace(settings) else {})


def _reviews(namespace: str) -> str:
    """The resource that tells what another account may do."""
    return "localsubjectaccessreviews" if namespace else "subjectaccessreviews"


def _group(resource: str) -> str:
    return GROUPS.get(resource.partition("/")[0], "")


def _denied(api: Api, namespace: str, rules: Rules, subject: Json) -> str:
    """What the subject may not do. An empty one is the caller."""
    path = path_of(_reviews(namespace), namespace) if subject else path_of("selfsubjectaccessreviews")

    def allowed(verb: str, resource: str) -> bool:
        name, _, part = resource.partition("/")
        asked = {"namespace": namespace, "verb": verb, "group": _group(name), "resource": name, "subresource": part}
        return bool(api.request("POST", path, {"spec": {"resourceAttributes": asked, **subject}})["status"]["allowed"])

    answers = for_each(((verb, it) for it in rules for verb in rules[it].split()), lambda it: allowed(*it))
    return ", ".join(" ".join(it) for it in answers if not answers[it])


def _agent_problem(api: Api, home: str, namespace: str, rules: Rules) -> str:
    groups = ["system:authenticated", "system:serviceaccounts", f"system:serviceaccounts:{home}"]
    try:
        denied = _denied(api, namespace, rules, {"user": f"system:serviceaccount:{home}:{ACCOUNT}", "groups": groups})
    except ApiError as error:
        if error.status != HTTPStatus.FORBIDDEN:
            raise
        return f"they cannot be checked, since you may not create {_reviews(namespace)}"
    return denied and f"the account {home}/{ACCOUNT} may not {denied}"


def require_namespace(api: Api, namespace: str) -> None:
    """Raise :class:`InputError` if it is known not to exist. Not every account may ask."""
    with suppress(ApiError):
        if namespace not in (known := [it["metadata"]["name"] for it in api.items("namespaces")]):
            raise InputError(
                f"there is no namespace '{namespace}' in the context {api.context}{suggest(namespace, known)}",
                hint="'kubectl get namespaces' lists them.",
            )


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
        if own is TARGETS:  # that of our cluster is created with the roles
            require_namespace(api, settings.namespace)
        for namespace, rules in _rules(settings, own).items():
            denied = _denied(api, namespace, rules, {})
            doubt = "; is the namespace spelt correctly?" * (namespace == settings.namespace and "watch pods" in denied)
            yield Requirement(f"permissions in {namespace or 'the cluster'}", denied and f"you may not {denied}{doubt}")
        for namespace, rules in _agent_rules(settings, own).items():
            problem = _agent_problem(api, settings.agent_namespace, namespace, rules)
            yield Requirement(f"the agents' permissions in {namespace or 'the cluster'}", problem)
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
        if own is TARGETS and all("agents" in what for what in unmet):
            hint += " To delete and evict pods, 'agents: false' under 'kubernetes' is enough."
        raise InputError(
            "\n".join(f"{what}: {why}" for what, why in unmet.items()), hint=None if "the API server" in unmet else hint
        )


def _granted(name: str, namespace: str, rules: Rules, subject: Json) -> Iterator[Json]:
    kind, meta = ("Role", {"name": name, "namespace": namespace}) if namespace else ("ClusterRole", {"name": name})
    listed = [{"apiGroups": [_group(it)], "resources": [it], "verbs": rules[it].split()} for it in rules]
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
        for namespace, rules in _agent_rules(settings, own).items():
            role = ACCOUNT if namespace else f"{settings.agent_namespace}-cordon"
            yield from _granted(role, namespace, rules, {"kind": "ServiceAccount", **account})
    # Not beside the targets if it can start agents: whoever can create a pod there could use its token.
    home = settings.agent_namespace if _uses_agent_namespace(settings) else settings.namespace
    name = f"blackstart-{settings.namespace}"
    yield manifest("ServiceAccount", account := {"name": name, "namespace": home})
    for namespace, rules in _rules(settings, own).items():
        yield from _granted(name, namespace, rules, {"kind": "ServiceAccount", **account})
