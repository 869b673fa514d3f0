"""Version 1 of saved scenarios, in which faults had names and options of the explorer's own."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from msgspec.structs import replace

from blackstart.errors import InputError
from cluster.explore.scenario import OPERATIONS, Action
from cluster.explore.variants import INSTANT
from cluster.sim.network import LinkProfile

Options = dict[str, Any]
MIB: Final = 1 << 20


def _picked(options: Options, *names: str) -> Options:
    """Version 1 ignored options that it did not know."""
    return {name: options[name] for name in names if name in options}


def _partition(options: Options) -> Options:
    renamed = _picked(options, "direction")
    others = options.get("from")
    if others == "storage":
        renamed["from"] = "role=storage"
    elif isinstance(others, list):
        renamed["from"] = [f"node={name}" for name in others]
    return renamed


def _links(options: Options) -> Options:
    link = LinkProfile(**_picked(options, *LinkProfile._fields))
    shares = {"loss": link.loss, "duplicate": link.duplicate, "reorder": link.reorder}
    times = {"delay": link.delay_s, "jitter": link.jitter_s, "reorder-by": link.reorder_s, "per-byte": link.byte_s}
    return {"both-ways": True, **times, **shares}


def _direction(amount: float) -> str:
    return "ahead" if amount > 0 else "back"


def _clock_rate(options: Options) -> Options:
    error = options["error"]
    return {"monotonic": True, "percent": abs(error) * 100, "direction": _direction(error)}


def _wall_jump(options: Options) -> Options:
    seconds = options["seconds"]
    return {"stays": True, "by": abs(seconds), "direction": _direction(seconds)}


def _slow_disk(options: Options) -> Options:
    shortest, longest = options["sync_s"]
    return {"lag": shortest, "up-to": longest}


def _full_disk(options: Options) -> Options:
    return {"left-mib": options.get("left", 0) / MIB}


ALIASES: Final[dict[str, tuple[str, Callable[[Options], Options]]]] = {
    "power-off": ("power-off", lambda options: _picked(options, "unsynced")),
    "disk-loss": ("power-off", lambda options: {"wipe": True}),
    "midway-off": ("power-off", lambda options: {"after-messages": options["messages"]}),
    "blink": ("power-off", lambda options: {"others-cut-for": options["cut_s"], **_picked(options, "unsynced")}),
    "pause": ("pause", lambda options: {}),
    "drain": ("drain", lambda options: {}),
    "partition": ("partition", _partition),
    "flapping": ("partition", lambda options: {"flap": options["period_s"], "direction": options["direction"]}),
    "links": ("latency", _links),
    "clock-rate": ("clock-drift", _clock_rate),
    "wall-jump": ("clock-skew", _wall_jump),
    "slow-disk": ("slow-disk", _slow_disk),
    "disk-error": ("disk-error", lambda options: {"fails": f"{options['op']}s"}),
    "fsync-failure": ("disk-error", lambda options: {"fails": "syncs"}),
    "lost-write": ("disk-error", lambda options: {"fails": "syncs", "once": True}),
    "read-only-disk": ("disk-read-only", lambda options: {}),
    "full-disk": ("disk-full", _full_disk),
    "filling-disk": ("disk-full", _full_disk),
    "bit-rot": ("bit-rot", lambda options: _picked(options, "place", "mode", "count", "then", "seed")),
}
"""By its name in version 1: the fault, and its options from the earlier ones."""


def upgraded(action: Action) -> Action:
    """An action of version 1 as it is now. Raises :class:`InputError` if it lacks an option."""
    options = action.with_
    if "of" in options:
        action = action.of_group(int(options["of"]))
    if action.action in OPERATIONS:
        return action
    try:
        if action.action == "fault":
            return replace(action, action=str(options["name"]), with_=options.get("options", {}))
        if action.action in ALIASES:
            name, renamed = ALIASES[action.action]
            action = replace(action, action=name, with_=renamed(options))
    except KeyError as error:
        raise InputError(f"the action {action.action} needs 'with: {{{error.args[0]}: ...}}'") from None
    return replace(action, for_=0.0) if action.kind in INSTANT else action
