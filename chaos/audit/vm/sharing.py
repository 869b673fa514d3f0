"""Chooses the user's files to mount in the controller container that runs an audit. It gets each under its own path."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from blackstart.errors import InputError
from chaos.audit.copy.project import Project
from chaos.audit.copy.release import bind_sources
from chaos.audit.copy.sandbox import CHANGE_IT

SOURCES_VARIABLE = "BLACKSTART_SHARED_SOURCES"
"""In the controller: the paths that the project mounts, as the user's shell has resolved them."""
OF_THE_CONTROLLER = (
    *("/bin", "/dev", "/lib", "/proc", "/sbin", "/sys", "/usr/bin", "/usr/lib", "/usr/local", "/usr/sbin"),
    *("/etc/passwd", "/opt/blackstart", "/opt/venv", "/tmp/compose.sock", "/var/run/docker.sock"),
)


def sources_of(project: Project) -> dict[str, str]:
    """The paths that a project mounts, each with a service that does."""
    return {source: name for name in project.services for source, _ in bind_sources(project, name)}


def shared_paths(project: Project, arguments: Sequence[str]) -> list[Path]:
    """The working directory, the project, what it mounts, and the directories of the files that the command names.

    Raises :class:`InputError` for one that would hide the controller's own files.
    """
    paths = {Path.cwd(), project.directory, *_named_in(arguments)}
    for path in paths:
        if _hides_the_controller(path):
            raise InputError(f"{path} cannot be shared with the engine", hint="Work in a directory below your home.")
    for source, name in sources_of(project).items():
        if _hides_the_controller(Path(source)):
            raise InputError(
                f"in a virtual machine, {name} cannot mount {source}", hint=f"Use --skip {name}. {CHANGE_IT}"
            )
        if os.path.exists(source):
            paths.add(Path(source))
    return _outermost(paths)


def _named_in(arguments: Sequence[str]) -> Iterator[Path]:
    for argument in arguments:
        value = argument.partition("=")[2] if argument.startswith("--") else argument
        if os.path.isfile(value):  # a directory is the project's or that of the results; '/' may be a route
            yield Path(os.path.abspath(value)).parent


def _hides_the_controller(path: Path) -> bool:
    return any(path.is_relative_to(own) or Path(own).is_relative_to(path) for own in OF_THE_CONTROLLER)


def _outermost(paths: Iterable[Path]) -> list[Path]:
    kept: list[Path] = []
    for path in sorted(paths):
        if not any(map(path.is_relative_to, kept)):
            kept.append(path)
    return kept


def refuse_unshared(project: Project) -> None:
    """In the controller, a link that it lacks would lead elsewhere, and the wrong directory would be checked."""
    shared = os.environ[SOURCES_VARIABLE].split("\n")
    for source, name in sources_of(project).items():
        if source not in shared:
            hint = "Write the path without symbolic links, in a second Compose file, and name both."
            raise InputError(f"in a virtual machine, {name} cannot mount {source}", hint=hint)
