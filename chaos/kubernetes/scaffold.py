"""Generates a target file and first playbooks for the workloads of a Kubernetes namespace, which it only reads."""

from __future__ import annotations

import json
import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing

from blackstart.errors import InputError
from chaos.kubernetes.api import Json
from chaos.kubernetes.discovery import STORAGE, pods_of, workloads
from chaos.kubernetes.machine import unfit
from chaos.kubernetes.permissions import require_namespace
from chaos.kubernetes.pods import Pod, lag_s, selects
from chaos.kubernetes.settings import Kubernetes, from_flags
from chaos.kubernetes.site import Site
from loadgen.journey.site import origin_of

SLACK_S, START_S = 5, 30
"""Added to what the probes' settings allow: for the kubelet's report, and for a container's start."""
TARGETS = """# Only the pods named here are ever touched. 'blackstart schema targets --fields' lists every field.
kubernetes:
  context: {context}
  namespace: {namespace}
  # Without Blackstart's image, pods can only be replaced. With it, agents run as root on their nodes.
  {image}
  allow-rollout: ${{ALLOW_ROLLOUT:-false}}  # a rollout changes a Deployment's pod template
  # restart-before-reading: [{workload}]  # with a journey: caches that could hide a lost write
nodes:
{nodes}
# With a load, the verdict also covers requests. A 'client', or 'init --journey FILE', also finds lost writes.
{load}
"""
PLAYBOOK = """{comment}title: {title}
load: {{rate: 30}}  # sent only if the target file has a load
steady-state-hypothesis:
  within: 2m
  probes:
    - {{name: healthy, query: redundancy, tolerance: ">= 1"}}
    {served}
targets:
  victim: {victim}
method:
  - {action}
{expect}report: {{before: 5s, after: 5s}}
"""
SERVED_LATER = '# With a load: - {name: served, query: availability, tolerance: ">= 0.99", mode: during}'
SERVED_ALWAYS = '- {name: served, query: availability, tolerance: ">= 1", mode: continuous}'


def files(settings: Kubernetes, journeys: Sequence[str] = ()) -> Iterator[tuple[str, str]]:
    """Names and contents; the target file first."""
    lines = []
    samples: dict[str, Pod] = {}
    with closing(Site(settings, "")) as site:
        require_namespace(site.api, settings.namespace)
        for workload, selector in workloads(site).items():
            pods = [pod for pod in pods_of(site, selector, workload) if pod.host]
            why_not = unfit(pods[0]) if pods else "it has no running pod"
            if why_not:
                lines.append(f"  # {workload} is left out: {why_not}")
                continue
            role = workload.partition("/")[2]
            if role in samples or role == "client":  # taken by a workload of another kind, or by the load
                role = workload.replace("/", "-")
            lines.append(_entry(role, pods[0], [site.zone_of(pod.host) for pod in pods]))
            samples[role] = pods[0]
        services = site.items("services")
    if not samples:
        raise InputError(f"no workload in the namespace {settings.namespace} has a pod that can be a target")
    urls = {role: url for role, pod in samples.items() if (url := _url_of(pod, services))}
    load = _load(settings, list(urls.values()), journeys)
    yield "targets.yaml", _target_file(settings, lines, samples[min(samples)].workload, load)
    for role, pod in samples.items():
        yield from _playbooks(role, pod, has_agents=settings.has_agents, is_requested=role in urls)


def _entry(role: str, pod: Pod, zones: Sequence[str]) -> str:
    data = f"claims: {', '.join(pod.claims()) or 'none'}"
    if not pod.claims() and pod.has_volume_of(STORAGE):
        data += "; if its volumes keep nothing, add 'data: none' for power-off"
    return f"  {json.dumps(role)}: {{workload: {pod.workload}}}  # zones: {', '.join(zones)}; {data}"


def _url_of(pod: Pod, services: Sequence[Json]) -> str:
    """Where a Service offers what a pod's own HTTP probe requests; empty if none does."""
    container = pod.container()
    numbers = {port.get("name"): port["containerPort"] for port in container.get("ports", ())}
    # That of readiness may fail on purpose while the pod drains.
    probes = (container.get(kind, {}).get("httpGet") for kind in ("livenessProbe", "readinessProbe"))
    for probe in filter(None, probes):
        for service in services:
            selector = service["spec"].get("selector")
            if probe.get("scheme", "HTTP") != "HTTP" or not (
                selector and selects({"matchLabels": selector}, pod.labels)
            ):
                continue
            for port in service["spec"].get("ports", ()):
                if numbers.get(port["targetPort"], port["targetPort"]) == numbers.get(probe["port"], probe["port"]):
                    host = f"{service['metadata']['name']}:{port['port']}".removesuffix(":80")
                    return f"http://{host}/{probe.get('path', '').lstrip('/')}"
    return ""


def _load(settings: Kubernetes, urls: Sequence[str], journeys: Sequence[str]) -> str:
    """The target file's line, as a comment if it cannot work yet."""
    urls_or_example = list(urls) or ["http://SERVICE/"]
    load = f"load: {{urls: {json.dumps(urls_or_example)}}}"
    if journeys:
        load = f"load: {{journey: {json.dumps(list(journeys))}, host: {json.dumps(origin_of(urls_or_example[0]))}}}"
    if not urls:
        return f"# {load}  # no pod has an HTTP probe that would show one"
    if not settings.image:
        return f"# {load}  # it runs in the cluster, and so needs the image"
    return load


def _target_file(settings: Kubernetes, nodes: Sequence[str], workload: str, load: str) -> str:
    image = f"image: {json.dumps(settings.image)}" if settings.image else "# image: REGISTRY/blackstart:TAG"
    where = {"context": json.dumps(settings.context), "namespace": json.dumps(settings.namespace)}
    return TARGETS.format(**where, image=image, nodes="\n".join(nodes), workload=workload, load=load)


def _playbooks(role: str, pod: Pod, *, has_agents: bool, is_requested: bool) -> Iterator[tuple[str, str]]:
    def playbook(title: str, action: str, **more: str) -> str:
        one = f"{{select: role={role}, mode: one}}  # or a zone (az=NAME), or a Kubernetes node (rack={pod.host})"
        usual = {"comment": "", "served": SERVED_LATER, "victim": one, "expect": ""}
        return PLAYBOOK.format(title=title, action=action, **usual | more)

    yield (
        f"evict.{role}.yaml",
        playbook(f"A pod of {role} is evicted", "{action: pod-evict, targets: victim, for: 10s}"),
    )
    if pod.workload.startswith("deployment/"):
        text = playbook(
            f"{role} is rolled out again",
            "{name: the rollout, action: rolling-restart, targets: victim, with: {by: rollout}}",
            comment="# It changes the pod template. Allow that with --set ALLOW_ROLLOUT=true, or in the target file.\n",
            victim=f"{{select: role={role}}}",
            served=SERVED_ALWAYS if has_agents and is_requested else SERVED_LATER,
        )
        yield f"rollout.{role}.yaml", text
    if has_agents and (limits_s := _healing_limits_s(pod)):
        limits = ", ".join(f"{name}: {limit_s}s" for name, limit_s in limits_s.items())
        action = f"{{action: pause, targets: victim, for: {max(limits_s.values())}s}}"
        expect = f"expect:\n  healing: {{{limits}}}  # what its probes allow; write your own promise\n"
        yield f"hang.{role}.yaml", playbook(f"A pod of {role} hangs", action, expect=expect)
    if has_agents and len(pod.claims()) == 1:
        action = "{action: power-off, targets: victim, for: 5s}"
        yield f"power-off.{role}.yaml", playbook(f"A pod of {role} loses power", action)


def _healing_limits_s(pod: Pod) -> dict[str, int]:
    """By the fields of ``expect.healing``. The kernel answers a TCP probe even for a program that hangs."""
    container, limits_s = pod.container(), {}
    readiness, liveness = (container.get(kind) for kind in ("readinessProbe", "livenessProbe"))
    if readiness and "tcpSocket" not in readiness:
        limits_s["out-of-service"] = math.ceil(lag_s(readiness) + readiness["timeoutSeconds"]) + SLACK_S
    if liveness and "tcpSocket" not in liveness:
        noticed_s = liveness.get("initialDelaySeconds", 0) + lag_s(liveness) + liveness["timeoutSeconds"]
        limits_s["replaced"] = math.ceil(noticed_s) + pod.spec["terminationGracePeriodSeconds"] + START_S
    return limits_s


def first_files(flags: Mapping[str, str], journeys: Sequence[str]) -> dict[str, str]:
    """For ``init``: a target file and then playbooks for the namespace that its flags name, by file name.

    ``journeys`` are paths from the target file's directory.
    """
    if not flags.keys() >= {"context", "namespace"}:
        raise InputError("for Kubernetes, give --context and --namespace")
    return dict(files(from_flags(flags["context"], flags["namespace"], flags.get("image")), journeys))
