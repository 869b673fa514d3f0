"""``host.jsonl``: who used the CPUs of the controller's machine, about once a second."""

from __future__ import annotations

from pathlib import Path

import msgspec


class HostSample(msgspec.Struct, frozen=True):
    """Shares of the whole machine's CPU time from ``begin_s`` to ``end_s``, in seconds of the run."""

    begin_s: float
    end_s: float
    own: float
    """The run's own processes."""
    other: float
    """Processes that are known not to be the run's."""
    steal: float
    """Taken by the hypervisor."""
    unattributed: float
    """The kernel, the container engine, and processes that may or may not be the run's."""
    waited: float | None = None
    """How long the run's own threads waited for a core, other than for a quota. Many that wait together add up to more
    than 1. None if the kernel does not tell, and in the runs of earlier releases."""


def read_host_samples(path: Path) -> list[HostSample]:
    """Read the host's CPU samples in time order. A missing file or damaged line gives none, and excuses no failure."""
    samples = []
    for line in path.read_bytes().splitlines() if path.exists() else ():
        try:
            samples.append(msgspec.json.decode(line, type=HostSample))
        except msgspec.DecodeError:
            continue
    return samples
