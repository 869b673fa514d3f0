"""Which keys of a Compose file a private copy keeps, replaces or leaves out. All others are unsafe. Pure.

A key is kept only if it cannot reach anything outside the container, whatever its value.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath
from typing import Any, NamedTuple

from chaos.audit.copy.project import HOOKS, Project, Service

KEPT = {
    "cap_add", "cap_drop", "command", "configs", "cpu_count", "cpu_percent", "cpu_period", "cpu_quota", "cpu_shares",
    "cpus", "cpuset", "dns_opt", "dns_search", "domainname", "entrypoint", "environment", "expose", "extra_hosts",
    "group_add", "healthcheck", "hostname", "init", "mem_limit", "mem_reservation", "mem_swappiness", "memswap_limit",
    "pids_limit", "read_only", "restart", "scale", "secrets", "security_opt", "shm_size", "stdin_open",
    "stop_grace_period", "stop_signal", "sysctls", "tmpfs", "tty", "ulimits", "user", "working_dir",
}  # fmt: skip
REPLACED = {
    "build", "container_name", "deploy", "dns", "image", "links", "networks", "platform",
    "post_start", "pre_start", "pre_stop", "volumes",
}  # fmt: skip
LEFT_OUT = {
    "annotations", "attach", "depends_on", "develop", "labels", "logging", "mac_address", "ports", "profiles",
    "pull_policy",
}  # fmt: skip
"""Labels would attract the host's proxies and updaters, log drivers send from the host, and a pull moves a tag. The
audit itself starts services in the order of their dependencies."""
HARMLESS: Mapping[str, tuple[object, ...]] = {
    "network_mode": ("bridge", "default"), "ipc": ("private", "shareable"), "cgroup": ("private",),
}  # fmt: skip
HOOK_KEPT = {"command", "environment", "image", "user", "working_dir"}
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
DOCKER_SOCKET = "docker.sock"
FILE_SECTIONS = ("secrets", "configs")


class Unsafe(NamedTuple):
    """A setting of a Compose file that a private copy must not have, because it could reach outside the container."""

    text: str
    key: str = ""
    """Of the service. Empty if the service would mean something else without the setting, and not just have less."""
    item: object = None
    """The entry of a list or the key of a mapping there; None for the whole value."""


def refusals(project: Project) -> Iterator[tuple[str, str]]:
    """Each service that cannot be copied safely, with the setting at fault. The top level has an empty name."""
    for key in project.document:
        if key not in SECTIONS and not _is_extension(key):
            yield "", key
    for name in project.services:
        for setting in unsafe_settings(project, name):
            yield name, setting.text


def unsafe_settings(project: Project, name: str) -> list[Unsafe]:
    service = project.services[name]
    # The network of another service of the copy is as private as one of its own.
    keys = _without_key(service, "network_mode") if name in project.sidecars() else service
    return [
        *_unknown_keys(keys),
        *_privileges(service),
        *_unsafe_hooks(service),
        *unsafe_mounts(service),
        *_external_files(project, service),
    ]


def without(service: Service, settings: Sequence[Unsafe]) -> Service:
    """A service without those of the settings that it can do without."""
    service = dict(service)
    for _, key, item in settings:
        if not key:
            continue
        if item is None:
            del service[key]
        elif key == "deploy":  # its limits stay
            service[key] = service[key] | {"resources": _without_key(service[key]["resources"], item)}
        elif isinstance(service[key], list):
            service[key] = [entry for entry in service[key] if entry != item]
        else:
            service[key] = _without_key(service[key], item)
    return service


def _without_key(mapping: Mapping[str, Any], key: object) -> dict[str, Any]:
    return {name: value for name, value in mapping.items() if name != key}


def _is_extension(key: str) -> bool:
    """Whether Compose ignores a key."""
    return key.startswith("x-")


def _unknown_keys(service: Service) -> Iterator[Unsafe]:
    for key, value in service.items():
        if key in KEPT | REPLACED | LEFT_OUT or _is_extension(key):
            continue
        if not value or value in HARMLESS.get(key, ()):
            continue
        text = f"{key}: {value}" if isinstance(value, str) else key
        yield Unsafe(text) if _is_essential(key, value) else Unsafe(text, key)
    for key in service.get("build", {}):
        if key not in BUILD_KEPT | BUILD_LEFT_OUT and not _is_extension(key):
            yield Unsafe(f"build.{key}", "build", key)


def _is_essential(key: str, value: object) -> bool:
    """Whether a service would mean something else without a setting, or be less confined."""
    if key == "network_mode":
        return value == "none"
    if key == "runtime":
        return re.search("runsc|gvisor|kata|sysbox", str(value)) is not None
    return key == "volumes_from"  # its data would seem to lie in its container


def _privileges(service: Service) -> Iterator[Unsafe]:
    for capability in service.get("cap_add", ()):
        if capability.upper().removeprefix("CAP_") not in CAPABILITIES:
            yield Unsafe(f"cap_add: {capability}", "cap_add", capability)
    for option in service.get("security_opt", ()):
        if option.endswith(("unconfined", "disable")):
            yield Unsafe(f"security_opt: {option}", "security_opt", option)
        elif not option.startswith("no-new-priv"):  # a profile of the user's may grant rights, or withhold them
            yield Unsafe(f"security_opt: {option}")
    resources = (service.get("deploy") or {}).get("resources", {})
    if resources.get("reservations", {}).get("devices"):
        yield Unsafe("deploy.resources.reservations.devices", "deploy", "reservations")


def _unsafe_hooks(service: Service) -> Iterator[Unsafe]:
    for kind in HOOKS:
        for hook in service.get(kind) or ():
            keys = [key for key, value in hook.items() if value and key not in HOOK_KEPT and not _is_extension(key)]
            if keys:
                yield Unsafe(f"{kind} ({', '.join(keys)})", kind, hook)


def unsafe_mounts(service: Service) -> Iterator[Unsafe]:
    for mount in service["volumes"]:
        if mount["type"] not in ("bind", "volume", "tmpfs"):
            yield Unsafe(f"volumes: type {mount['type']}")
        elif (mount.get("volume") or {}).get("subpath"):
            yield Unsafe("volumes: subpath")
        elif mount["type"] == "bind" and _of_the_host(PurePosixPath(mount["source"])):
            yield Unsafe(f"volumes: {mount['source']}", "volumes", mount)


def _external_files(project: Project, service: Service) -> Iterator[Unsafe]:
    for section in FILE_SECTIONS:
        for name, definition in used(project, service, section):
            if definition.get("external"):
                yield Unsafe(f"{section}: {name} is external")


def _of_the_host(path: PurePosixPath) -> bool:
    """Whether mounting a path would give a container the host's devices, processes or Docker engine."""
    if path.name == DOCKER_SOCKET:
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
