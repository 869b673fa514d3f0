"""Generates the Compose files of the private copy: one that provides the images, and one that runs them. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from chaos.audit.copy.policy import BUILD_KEPT, KEPT, used
from chaos.audit.copy.project import Project, Service
from chaos.audit.copy.storage import Mount, Storage
from chaos.audit.stores import kind_by_image

IMAGE_LABEL = "blackstart.audit"
QUICK_CHECKS = {"interval": "2s", "retries": 1000}
"""For health checks, so that a recovery is seen soon. The audit has its own time limits."""
NO_DNS = {"dns": ["127.0.0.1"], "dns_search": ["."], "dns_opt": ["timeout:1", "attempts:1"]}
"""Docker's resolver may forward from the host's own network, where no rule of ours applies. Without a server to forward
to, older versions do not answer at all, not even for a service that is down."""


def boot_mark(copy_id: str) -> str:
    """A file that every container mounts. A reboot removes it with the firewall, so Docker cannot start them again."""
    return f"/dev/shm/blackstart-{copy_id}"


def _tagged(image: str) -> str:
    return image if ":" in image.rpartition("/")[2] else f"{image}:latest"


@dataclass(frozen=True)
class Copy:
    project: Project
    id: str
    allowed: Collection[str] = ()
    for_compose_1: bool = False

    def image_of(self, name: str) -> str:
        """The service's image. One that the project builds gets a new tag, also where another service uses it."""
        services = self.project.services
        image: str = services[name].get("image", "")
        builders = [
            it for it, one in services.items() if "build" in one and _tagged(one.get("image", "")) == _tagged(image)
        ]
        builder = name if "build" in services[name] else next(iter(builders), None)
        return image if builder is None else f"{self.id}-{list(services).index(builder)}"

    def for_images(self) -> dict[str, Any]:
        services: dict[str, Service] = {}
        for name, service in self.project.services.items():
            services[name] = _only(service, {"platform"}) | {"image": self.image_of(name)}
            if "build" in service:
                services[name]["build"] = _only(service["build"], BUILD_KEPT) | {"labels": {IMAGE_LABEL: self.id}}
        return {"services": services, **self._files()}

    def for_running(self, storage: Storage, devices: Mapping[str, str]) -> dict[str, Any]:
        names = sorted({network for service in self.project.services.values() for network in service["networks"]})
        written = self.project.document.get("networks") or {}
        networks = {
            name: {
                "driver_opts": {"com.docker.network.bridge.name": f"{self.id}-{number}"},
                "internal": not self.allowed or bool((written.get(name) or {}).get("internal")),
            }
            for number, name in enumerate(names)
        }
        volumes = {
            name: {"driver_opts": {"type": "ext4", "device": devices[name]}} if name in devices else {}
            for name in storage.volumes
        }
        mark = {"type": "bind", "source": boot_mark(self.id), "target": "/dev/.blackstart", "read_only": True}
        services = {}
        for name, mounts in storage.mounts.items():
            services[name] = self._service(name) | {"volumes": [self._strict(mount) for mount in (*mounts, mark)]}
        return {"services": services, "networks": networks, "volumes": volumes, **self._files()}

    def _strict(self, mount: Mount) -> Mount:
        """A mount that fails if its source is missing. Docker would otherwise create a directory there."""
        if mount["type"] != "bind":
            return mount
        if self.for_compose_1:
            # It never creates the source of a mount in this long form, and refuses the option.
            return mount
        return mount | {"bind": {"create_host_path": False}}

    def _service(self, name: str) -> Service:
        service, present = self.project.services[name], self.project.services
        known_as = [service["container_name"]] if "container_name" in service else []
        health = service.get("healthcheck") or {}
        # Run before the server has written its cookie, RabbitMQ's tools write one that it cannot read.
        checks = QUICK_CHECKS | ({"interval": "10s"} if kind_by_image(service.get("image", "")) == "rabbitmq" else {})
        return _only(service, KEPT) | {
            "image": self.image_of(name),
            "depends_on": _only(service.get("depends_on") or {}, present),
            "links": [link for link in service.get("links", ()) if link.partition(":")[0] in present],
            "deploy": _only(service.get("deploy") or {}, {"replicas", "resources", "restart_policy"}),
            **(_only(service, {"dns"}) if "dns" in self.allowed else NO_DNS),
            "healthcheck": health if health.get("disable") else _only(health, {"test", "timeout"}) | checks,
            "logging": {"driver": "json-file", "options": {"max-size": "20m"}},
            "networks": {
                network: {"aliases": sorted({*(settings or {}).get("aliases", ()), *known_as})}
                for network, settings in service["networks"].items()
            },
        }

    def _files(self) -> dict[str, Any]:
        return {
            section: {
                name: _only(definition, {"file", "environment", "content"})
                for service in self.project.services.values()
                for name, definition in used(self.project, service, section)
            }
            for section in ("secrets", "configs")
        }


def _only(mapping: Mapping[str, Any], keys: Collection[str]) -> dict[str, Any]:
    return {key: value for key, value in mapping.items() if key in keys}
