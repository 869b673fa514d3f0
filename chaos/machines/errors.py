"""The errors of whatever runs nodes: a container engine, a host or a Kubernetes cluster."""

from __future__ import annotations

from pathlib import Path

NEEDS_LINUX = (
    "game days on real nodes need Linux: its namespaces, loop devices and ext4; "
    "here 'blackstart run az-power-off --runtime embedded' runs the same playbook with all nodes in one process"
)
"""What is said on macOS and elsewhere."""


class RuntimeFailed(Exception):
    """The runtime could not do what it was asked; the text says what to do about it."""

    exit_code = 4


class RuntimeUnusable(RuntimeFailed):
    """The runtime that was asked for by name cannot be used on this machine, or by this user."""

    exit_code = 2


def tail(path: Path, lines: int = 15) -> str:
    """The end of a text file, for an error message; says so where there is nothing."""
    try:
        text = path.read_bytes()[-8192:].decode(errors="replace").strip()
    except OSError:
        text = ""
    return "\n".join(text.splitlines()[-lines:]) or f"(nothing in {path})"
