"""Probes: named points in the execution of simulated nodes, for injecting faults and checking invariants.

- ``split-proposed``: a protocol step that the code marks with :meth:`cluster.world.World.probe`
- ``event:leader-elected``: a node records this event
- ``call:swap``, ``reply:swap``: a node sends a request or notice of this method, or the reply to it
- ``disk:Tree.checkpoint``: a node starts this disk work

All but the first kind are derived here, so they need no code in nodes, and new protocols have them from the start.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from functools import partial
from random import Random
from typing import Any, Final

import msgspec

from cluster.node.rpc import ANSWER, REQUEST

Listener = Callable[[str, str, Any], None]
"""``listener(node, probe, subject)``. It runs inside the node's code, so it may only take notes."""

LOST: Final = math.inf
"""The delay of a message that never arrives."""
MESSAGE_DELAYS_S: Final = (0.05, 0.5, 2.5, LOST)
DISK_DELAYS_S: Final = (0.02, 0.2, 1.5)
CHANCES: Final = (0.25, 0.5, 1.0)
DISTURBANCES_MAX: Final = 6
"""For each probe. Without a limit, one that is hit all the time would keep the cluster from doing anything else."""

_envelope = msgspec.msgpack.Decoder(tuple[int, int, str, msgspec.Raw]).decode


class Buggify:
    """Rare but legal behaviour, as FoundationDB's BUGGIFY: at a ``share`` of the probes, messages are late or lost,
    and disk work is slow. Each probe has its own random stream, so shrinking a scenario leaves the choice alone."""

    def __init__(self, seed: int, share: float) -> None:
        self._seed = seed
        self._share = share
        self._delays: dict[str, list[float]] = {}

    def delay_s(self, probe: str, choices: tuple[float, ...]) -> float:
        """The extra delay for this hit of a probe."""
        delays = self._delays.get(probe)
        if delays is None:
            rng = Random(f"{self._seed}/buggify/{probe}")
            chance, longest = rng.choice(CHANCES), rng.choice(choices)
            hits = round(rng.randint(1, DISTURBANCES_MAX) / chance) if rng.random() < self._share else 0
            delays = [longest * rng.uniform(0.3, 1) if rng.random() < chance else 0.0 for _ in range(hits)]
            self._delays[probe] = delays
        return delays.pop() if delays else 0.0


class Probes:
    """Tells listeners of every hit. Without ``buggify`` it has no effect on the simulation."""

    def __init__(self) -> None:
        self.listeners: list[Listener] = []
        self.buggify: Buggify | None = None
        self._methods: dict[int, str] = {}
        """By the id of each unanswered request."""

    def hit(self, node: str, probe: str, subject: object = None) -> None:
        for listener in self.listeners:
            listener(node, probe, subject)

    def message(self, node: str, payload: bytes) -> float:
        """Report an RPC message that a node is sending; return its extra delay."""
        kind, call_id, method, _ = _envelope(payload)
        if kind == REQUEST:
            self._methods[call_id] = method
        if kind != ANSWER:
            return self._delay_s(node, "call:" + method, MESSAGE_DELAYS_S)
        if call_id in self._methods:  # or else the test harness has asked
            return self._delay_s(node, "reply:" + self._methods.pop(call_id), MESSAGE_DELAYS_S)
        return 0.0

    def disk_work(self, node: str, function: Callable[..., object]) -> float:
        """Report disk work that a node is starting; return its extra delay."""
        name = (function.func if isinstance(function, partial) else function).__qualname__
        return self._delay_s(node, "disk:" + name.replace(".<locals>", ""), DISK_DELAYS_S)

    def _delay_s(self, node: str, probe: str, choices: tuple[float, ...]) -> float:
        self.hit(node, probe)
        return self.buggify.delay_s(probe, choices) if self.buggify is not None else 0.0
