"""Measures the memory and processor time that a private copy's containers use, and limits their processor time."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from chaos.audit.docker.sandbox import Sandbox, each_container
from chaos.machines.docker.sharing import Inspected

PERIOD_US = 100_000


def _statistics(sandbox: Sandbox) -> Iterator[tuple[str, dict[str, Any]]]:
    for name, container in each_container(sandbox.running()):
        yield name, sandbox.api.stats(container["Id"], stream=False, one_shot=True)


def memory_bytes(sandbox: Sandbox) -> int:
    return sum(statistics["memory_stats"].get("usage", 0) for _, statistics in _statistics(sandbox))


def processor_seconds(sandbox: Sandbox) -> dict[str, float]:
    """By service, the most that one of its containers has used."""
    seconds: defaultdict[str, float] = defaultdict(float)
    for name, statistics in _statistics(sandbox):
        seconds[name] = max(seconds[name], statistics["cpu_stats"]["cpu_usage"]["total_usage"] / 1e9)
    return seconds


def limit_processor(sandbox: Sandbox, container: Inspected, share: float) -> None:
    """Give a container at most so much of one processor."""
    if container["HostConfig"].get("NanoCpus"):  # Docker refuses a quota beside that, and its client lacks the option
        url = f"{sandbox.api.base_url}/containers/{container['Id']}/update"
        sandbox.api.post(url, json={"NanoCpus": round(share * 1e9)}).raise_for_status()
    else:
        sandbox.api.update_container(container["Id"], cpu_period=PERIOD_US, cpu_quota=round(share * PERIOD_US))
