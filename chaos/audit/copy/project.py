"""A Compose project as Compose itself resolves it, in one form for version 1.29 and for later ones. Read-only."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from blackstart._shared.documents.problems import suggest
from blackstart.errors import InputError

FILES = ("compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml")
SERVICES_MAX = 50
SECRET_NAME = re.compile("PASS|PWD|SECRET|TOKEN|KEY|CREDENTIAL", re.IGNORECASE)
SECRET_INSIDE = re.compile(
    r""":([^@\s:/]+)@ | (?:password|pwd|requirepass|token)[=\ ]+['"]?([^\s'";&]+) | \s-p['"]?([^\s'"]+)""",
    re.IGNORECASE | re.VERBOSE,
)

Service = dict[str, Any]


class Port(NamedTuple):
    """A published TCP port. ``published`` is 0 if Docker chooses it."""

    service: str
    target: int
    published: int


@dataclass(frozen=True)
class Project:
    """In ``document``, a dollar sign stays doubled, and volumes and networks have their long form."""

    name: str
    directory: Path
    document: Mapping[str, Any]

    @property
    def services(self) -> Mapping[str, Service]:
        services: Mapping[str, Service] = self.document["services"]
        return services

    def jobs(self) -> set[str]:
        """The services whose completion others wait for."""
        conditions = (it for service in self.services.values() for it in service.get("depends_on", {}).items())
        return {name for name, how in conditions if how["condition"] == "service_completed_successfully"}

    def ports(self) -> Iterator[Port]:
        for name, service in self.services.items():
            for port in service.get("ports", ()):
                if not isinstance(port, dict):
                    mapping, _, protocol = str(port).partition("/")
                    port = dict(zip(("target", "published"), mapping.split(":")[::-1], strict=False), protocol=protocol)
                if (port.get("protocol") or "tcp") == "tcp":
                    yield Port(name, int(port["target"]), int(str(port.get("published") or 0).partition("-")[0]))

    @cached_property
    def secrets(self) -> set[str]:
        """Values that look like credentials. Discovery adds those of the stores' images."""
        found = set()
        for service in self.services.values():
            commands = (service.get("command") or "", (service.get("healthcheck") or {}).get("test", ""))
            lines = [("", it if isinstance(it, str) else " ".join(it)) for it in commands]
            for name, value in [*(service.get("environment") or {}).items(), *lines]:
                text = literal(str(value or ""))
                found |= {text} if SECRET_NAME.search(name) else set(map("".join, SECRET_INSIDE.findall(text)))
        for secret in (self.document.get("secrets") or {}).values():
            found |= {_setting(secret["environment"], self.directory)} if "environment" in secret else set()
            if os.path.isfile(file := literal(secret.get("file", ""))) and os.access(file, os.R_OK):
                found |= set(Path(file).read_text(errors="replace").splitlines())
        return found

    def redact(self, text: str) -> str:
        for secret in sorted(self.secrets - self.services.keys(), key=len, reverse=True):
            text = text.replace(secret, "***") if len(secret) > 3 else text
        return text


def literal(text: str) -> str:
    return text.replace("$$", "$")


@cache
def compose_command() -> tuple[str, ...]:
    for command in (("docker", "compose"), ("docker-compose",)):
        if shutil.which(command[0]) and not subprocess.run([*command, "version"], capture_output=True).returncode:
            return command
    raise InputError("Docker Compose is not installed", hint="Install docker-compose-plugin, or docker-compose.")


@cache
def is_compose_1() -> bool:
    """Whether Compose is the old program in Python, which refuses the newer keys of the file format."""
    version = subprocess.run([*compose_command(), "version", "--short"], capture_output=True, text=True).stdout
    return version.startswith("1.")


def load(paths: Sequence[Path], profiles: Sequence[str] = (), skip: Sequence[str] = ()) -> Project:
    """Resolve Compose files, or those that Compose finds in a directory. Raises :class:`InputError`."""
    paths = [path.absolute() for path in paths] or [Path.cwd()]
    if missing := [path for path in paths if not path.exists()]:
        raise InputError(f"there is no file {missing[0]}")
    directory = paths[0] if paths[0].is_dir() else paths[0].parent
    usual = [directory / name for name in FILES if (directory / name).exists()]
    if paths == [directory] and not usual and not _setting("COMPOSE_FILE", directory):
        raise InputError(f"there is no {FILES[0]} in {directory}", hint="Name the Compose file, or its directory.")
    # Compose merges the override file only if no file is named.
    found_anyway = paths == [directory] or (
        paths == usual and len(usual) == 1 and not _setting("COMPOSE_FILE", directory)
    )
    files = [] if found_anyway else [f"--file={path}" for path in paths]
    named = set(profiles)
    profiles = profiles or [it.strip() for it in _setting("COMPOSE_PROFILES", directory).split(",") if it.strip()]
    argv = [*compose_command(), *files, *(f"--profile={it}" for it in profiles), "config"]
    done = subprocess.run(argv, cwd=directory, capture_output=True, text=True, errors="replace")
    if done.returncode:
        raise InputError("Compose cannot read the project", hint="\n".join(done.stderr.strip().splitlines()[-8:]))
    document = yaml.safe_load(done.stdout)
    if unknown := named.difference("*", *(it.get("profiles", ()) for it in document["services"].values())):
        raise InputError(f"no service has the profile '{min(unknown)}'")
    name = document.get("name") or _setting("COMPOSE_PROJECT_NAME", directory) or directory.resolve().name
    return Project(re.sub("[^-_a-z0-9]", "", name.lower()), directory, normalized(document, profiles, skip))


def _setting(name: str, directory: Path) -> str:
    """A variable of the environment or of ``.env`` that the output of ``config`` does not show."""
    text = (directory / ".env").read_text(errors="replace") if (directory / ".env").is_file() else ""
    found = re.findall(rf"^(?:export )?{name} *= *['\"]?([^'\"#\n]*)", text, re.MULTILINE)
    return os.environ.get(name, found[-1].strip() if found else "")


def normalized(document: Mapping[str, Any], profiles: Sequence[str] = (), skip: Sequence[str] = ()) -> dict[str, Any]:
    written: dict[str, Service] = document.get("services") or {}
    for name in skip:
        if name not in written:
            raise InputError(f"--skip: there is no service '{name}'{suggest(name, list(written))}")
    services = {
        name: service
        | {
            "volumes": [*map(_mount, service.get("volumes", ()))],
            "networks": service.get("networks") or {"default": {}},
        }
        for name, service in written.items()
        if name not in skip
        and (not service.get("profiles") or {"*", *service["profiles"]} & set(profiles))
        and replicas(service)
    }
    if not 0 < len(services) <= SERVICES_MAX:
        hint = "Choose services with --profile and --skip."
        raise InputError(f"the project has {len(services)} services; an audit takes 1 to {SERVICES_MAX}", hint=hint)
    return {**document, "services": services}


def replicas(service: Service) -> int:
    return int(service.get("scale", (service.get("deploy") or {}).get("replicas", 1)))


def _mount(volume: str | dict[str, Any]) -> dict[str, Any]:
    if isinstance(volume, str):
        source, target, mode = [*volume.split(":"), ""][:3] if ":" in volume else ("", volume, "")
        kind, options = "bind" if source.startswith("/") else "volume", mode.split(",")
        volume = {"type": kind, "source": source, "target": target, "read_only": "ro" in options}
        volume |= {"volume": {"nocopy": True}} if "nocopy" in options else {}
    source = literal(volume.get("source") or "")
    source = os.path.realpath(source) if volume["type"] == "bind" else source
    return volume | {"source": source, "target": os.path.normpath(volume["target"])}
