"""Keeps the disks of a private copy that has been set up, so that later starts need neither initdb nor migrations.

They last for one command, since what was made by other code must not speak for this one.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from chaos.audit.copy.sandbox import Sandbox, Template


@dataclass
class Origin:
    """What all private copies of one command start from: a template, or else nothing."""

    copies: set[str] = field(default_factory=set)
    """The ids of all these copies."""
    template: Template | None = None
    services: set[str] = field(default_factory=set)
    """Those that a clone starts. The jobs have left their work in the template."""
    is_proven: bool = False
    """Whether a clone has worked."""
    is_given_up: bool = False

    @property
    def awaits_template(self) -> bool:
        return self.template is None and not self.is_given_up

    def take_from(self, sandbox: Sandbox, waves: Sequence[Sequence[str]]) -> None:
        """Stop what writes to a copy's volumes, callers first, and keep these as the template."""
        self.services = {name for name, (first, *_) in sandbox.containers().items() if first.is_running}
        for wave in reversed(waves):
            sandbox.stop_containers(sandbox.containers_of([name for name in wave if _has_data(sandbox, name)]))
        self.template = sandbox.keep_template()

    def give_up(self) -> None:
        """From now on, every copy starts from nothing."""
        self.template, self.is_given_up = None, True


def _has_data(sandbox: Sandbox, service: str) -> bool:
    """Whether a service mounts what a template keeps. Also one that only reads a disk keeps it from being unmounted."""
    for mount in sandbox.storage.mounts[service]:
        if mount.get("source") in sandbox.storage.disks or (mount["type"] == "bind" and not mount.get("read_only")):
            return True
    return False
