"""Generates the Compose files of the private copy: one that provides the images, and one that runs them. Pure."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from chaos.audit.copy.policy import BUILD_KEPT, FILE_SECTIONS, HOOK_KEPT, KEPT, used
from chaos.audit.copy.project import Project, Service, dependencies, literal
from chaos.audit.copy.storage import Mount, Storage

IMAGE_LABEL = "blackstart.audit"
BACKUP = "/backup"
NO_DNS = {"dns": ["127.0.0.1"], "dns_search": ["."], "dns_opt": ["timeout:1", "attempts:1"]}
"""Docker's resolver may forward from the host's own network, where no rule of ours applies. Without a server to forward
to, older versions do not answer at all, not even for a service that is down."""
PRE_START = "blackstart-pre-start"
"""The service that stands for a ``pre_start`` hook."""
OF_THE_NETWORK = {*NO_DNS, "domainname", "expose", "extra_hosts", "hostname", "links", "networks"}
"""Docker refuses these for a container that shares the network of another."""
OF_THE_HOOKS_SERVICE = {*NO_DNS, "cgroup_parent", "extra_hosts", "logging", "network_mode", "sysctls"}


def boot_mark(copy_id: str) -> str:
    """A file that every container mounts. A reboot removes it with the firewall, so Docker cannot start them again."""
    return f"/dev/shm/blackstart-{copy_id}"


def tagged(image: str) -> str:
    has_tag = ":" in image.rpartition("/")[2]  # before the last slash, a colon belongs to the registry's port
    return image if has_tag else f"{image}:latest"


@dataclass(frozen=True)
class Copy:
    """Generates the Compose files of a private copy, which is a project under a new name.

    ``allowed`` are the places outside that the copy may reach.
    """

    project: Project
    id: str
    allowed: Collection[str] = ()
    for_compose_1: bool = False
    release: str = ""
    """Keeps the images of another release of the project apart."""
    known_networks: Sequence[str] = ()
    """Those of another release, which keep their numbers."""
    backup: str = ""
    """If there is one, the directory that every container has at :data:`BACKUP`."""
    images_of: str = ""
    """The id of another copy, which has built the images and outlives this one."""
    cgroup_parent: str = ""
    is_for_players: bool = False
    """Whether people will work on it with Compose."""

    def image_of(self, name: str) -> str:
        """The service's image. One that the project builds gets a new tag, also where another service uses it."""
        builder = self._builder_of(name)
        if builder is None:
            return str(self.project.services[name].get("image", ""))
        return f"{self.images_of or self.id}-{self.release}{list(self.project.services).index(builder)}"

    def _builder_of(self, name: str) -> str | None:
        """The service that builds this one's image, if any does."""
        services = self.project.services
        if "build" in services[name]:
            return name
        return self._builder_of_image(services[name].get("image", ""))

    def _builder_of_image(self, image: str) -> str | None:
        for name, service in self.project.services.items():
            built = service.get("image") or f"{self.project.name}-{name}"
            if "build" in service and tagged(built) == tagged(image):
                return name
        return None

    def for_images(self) -> dict[str, Any]:
        services: dict[str, Service] = {}
        for name, service in self.project.services.items():
            services[name] = _only(service, {"platform"}) | {"image": self.image_of(name)}
            if "build" in service:
                services[name]["build"] = _only(service["build"], BUILD_KEPT) | {"labels": {IMAGE_LABEL: self.id}}
        return {"services": services, **self._files()}

    def for_running(self, storage: Storage, devices: Mapping[str, str]) -> dict[str, Any]:
        """``devices`` has the block device of each volume that has a disk of its own."""
        volumes: dict[str, Any] = {}
        for name in storage.volumes:
            volumes[name] = {}
            if name in devices:
                volumes[name]["driver_opts"] = {"type": "ext4", "device": devices[name]}
        services = {}
        for name, mounts in storage.mounts.items():
            services[name] = self._service(name)
            services[name]["volumes"] = self.volumes_of(mounts)
            if self.is_for_players:  # from the start, or their first 'up' would recreate every service
                services[name]["depends_on"] = self.dependencies_of(name)
        files = self._files()
        for definition in (one for section in files.values() for one in section.values() if "file" in one):
            if (source := os.path.realpath(literal(definition["file"]))) in storage.copies and self.is_for_players:
                definition["file"] = storage.place_of(source).replace("$", "$$")
        return {"services": services, "networks": self._networks(), "volumes": volumes, **files}

    def for_pre_start(
        self, running: Mapping[str, Any], name: str, hook: Mapping[str, Any], container: str
    ) -> dict[str, Any]:
        """The file ``running`` with a hook of a service as the service :data:`PRE_START`, on a container's volumes.

        Compose itself would give the hook the host's DNS servers and log driver, which reach outside the copy.
        """
        owner = running["services"][name]
        service = _only(owner, OF_THE_HOOKS_SERVICE) | _only(hook, HOOK_KEPT)
        service["image"] = hook.get("image") or owner["image"]
        if builder := self._builder_of_image(service["image"]):
            service["image"] = self.image_of(builder)
        service["environment"] = (owner.get("environment") or {}) | (hook.get("environment") or {})
        if "networks" in owner:
            service["networks"] = list(owner["networks"])
        service["volumes_from"] = [f"container:{container}"]
        return {**running, "services": {**running["services"], PRE_START: service}}

    def dependencies_of(self, name: str) -> dict[str, dict[str, str]]:
        """A service's ``depends_on``, without the services that were skipped."""
        needed = dependencies(self.project.services[name])
        return {other: {"condition": needed[other]} for other in needed if other in self.project.services}

    def volumes_of(self, mounts: Sequence[Mount]) -> list[Mount]:
        """The ``volumes`` of a service with these mounts."""
        mark = {"type": "bind", "source": boot_mark(self.id), "target": "/dev/.blackstart", "read_only": True}
        if self.backup:
            others = [mount for mount in mounts if mount["target"] != BACKUP]
            mounts = [*others, {"type": "bind", "source": self.backup, "target": BACKUP}]
        return [self._strict(mount) for mount in (*mounts, mark)]

    def network_names(self) -> list[str]:
        used_names = {name for service in self.project.services.values() for name in service["networks"]}
        return list(dict.fromkeys([*self.known_networks, *sorted(used_names)]))

    def _networks(self) -> dict[str, Any]:
        written = self.project.document.get("networks") or {}
        networks = {}
        for number, name in enumerate(self.network_names()):
            was_internal = bool((written.get(name) or {}).get("internal"))
            networks[name] = {
                # The firewall knows the copy's bridges by this name.
                "driver_opts": {"com.docker.network.bridge.name": f"{self.id}-{number}"},
                "internal": was_internal or not self.allowed,
            }
        return networks

    def _strict(self, mount: Mount) -> Mount:
        """A mount that fails if its source is missing. Docker would otherwise create a directory there."""
        if mount["type"] != "bind":
            return mount
        if self.for_compose_1:
            # It never creates the source of a mount in this long form, and refuses the option.
            return mount
        return mount | {"bind": {"create_host_path": False}}

    def _service(self, name: str) -> Service:
        written = self.project.services[name]
        present = self.project.services  # some may have been skipped
        service = _only(written, KEPT)
        service["image"] = self.image_of(name)
        service["links"] = [link for link in written.get("links", ()) if link.partition(":")[0] in present]
        service["deploy"] = _only(written.get("deploy") or {}, {"replicas", "resources", "restart_policy"})
        if "dns" in self.allowed:
            service |= _only(written, {"dns"})
        else:
            service |= NO_DNS
        service["logging"] = {"driver": "json-file", "options": {"max-size": "20m"}}
        service["networks"] = _networks_with_aliases(written)
        for kind in ("post_start", "pre_stop"):  # these run in the service's own container
            if hooks := written.get(kind):
                service[kind] = [_only(hook, HOOK_KEPT) for hook in hooks]
        if self.cgroup_parent:
            service["cgroup_parent"] = self.cgroup_parent
        if name in self.project.sidecars():
            service = _only(service, service.keys() - OF_THE_NETWORK) | _only(written, {"network_mode"})
        return service

    def _files(self) -> dict[str, Any]:
        """The secrets and configs that the services use."""
        sections: dict[str, dict[str, Any]] = {}
        for section in FILE_SECTIONS:
            sections[section] = {}
            for service in self.project.services.values():
                for name, definition in used(self.project, service, section):
                    sections[section][name] = _only(definition, {"file", "environment", "content"})
        return sections


def _networks_with_aliases(service: Service) -> dict[str, Any]:
    networks = {}
    for network, settings in service["networks"].items():
        aliases = set((settings or {}).get("aliases", ()))
        # The copy's container has another name, but others may call it by the original's.
        if "container_name" in service:
            aliases.add(service["container_name"])
        networks[network] = {"aliases": sorted(aliases)}
    return networks


def _only(mapping: Mapping[str, Any], keys: Collection[str]) -> dict[str, Any]:
    return {key: value for key, value in mapping.items() if key in keys}
