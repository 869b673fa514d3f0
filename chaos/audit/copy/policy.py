"""Which keys of a Compose file a private copy keeps, replaces or leaves out. All others are refused. Pure.

A key is kept only if it cannot reach anything outside the container, whatever its value.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import PurePosixPath
from typing import Any

from chaos.audit.copy.project import Project, Service

KEPT = {
    "cap_add", "cap_drop", "command", "configs", "cpu_count", "cpu_percent", "cpu_period", "cpu_quota", "cpu_shares",
    "cpus", "cpuset", "dns_opt", "dns_search", "domainname", "entrypoint", "environment", "expose", "extra_hosts",
    "group_add", "hostname", "init", "mem_limit", "mem_reservation", "mem_swappiness", "memswap_limit", "pids_limit",
    "read_only", "restart", "scale", "secrets", "security_opt", "shm_size", "stdin_open", "stop_grace_period",
    "stop_signal", "sysctls", "tmpfs", "tty", "ulimits", "user", "working_dir",
}  # fmt: skip
REPLACED = {
    "build", "container_name", "depends_on", "deploy", "dns", "healthcheck", "image", "links", "networks", "platform",
    "volumes",
}  # fmt: skip
LEFT_OUT = {"annotations", "attach", "develop", "labels", "logging", "mac_address", "ports", "profiles", "pull_policy"}
"""Labels would attract the host's proxies and updaters, log drivers send from the host, and a pull moves a tag."""
HARMLESS: Mapping[str, tuple[object, ...]] = {
    "network_mode": ("bridge", "default"), "ipc": ("private", "shareable"), "cgroup": ("private",),
}  # fmt: skip
BUILD_KEPT = {
    "additional_contexts", "args", "context", "dockerfile", "dockerfile_inline", "extra_hosts", "secrets", "shm_size",
    "ssh", "target", "ulimits",
}  # fmt: skip
BUILD_LEFT_OUT = {"cache_from", "cache_to", "labels", "no_cache", "platforms", "provenance", "pull", "sbom", "tags"}
CAPABILITIES = {
    "AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "IPC_LOCK", "KILL", "MKNOD", "NET_BIND_SERVICE",
    "NET_RAW", "SETFCAP", "SETGID", "SETPCAP", "SETUID", "SYS_CHROOT", "SYS_NICE", "SYS_PTRACE", "SYS_RESOURCE",
}  # fmt: skip
SECTIONS = {"configs", "name", "networks", "secrets", "services", "version", "volumes"}
OF_THE_HOST = ("/dev", "/proc", "/run", "/sys", "/var/run", "/var/lib/docker")


def refusals(project: Project) -> Iterator[tuple[str, str]]:
    """Each service that cannot be copied safely, with the setting at fault."""
    yield from (("", key) for key in project.document if key not in SECTIONS and not key.startswith("x-"))
    for name, service in project.services.items():
        yield from ((name, setting) for setting in _refused(service, project))


def _refused(service: Service, project: Project) -> Iterator[str]:
    for key, value in service.items():
        known = key in KEPT | REPLACED | LEFT_OUT or key.startswith("x-") or value in HARMLESS.get(key, ())
        if value and not known:
            yield f"{key}: {value}" if isinstance(value, str) else key
    for key in service.get("build", {}).keys() - BUILD_KEPT - BUILD_LEFT_OUT:
        if not key.startswith("x-"):
            yield f"build.{key}"
    for capability in service.get("cap_add", ()):
        if capability.upper().removeprefix("CAP_") not in CAPABILITIES:
            yield f"cap_add: {capability}"
    yield from (f"security_opt: {it}" for it in service.get("security_opt", ()) if not it.startswith("no-new-priv"))
    if (service.get("deploy") or {}).get("resources", {}).get("reservations", {}).get("devices"):
        yield "deploy.resources.reservations.devices"
    for mount in service["volumes"]:
        if mount["type"] not in ("bind", "volume", "tmpfs"):
            yield f"volumes: type {mount['type']}"
        elif (mount.get("volume") or {}).get("subpath"):
            yield "volumes: subpath"
        elif mount["type"] == "bind" and _of_the_host(PurePosixPath(mount["source"])):
            yield f"volumes: {mount['source']}"
    for section in ("secrets", "configs"):
        yield from (
            f"{section}: {it} is external" for it, one in used(project, service, section) if one.get("external")
        )


def _of_the_host(path: PurePosixPath) -> bool:
    overlaps = any(path.is_relative_to(it) or PurePosixPath(it).is_relative_to(path) for it in OF_THE_HOST)
    return path.name == "docker.sock" or (overlaps and not path.is_relative_to("/run/media"))


def used(project: Project, service: Service, section: str) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """The secrets or configs that a service uses, with their definitions."""
    for entry in (*service.get(section, ()), *service.get("build", {}).get(section, ())):
        name = entry if isinstance(entry, str) else entry["source"]
        yield name, project.document.get(section, {}).get(name, {})
