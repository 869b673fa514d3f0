"""Builds the Kubernetes manifests of the pods and Jobs that Blackstart creates in a cluster. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from chaos.kubernetes.api import Json
from chaos.kubernetes.settings import Kubernetes

ACCOUNT = "blackstart-agent"
USER = 65532
AGENT_CPU = "100m"
"""More than an agent uses. With no request it starves on a busy node: faults come late, and sound pods seem down."""
CAPABILITIES = (
    *("SYS_ADMIN", "SYS_PTRACE", "SYS_CHROOT"),  # to enter a target's namespaces, and to shut its file system down
    *("NET_ADMIN", "NET_RAW", "NET_BIND_SERVICE"),  # nftables, netem, iptables, and a trial name server
    *("KILL", "DAC_OVERRIDE", "SETUID", "SETGID"),  # targets run as other users
)
_RUN = "import sys,runpy,blackstart.__main__ as b;b.expose();runpy.run_module(sys.argv.pop(1),run_name='__main__')"


def module(name: str, *arguments: str) -> list[str]:
    """The command that runs one of our modules in the image."""
    return ["python", "-c", _RUN, name, *arguments]


WORKER = module("chaos.kubernetes.worker")


def manifest(kind: str, metadata: Json, version: str = "v1", **fields: object) -> Json:
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def pod_spec(settings: Kubernetes, command: Sequence[str], volumes: Mapping[str, Json], **more: object) -> Json:
    """A pod that the Pod Security level ``restricted`` admits. ``volumes`` are by mount point."""
    container = {
        "name": "main",
        "image": settings.image,
        "command": list(command),
        "volumeMounts": [{"name": f"v{n}", "mountPath": path} for n, path in enumerate(volumes)],
        "resources": {"requests": {"cpu": "20m", "memory": "64Mi"}},
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        "terminationMessagePolicy": "FallbackToLogsOnError",
    }
    user = {"runAsNonRoot": True, "runAsUser": USER, "runAsGroup": USER, "fsGroup": USER}
    return {
        "containers": [container],
        "volumes": [{"name": f"v{n}", **source} for n, source in enumerate(volumes.values())],
        "restartPolicy": "Never",
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "securityContext": user | {"seccompProfile": {"type": "RuntimeDefault"}},
        **more,
    }


def client(settings: Kubernetes, place: Json, directories: Sequence[str] = ()) -> Json:
    """A worker for load or canaries. ``place`` selects its Kubernetes node."""
    return pod_spec(settings, WORKER, {path: {"emptyDir": {}} for path in ("/run", *directories)}, nodeSelector=place)


def uncordoner(settings: Kubernetes) -> Json:
    """A worker without privileges on its node that may use the API."""
    rights = {"serviceAccountName": ACCOUNT, "automountServiceAccountToken": True}
    return client(settings, {}) | rights | {"tolerations": [{"operator": "Exists"}]}


def agent(settings: Kubernetes, host: str) -> Json:
    """A worker that is root on a Kubernetes node."""
    unconfined = {"type": "Unconfined"}
    profiles = {"seccompProfile": unconfined, "appArmorProfile": unconfined, "seLinuxOptions": {"type": "spc_t"}}
    spec: Json = uncordoner(settings) | {
        "nodeName": host,
        "hostPID": True,
        "securityContext": {"runAsUser": 0, **profiles},
    }
    spec["volumes"].append({"name": "cgroups", "hostPath": {"path": "/sys/fs/cgroup"}})
    spec["containers"][0]["volumeMounts"].append({"name": "cgroups", "mountPath": "/sys/fs/cgroup"})
    spec["containers"][0]["securityContext"] = {"capabilities": {"drop": ["ALL"], "add": list(CAPABILITIES)}}
    spec["containers"][0]["resources"] = {"requests": {"cpu": AGENT_CPU}}
    return spec


def without_requests(spec: Json) -> Json:
    """The same pod for a full node. It gets only the CPU time that the others leave."""
    return spec | {"containers": [container | {"resources": {}} for container in spec["containers"]]}


def job(prefix: str, labels: Mapping[str, str], spec: Json) -> Json:
    """Runs a pod once, and is deleted with it when it ends."""
    once = {"backoffLimit": 0, "ttlSecondsAfterFinished": 2, "template": {"metadata": {"labels": labels}, "spec": spec}}
    return manifest("Job", {"generateName": prefix, "labels": labels}, "batch/v1", spec=once)
