"""Reads a target file for a private copy, and refuses one whose faults, load or probes could miss the copy."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import urlsplit

from blackstart._shared.documents.variables import Variables, settings
from blackstart.errors import InputError
from chaos.audit.planning import playbooks
from chaos.playbook.questions import ADDRESS, Question
from chaos.systems import file
from chaos.systems.promises import refuse_before_start


class NamesNoCopy(InputError):
    """Raised if a target file is for a system that runs already, and not for a private copy."""


def targets_on(copy_id: str, path: Path, values: Sequence[str] = ()) -> file.TargetFile:
    """Read a target file. Raises :class:`InputError` if its faults or its load could miss the copy."""
    written = file.load(path, Variables(os.environ, {**settings(values), playbooks.PROJECT_VARIABLE: copy_id}))
    if written.compose != copy_id or written.system:
        hint = f"Write 'compose: ${{{playbooks.PROJECT_VARIABLE}}}', and no 'system'."
        raise NamesNoCopy(f"{path} does not name the private copy", hint=hint)
    if written.load and not (written.load.client or written.load.ports):
        raise InputError(f"{path}: its load could reach the original", hint="Give it 'ports', as init does.")
    probes = [node.health for node in written.nodes.values()]
    for role in written.roles.values():
        probes += [role.health, role.leader]
    refuse_other_hosts(probes, str(path))
    refuse_before_start(written)
    return written


def refuse_other_hosts(probes: Sequence[Question | None], source: str) -> None:
    for probe in probes:
        if probe is None or not probe.http:
            continue
        url = urlsplit(probe.http)
        if url.hostname != ADDRESS:
            hint = f"Write {ADDRESS} as its host, with the container's own port."
            raise InputError(f"{source}: a probe of {url.netloc} would not reach the copy", hint=hint)
