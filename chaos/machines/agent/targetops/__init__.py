"""Privileged operations on one fault target: its network, control groups, disk and clock.

They join those of :mod:`chaos.machines.agent.hostops` and run where those do: in a controller that is root, in the
helper container, and on hosts over SSH, to which they travel as source. So they use the standard library of Python 3.10
only.

A victim is a process, ``[pid, start time]``. Whatever an operation makes bears a ``tag``, by which another one removes
it. Operations that undo are idempotent, and do nothing where the victim is gone.
"""

from chaos.machines.agent.targetops import (
    agent,
    answers,
    clocks,
    disks,
    formatting,
    inside,
    limits,
    netem,
    network,
    programs,
    queue,
    services,
    units,
    volumes,
    weights,
)

__all__ = [
    "agent",
    "answers",
    "clocks",
    "disks",
    "formatting",
    "inside",
    "limits",
    "netem",
    "network",
    "programs",
    "queue",
    "services",
    "units",
    "volumes",
    "weights",
]
