"""Reads the labels with which a Compose project says how its private copy starts. Pure."""

from __future__ import annotations

import os
from difflib import get_close_matches
from pathlib import PurePosixPath

from blackstart.errors import InputError
from chaos.audit.copy.project import Project, literal
from chaos.faults.fields import duration

EMPTY = "blackstart.empty"
FIRST_START = "blackstart.first-start"
START_TIMEOUT = "blackstart.start-timeout"
START_S, START_MAX_S = 300.0, 4 * 3600.0
MISSPELT = 0.9
"""A label that is so similar to one of these is meant as that one."""


def _label(project: Project, service: str, name: str) -> str:
    labels = project.services[service].get("labels") or {}
    return literal(str(labels.get(name) or "")).strip()


def first_start_command(project: Project, service: str) -> str:
    """The shell command that must run once on empty volumes before a service can start; empty if there is none."""
    return _label(project, service, FIRST_START)


def start_timeout_s(project: Project, service: str) -> float:
    """How long a service may take to start. Raises :class:`InputError`."""
    text = _label(project, service, START_TIMEOUT)
    if not text:
        return START_S
    try:
        seconds = duration(text)
    except ValueError as error:
        raise InputError(f"{service}: the label {START_TIMEOUT}: {error}") from None
    if not 1 <= seconds <= START_MAX_S:
        raise InputError(f"{service}: the label {START_TIMEOUT} must be between 1s and {START_MAX_S / 3600:g}h")
    return seconds


def emptied_directories(project: Project) -> list[str]:
    """The host's directories whose content the copy does not get. Raises :class:`InputError`."""
    directories = []
    for service in project.services:
        for path in _label(project, service, EMPTY).split(","):
            if path.strip():
                directories.append(_source_of(project, service, PurePosixPath(os.path.normpath(path.strip()))))
    return directories


def _source_of(project: Project, service: str, path: PurePosixPath) -> str:
    """The host's directory that a service sees at a path."""
    mounts = project.services[service]["volumes"]
    above = [mount for mount in mounts if path.is_relative_to(mount["target"])]
    innermost = max(above, key=lambda mount: len(mount["target"]), default=None)
    if innermost is None or innermost["type"] != "bind" or innermost.get("read_only"):
        writable = [mount["target"] for mount in mounts if mount["type"] == "bind" and not mount.get("read_only")]
        hint = "Leave the label out: volumes start empty anyway."
        if writable:
            hint = f"Give a path in the container, at or below {' or '.join(writable)}."
        raise InputError(f"{service}: the label {EMPTY} names {path}, which is in no writable bind mount", hint=hint)
    return str(PurePosixPath(innermost["source"], path.relative_to(innermost["target"])))


def refuse_wrong_labels(project: Project) -> None:
    """Raises :class:`InputError`."""
    emptied_directories(project)
    for service, settings in project.services.items():
        start_timeout_s(project, service)
        for name in settings.get("labels") or ():
            meant = get_close_matches(name.lower(), (EMPTY, FIRST_START, START_TIMEOUT), n=1, cutoff=MISSPELT)
            if meant and name not in meant:
                raise InputError(f"{service}: there is no label {name}", hint=f"Write {meant[0]}.")
