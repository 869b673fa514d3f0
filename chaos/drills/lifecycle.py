"""Tells from what has happened to a service's containers what the players have done to it. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from reports.judges.drill.player_steps import PlayerStep
from reports.rundir.vocabulary.drills import StepKind

Settings = Mapping[str, object]
"""Those of a container, by the names that a Compose file has for them."""


class Happening(NamedTuple):
    """One of Docker's events about a container. A ``start`` has the container's settings if it is its first."""

    action: str
    wall: float
    container: str
    settings: Settings | None = None


def settings_of(container: Mapping[str, Any]) -> Settings:
    """From Docker's description of a container. Each variable counts as a setting."""
    config, host = container["Config"], container["HostConfig"]
    variables = dict(variable.partition("=")[::2] for variable in config.get("Env") or ())
    variables.pop("affinity:container", None)  # with which Compose 1 marks a container that it has made again
    return variables | {
        "image": config.get("Image"),
        "command": config.get("Cmd"),
        "entrypoint": config.get("Entrypoint"),
        "healthcheck": config.get("Healthcheck"),
        "mem_limit": host.get("Memory"),
        "cpus": (host.get("NanoCpus"), host.get("CpuQuota")),
        "restart": (host.get("RestartPolicy") or {}).get("Name"),
        "volumes": sorted(mount["Destination"] for mount in container.get("Mounts") or ()),
    }


def step_from(
    service: str, happenings: Sequence[Happening], earlier: Settings | None, replicas: tuple[int, int]
) -> PlayerStep | None:
    """``earlier`` are the settings that the service had, and ``replicas`` its containers before and afterwards."""
    actions = {happening.action for happening in happenings}
    new = [happening.settings for happening in happenings if happening.settings is not None]
    changed = []
    if new and earlier is not None:
        changed = sorted(name for name in new[-1].keys() | earlier.keys() if new[-1].get(name) != earlier.get(name))
    kind = _kind(actions, replicas, is_new=bool(new), is_changed=bool(changed))
    if kind is None:
        return None
    return PlayerStep(
        kind=kind,
        service=service,
        began_wall=happenings[0].wall,
        ended_wall=happenings[-1].wall,
        settings=["its limits"] if kind == "changed" and not changed else changed,
        replicas=replicas[1] if kind == "scaled" else 0,
    )


def _kind(actions: set[str], replicas: tuple[int, int], *, is_new: bool, is_changed: bool) -> StepKind | None:
    before, after = replicas
    if is_changed or "update" in actions:
        return "changed"
    if before and after and before != after and (is_new or "destroy" in actions):
        return "scaled"
    if is_new:
        return "replaced" if before else "started"
    if "destroy" in actions:
        return None if after else "removed"  # the container that a new one has replaced
    if "restart" in actions or {"stop", "start"} <= actions:
        return "restarted"
    kinds: dict[str, StepKind] = {
        "start": "started", "stop": "stopped", "unpause": "resumed", "pause": "paused", "reload": "reloaded"
    }  # fmt: skip
    return next((kind for action, kind in kinds.items() if action in actions), None)
