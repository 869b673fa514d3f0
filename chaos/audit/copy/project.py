"""A Compose project as Compose itself resolves it, in one form for version 1.29 and for later ones. Read-only."""

from __future__ import annotations

import os
import re
import subprocess
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from blackstart._shared.documents.problems import suggest
from blackstart._shared.masking.known import redacted
from blackstart._shared.masking.position import credentials_in
from blackstart.errors import InputError
from chaos.machines.docker.compose import compose_command, is_compose_1

FILES = ("compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml")
SERVICES_MAX = 200
HOOKS = ("pre_start", "post_start", "pre_stop")
TIME_ZONE = "/etc/localtime"
"""Mounted read-only, it is the link of the engine's own machine, wherever that leads there."""

Service = dict[str, Any]


class _OutputLoader(yaml.SafeLoader):
    """Reads Compose's output, which leaves without quotes what only YAML 1.1 takes for a date or a number."""

    yaml_implicit_resolvers: dict[Any, Any] = {}  # noqa: RUF012 (PyYAML fills it)


for _tag, _pattern in {
    "null": "null",
    "bool": "true|false",
    "int": "-?(0|[1-9][0-9]{0,17})",
    "float": r"-?[0-9]{1,17}\.[0-9]+",
}.items():
    _OutputLoader.add_implicit_resolver(f"tag:yaml.org,2002:{_tag}", re.compile(f"({_pattern})$"), None)


def read_output(text: str) -> Any:
    """The document that ``compose config`` has printed."""
    return yaml.load(text, Loader=_OutputLoader)


class Port(NamedTuple):
    """A published TCP port. ``published`` is 0 if Docker chooses it."""

    service: str
    target: int
    published: int


@dataclass(frozen=True)
class Project:
    """A resolved Compose project: its name, its directory and its Compose document.

    In ``document``, a dollar sign stays doubled, and volumes and networks have their long form.
    """

    name: str
    directory: Path
    document: Mapping[str, Any]

    @property
    def services(self) -> Mapping[str, Service]:
        services: Mapping[str, Service] = self.document["services"]
        return services

    def jobs(self) -> set[str]:
        """The services whose completion others wait for."""
        jobs = set()
        for service in self.services.values():
            for name, dependency in service.get("depends_on", {}).items():
                if dependency["condition"] == "service_completed_successfully":
                    jobs.add(name)
        return jobs

    def sidecars(self) -> dict[str, str]:
        """The services that share the network of another, each with that one."""
        owners = {name: network_owner(service) for name, service in self.services.items()}
        return {name: owner for name, owner in owners.items() if owner in owners and not owners[owner]}

    def sidecars_of(self, services: Collection[str]) -> list[str]:
        return [name for name, owner in self.sidecars().items() if owner in services]

    def ports(self) -> Iterator[Port]:
        for name, service in self.services.items():
            for port in map(_long_port, service.get("ports", ())):
                if (port.get("protocol") or "tcp") != "tcp":
                    continue
                first_of_range = str(port.get("published") or 0).partition("-")[0]
                yield Port(name, int(port["target"]), int(first_of_range))

    @cached_property
    def secrets(self) -> set[str]:
        """Values that look like credentials. Discovery adds those of the stores' images."""
        found: set[str] = set()
        for service in self.services.values():
            found.update(_secrets_in(service))
            for kind in HOOKS:
                for hook in service.get(kind) or ():
                    found.update(_secrets_in(hook))
        for secret in (self.document.get("secrets") or {}).values():
            if "environment" in secret:
                found.add(_setting(secret["environment"], self.directory))
            file = literal(secret.get("file", ""))
            if os.path.isfile(file) and os.access(file, os.R_OK):
                found.update(Path(file).read_text(errors="replace").splitlines())
        return found

    def redact(self, text: str) -> str:
        """Replace the project's secrets. One that is also a service's name stays, or no message could be read."""
        return redacted(text, self.secrets - self.services.keys())


def _long_port(port: dict[str, Any] | str | int) -> dict[str, Any]:
    """A port of the form ``[[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL]`` as a mapping."""
    if isinstance(port, dict):
        return port
    mapping, _, protocol = str(port).partition("/")
    outside, _, target = mapping.rpartition(":")
    return {"target": target, "published": outside.rpartition(":")[2], "protocol": protocol}


def _secrets_in(service: Service) -> Iterator[str]:
    """The credentials in a service's variables, command and health check."""
    variables = {name: literal(str(value or "")) for name, value in (service.get("environment") or {}).items()}
    commands = (service.get("command") or "", (service.get("healthcheck") or {}).get("test", ""))
    lines = [command if isinstance(command, str) else " ".join(command) for command in commands]
    return credentials_in(variables, map(literal, lines))


def literal(text: str) -> str:
    """Text of a Compose file without the doubling of dollar signs."""
    return text.replace("$$", "$")


def load(paths: Sequence[Path], profiles: Sequence[str] = (), skip: Sequence[str] = ()) -> Project:
    """Resolve Compose files, or those that Compose finds in a directory. Raises :class:`InputError`."""
    paths = [path.absolute() for path in paths] or [Path.cwd()]
    for path in paths:
        if not path.exists():
            raise InputError(f"there is no file {path}")
    directory = paths[0] if paths[0].is_dir() else paths[0].parent
    active = profiles or _default_profiles(directory)
    options = [*_file_options(paths, directory), *(f"--profile={profile}" for profile in active)]
    argv = [*compose_command(), *options, "config"]
    done = subprocess.run(argv, cwd=directory, capture_output=True, text=True, errors="replace")
    if done.returncode:
        hint = done.stderr.strip().splitlines()[-8:]
        if is_compose_1():
            hint.append("This is Compose 1, which refuses newer keys. If the file is right, install Compose 2.")
        raise InputError("Compose cannot read the project", hint="\n".join(hint))
    document = read_output(done.stdout)
    _refuse_unknown_profiles(document, profiles)
    name = document.get("name") or _setting("COMPOSE_PROJECT_NAME", directory) or directory.resolve().name
    return Project(re.sub("[^-_a-z0-9]", "", name.lower()), directory, normalized(document, active, skip))


def _file_options(paths: list[Path], directory: Path) -> list[str]:
    """The options that name the files. There are none if Compose finds the same by itself, because only then does it
    merge the override file."""
    usual = [directory / name for name in FILES if (directory / name).exists()]
    named_by_variable = bool(_setting("COMPOSE_FILE", directory))
    if paths == [directory]:
        if not usual and not named_by_variable:
            raise InputError(f"there is no {FILES[0]} in {directory}", hint="Name the Compose file, or its directory.")
        return []
    if len(usual) == 1 and paths == usual and not named_by_variable:
        return []
    return [f"--file={path}" for path in paths]


def _default_profiles(directory: Path) -> list[str]:
    names = _setting("COMPOSE_PROFILES", directory).split(",")
    return [name.strip() for name in names if name.strip()]


def _refuse_unknown_profiles(document: Mapping[str, Any], profiles: Sequence[str]) -> None:
    known = {"*"}
    for service in document["services"].values():
        known.update(service.get("profiles", ()))
    if unknown := set(profiles) - known:
        raise InputError(f"no service has the profile '{min(unknown)}'")


def _setting(name: str, directory: Path) -> str:
    """A variable of the environment or of ``.env`` that the output of ``config`` does not show."""
    if name in os.environ:
        return os.environ[name]
    file = directory / ".env"
    if not file.is_file():
        return ""
    pattern = rf"^(?:export )?{name} *= *['\"]?([^'\"#\n]*)"
    values: list[str] = re.findall(pattern, file.read_text(errors="replace"), re.MULTILINE)
    return values[-1].strip() if values else ""


def normalized(document: Mapping[str, Any], profiles: Sequence[str] = (), skip: Sequence[str] = ()) -> dict[str, Any]:
    """The document with only the services that would run, each with its volumes and networks in their long form."""
    written: dict[str, Service] = document.get("services") or {}
    for name in skip:
        if name not in written:
            raise InputError(f"--skip: there is no service '{name}'{suggest(name, list(written))}")
    services = {}
    for name, service in written.items():
        if name in skip or not _is_active(service, profiles) or replicas(service) == 0:
            continue
        volumes = [_mount(volume) for volume in service.get("volumes", ())]
        networks = service.get("networks") or {"default": {}}
        services[name] = service | {"volumes": volumes, "networks": networks}
    if not 0 < len(services) <= SERVICES_MAX:
        hint = "Choose services with --profile and --skip."
        raise InputError(f"the project has {len(services)} services; an audit takes 1 to {SERVICES_MAX}", hint=hint)
    return {**document, "services": services}


def _is_active(service: Service, profiles: Sequence[str]) -> bool:
    if not service.get("profiles") or "*" in profiles:
        return True
    return not set(profiles).isdisjoint(service["profiles"])


def dependencies(service: Service) -> dict[str, str]:
    """The services that must start before one, each with the condition that it waits for."""
    conditions = {link.partition(":")[0]: "service_started" for link in service.get("links", ())}
    if owner := network_owner(service):
        conditions[owner] = "service_started"
    for name, dependency in (service.get("depends_on") or {}).items():
        conditions[name] = dependency["condition"]
    return conditions


def network_owner(service: Service) -> str:
    """The service whose network this one shares; empty if there is none."""
    kind, _, owner = str(service.get("network_mode") or "").partition(":")
    return owner if kind == "service" else ""


def declared_links(project: Project) -> list[tuple[str, str]]:
    """Each service with one that it depends on. On the network, a sidecar is the service whose network it shares."""
    owners = project.sidecars()
    links = []
    for name, service in project.services.items():
        links += [(owners.get(name, name), owners.get(other, other)) for other in service.get("depends_on", ())]
    return [(caller, called) for caller, called in dict.fromkeys(links) if caller != called]


def replicas(service: Service) -> int:
    if "scale" in service:
        return int(service["scale"])
    return int((service.get("deploy") or {}).get("replicas", 1))


def _mount(volume: str | dict[str, Any]) -> dict[str, Any]:
    """A mount in its long form, with paths that can be compared."""
    if isinstance(volume, str):
        volume = _long_mount(volume)
    source = literal(volume.get("source") or "")
    if volume["type"] == "bind" and not is_time_zone(volume):
        source = os.path.realpath(source)
    return volume | {"source": source, "target": os.path.normpath(volume["target"])}


def is_time_zone(mount: Mapping[str, Any]) -> bool:
    return mount.get("source") == TIME_ZONE and bool(mount.get("read_only"))


def _long_mount(text: str) -> dict[str, Any]:
    """A mount of the form ``[SOURCE:]TARGET[:OPTIONS]`` as a mapping."""
    if ":" not in text:
        return {"type": "volume", "source": "", "target": text, "read_only": False}
    source, target, *rest = text.split(":")
    options = rest[0].split(",") if rest else []
    kind = "bind" if source.startswith("/") else "volume"
    mount: dict[str, Any] = {"type": kind, "source": source, "target": target, "read_only": "ro" in options}
    if "nocopy" in options:
        mount["volume"] = {"nocopy": True}
    return mount
