"""Tests whether a host has a kernel feature that a fault needs."""

from __future__ import annotations

from typing import NamedTuple

from chaos.machines.agent.host import Host


class Mechanism(NamedTuple):
    """A kernel feature, and a command that fails without it. The command runs in an empty network namespace."""

    what: str
    argv: tuple[str, ...]
    stdin: str | None = None

    def missing_on(self, host: Host) -> str | None:
        why = host.call("try_out", argv=self.argv, stdin=self.stdin)
        return None if why is None else f"it needs {self.what}: {why}"
