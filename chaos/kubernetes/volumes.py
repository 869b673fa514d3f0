"""Checks a pod's volume as far as the Kubernetes API describes it. Only an agent can see the rest."""

from __future__ import annotations

from chaos.kubernetes.api import path_of
from chaos.kubernetes.pods import Pod
from chaos.kubernetes.site import Site

DIRECTORIES = {"hostPath", "nfs", "cephfs", "azureFile", "glusterfs"}
"""Sources of persistent volumes that are never block devices."""


def _claims(pod: Pod) -> dict[str, str]:
    """By the name of the pod's volume."""
    claims = {}
    for volume in pod.spec.get("volumes", ()):
        if source := volume.get("persistentVolumeClaim"):
            claims[volume["name"]] = source["claimName"]
    return claims


def unsuitable(site: Site, pod: Pod, container: str, path: str) -> str:
    """Why the claim at ``path`` cannot be an ext4 file system of the pod's own; empty if it may be one."""
    if path not in pod.claims(container):
        return f"its pod mounts no claim at {path}"
    mounts = pod.container(container)["volumeMounts"]
    mount = next(mount for mount in mounts if mount["mountPath"].rstrip("/") == path)
    claim = _claims(pod)[mount["name"]]
    if mount.get("subPath") or mount.get("subPathExpr"):
        return f"it mounts only a subPath of the claim {claim}"
    for other in site.watch().pods().values():
        if other.uid != pod.uid and not other.ending and claim in _claims(other).values():
            return f"the pod {other.name} has the claim {claim} too"
    name = site.api.request("GET", path_of("persistentvolumeclaims", pod.namespace, claim))["spec"]["volumeName"]
    for kind, source in site.api.request("GET", path_of("persistentvolumes", "", name))["spec"].items():
        if kind in DIRECTORIES:
            return f"the volume {name} is a directory ({kind}), not a block device"
        if isinstance(source, dict) and (source.get("fsType") or "ext4") != "ext4":
            return f"the volume {name} is {source['fsType']}, not ext4"
    return ""
