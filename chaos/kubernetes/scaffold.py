"""Generates a target file and first playbooks for the workloads of a Kubernetes namespace, which it only reads."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from contextlib import closing

from blackstart.errors import InputError
from chaos.kubernetes.discovery import pods_of, workloads
from chaos.kubernetes.machine import unfit
from chaos.kubernetes.permissions import require_namespace
from chaos.kubernetes.settings import Kubernetes, from_flags
from chaos.kubernetes.site import Site

TARGETS = """# Only the pods named here are ever touched. 'blackstart schema targets --fields' lists every field.
kubernetes:
  context: {context}
  namespace: {namespace}
  # Without Blackstart's image, pods can only be deleted and evicted. With it, agents run as root on their nodes.
  {image}
nodes:
{nodes}
# With a load, the verdict also covers requests and acknowledged writes. One of:
# load: {{client: redis, select: role={role}}}
# load: {{urls: ["http://{role}/"]}}
"""
PLAYBOOK = """title: A pod of {role} is evicted
load: {{rate: 30}}  # sent only if the target file has a load
steady-state-hypothesis:
  within: 2m
  probes:
    - {{name: healthy, query: redundancy, tolerance: ">= 1"}}
    # With a load: - {{name: served, query: availability, tolerance: ">= 0.99", mode: during}}
targets:
  victim: {{select: role={role}, mode: one}}  # or a zone (az={zone}), or a Kubernetes node (rack={host})
method:
  - {{action: pod-evict, targets: victim, for: 10s}}
report: {{before: 5s, after: 5s}}
"""


def files(settings: Kubernetes) -> Iterator[tuple[str, str]]:
    """Names and contents; the target file first."""
    lines = []
    playbooks: dict[str, str] = {}
    with closing(Site(settings, "")) as site:
        require_namespace(site.api, settings.namespace)
        for workload, selector in workloads(site).items():
            pods = [pod for pod in pods_of(site, selector, workload) if pod.host]
            why_not = unfit(pods[0]) if pods else "it has no running pod"
            if why_not:
                lines.append(f"  # {workload} is left out: {why_not}")
                continue
            role = workload.partition("/")[2]
            if role in playbooks or role == "client":  # taken by a workload of another kind, or by the load
                role = workload.replace("/", "-")
            zones = [site.zone_of(pod.host) for pod in pods]
            claims = ", ".join(pods[0].claims()) or "none"
            comment = f"zones: {', '.join(zones)}; claims: {claims}"
            lines.append(f"  {json.dumps(role)}: {{workload: {workload}}}  # {comment}")
            playbooks[role] = PLAYBOOK.format(role=role, zone=zones[0], host=pods[0].host)
    if not playbooks:
        raise InputError(f"no workload in the namespace {settings.namespace} has a pod that can be a target")
    image = "# image: REGISTRY/blackstart:TAG"
    if settings.image:
        image = f"image: {json.dumps(settings.image)}"
    where = {"context": json.dumps(settings.context), "namespace": json.dumps(settings.namespace)}
    yield "targets.yaml", TARGETS.format(**where, image=image, nodes="\n".join(lines), role=min(playbooks))
    for role, text in playbooks.items():
        yield f"evict.{role}.yaml", text


def first_files(flags: Mapping[str, str]) -> dict[str, str]:
    """For ``init``: a target file and then playbooks for the namespace that its flags name, by file name."""
    if not flags.keys() >= {"context", "namespace"}:
        raise InputError("for Kubernetes, give --context and --namespace")
    return dict(files(from_flags(flags["context"], flags["namespace"], flags.get("image"))))
