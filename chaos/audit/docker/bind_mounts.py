"""Refuses the bind mounts that would lead from a private copy to the host, or that are too large to copy."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from blackstart._shared.documents.units import format_size
from blackstart.errors import InputError
from chaos.audit.copy import labels
from chaos.audit.copy.project import Project
from chaos.audit.copy.release import bind_sources
from chaos.audit.copy.sandbox import CHANGE_IT
from chaos.machines.agent.host import Host, for_agent
from chaos.machines.agent.targetops.volumes import survey_tree

COPIED_BYTES_MAX = 2 << 30
EDITABLE_BYTES_MAX = 256 << 20
FILES_MAX = 500_000

Survey = Callable[[str, list[str]], Mapping[str, Any]]
"""Does :func:`survey_tree` for a source, without the content of some directories."""


def check_mounts(project: Project, host: Host) -> None:
    """Raises :class:`InputError`."""

    def survey(source: str, emptied: list[str]) -> Mapping[str, Any]:
        leave_out = list(map(for_agent, emptied))
        tree: Mapping[str, Any] = host.call(
            "survey_tree", root=for_agent(source), files_max=FILES_MAX, leave_out=leave_out
        )
        return tree

    _check(project, survey)


def editable_mounts(project: Project, host: Host) -> list[str]:
    """The read-only mounts that are small enough to be settings or code, of which a drill's players get copies."""
    sources = {source for name in project.services for source, writes in bind_sources(project, name) if not writes}
    sizes = {source: host.call("survey_tree", root=for_agent(source), files_max=FILES_MAX) for source in sources}
    return sorted(source for source, tree in sizes.items() if tree["bytes"] <= EDITABLE_BYTES_MAX)


def check_readable_mounts(project: Project) -> None:
    """The same without privileges, as far as this user can read the mounts."""

    def survey(source: str, emptied: list[str]) -> Mapping[str, Any]:
        with suppress(PermissionError):
            return dict(survey_tree(source, FILES_MAX, emptied))
        return {"files": 0, "bytes": 0, "special": ""}

    _check(project, survey)


def _check(project: Project, survey: Survey) -> None:
    emptied = labels.emptied_directories(project)
    copied_bytes: dict[tuple[str, str], int] = {}
    for name in project.services:
        for source, is_writable in bind_sources(project, name):
            tree = survey(source, emptied if is_writable else [])
            # A copy leaves out the special files in a directory; a read-only mount would show them.
            if tree["special"] == "." or (tree["special"] and not is_writable):
                why = f"{Path(source, tree['special'])} is a socket, pipe, device or mount of the host"
                raise _refusal(project, name, source, why, may_be_emptied=False)
            if tree["files"] > FILES_MAX:
                why = f"it has more than {FILES_MAX:,} files"
                raise _refusal(project, name, source, why, may_be_emptied=is_writable)
            if is_writable and all(source != other for _, other in copied_bytes):
                copied_bytes[name, source] = tree["bytes"]
    if sum(copied_bytes.values()) > COPIED_BYTES_MAX:
        name, source = max(copied_bytes, key=copied_bytes.__getitem__)
        why = f"writable bind mounts are copied, and together may hold {format_size(COPIED_BYTES_MAX)}"
        raise _refusal(project, name, source, why, may_be_emptied=Path(source).is_dir())


def _refusal(project: Project, name: str, source: str, why: str, *, may_be_emptied: bool) -> InputError:
    hint = f"Use --skip {name}. {CHANGE_IT}"
    if may_be_emptied:
        path = next(mount["target"] for mount in project.services[name]["volumes"] if mount["source"] == source)
        hint = f"To have it start empty, give {name} the label {labels.EMPTY}={path}, or name directories within it."
    return InputError(f"{name} cannot mount {source}: {why}", hint=hint)
