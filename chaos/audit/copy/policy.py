"""Which keys of a Compose file a private copy keeps, replaces or leaves out. All others are refused. Pure.

A key is kept only if it cannot reach anything outside the container, whatever its value.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import chain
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
FILE_SECTIONS = ("secrets", "configs")


def refusals(project: Project) -> Iterator[tuple[str, str]]:
    """Each service that cannot be copied safely, with the setting at fault. The top level has an empty name."""
    for key in project.document:
        if key not in SECTIONS and not _is_extension(key):
            yield "", key
    for name, service in project.services.items():
        refused = chain(
            _unknown_keys(service),
            _privileges(service),
            _unsafe_mounts(service),
            _external_files(project, service),
        )
        for setting in refused:
            yield name, setting


def _is_extension(key: str) -> bool:
    """Whether Compose ignores a key."""
    return key.startswith("x-")


def _unknown_keys(service: Service) -> Iterator[str]:
    for key, value in service.items():
        if key in KEPT | REPLACED | LEFT_OUT or _is_extension(key):
            continue
        if not value or value in HARMLESS.get(key, ()):
            continue
        yield f"{key}: {value}" if isinstance(value, str) else key
    for key in service.get("build", {}):
        if key not in BUILD_KEPT | BUILD_LEFT_OUT and not _is_extension(key):
            yield f"build.{key}"


def _privileges(service: Service) -> Iterator[str]:
    for capability in service.get("cap_add", ()):
        if capability.upper().removeprefix("CAP_") not in CAPABILITIES:
            yield f"cap_add: {capability}"
    for option in service.get("security_opt", ()):
        if not option.startswith("no-new-priv"):  # the only one that cannot grant a right
            yield f"security_opt: {option}"
    resources = (service.get("deploy") or {}).get("resources", {})
    if resources.get("reservations", {}).get("devices"):
        yield "deploy.resources.reservations.devices"


def _unsafe_mounts(service: Service) -> Iterator[str]:
    for mount in service["volumes"]:
        if mount["type"] not in ("bind", "volume", "tmpfs"):
            yield f"volumes: type {mount['type']}"
        elif (mount.get("volume") or {}).get("subpath"):
            yield "volumes: subpath"
        elif mount["type"] == "bind" and _of_the_host(PurePosixPath(mount["source"])):
            yield f"volumes: {mount['source']}"


def _external_files(project: Project, service: Service) -> Iterator[str]:
    for section in FILE_SECTIONS:
        for name, definition in used(project, service, section):
            if definition.get("external"):
                yield f"{section}: {name} is external"


def _of_the_host(path: PurePosixPath) -> bool:
    """Whether mounting a path would give a container the host's devices, processes or Docker engine."""
    if path.name == "docker.sock":
        return True
    if path.is_relative_to("/run/media"):
        return False  # removable disks, on which a project may lie
    for directory in map(PurePosixPath, OF_THE_HOST):
        if path.is_relative_to(directory) or directory.is_relative_to(path):
            return True
    return False


def used(project: Project, service: Service, section: str) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """The secrets or configs that a service uses, with their definitions."""
    definitions = project.document.get(section, {})
    for entry in (*service.get(section, ()), *service.get("build", {}).get(section, ())):
        name = entry if isinstance(entry, str) else entry["source"]
        yield name, definitions.get(name, {})
