"""Generates the random operations that a client plug-in performs as load. Pure."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterator
from random import Random

from loadgen.custom.plugin import PluginAnswer, PluginCall, perform
from loadgen.custom.recorder import Orders
from loadgen.distributions import make
from loadgen.profiles import profile_named
from reports.rundir.history import Operation

LISTS = "list-append"
WRITES_A_KEY = 200
"""Writes after which a key is replaced, which bounds the length of lists and the checkers' search."""
NEAREST = {"eget": "get", "update": "put", "delete": "put"}
"""What a plug-in does in the place of operations that it does not have."""


def mix_of(profile: str) -> Counter[str]:
    """The operation weights of a load profile; empty if client plug-ins do not support the profile."""
    found = profile_named(profile)
    mix: Counter[str] = Counter()
    for op, weight in found.weights.items():
        mix[NEAREST.get(op, op)] += round(1000 * weight)
    return (
        mix
        if profile == LISTS or (mix.keys() <= {"get", "put", "cput"} and not (found.indexed or found.streamed))
        else Counter()
    )


class PluginWorkload:
    """Generates random operations for a client plug-in, with a unique value for each write. Not thread-safe."""

    perform = staticmethod(perform)

    def __init__(self, orders: Orders, *, conditional: bool) -> None:
        self._orders = orders
        self._conditional = conditional
        self._mix = mix_of(orders.profile)
        self.rng = Random(orders.seed)
        self._keys = make(profile_named(orders.profile).distribution, orders.keys)
        self._writes: Counter[str] = Counter()
        self._written = 0
        self._seen: dict[str, str | None] = {}

    def next(self, *, read_only: bool = False) -> PluginCall:
        (op,) = ["get"] if read_only else self.rng.choices(list(self._mix), list(self._mix.values()))
        slot = f"{'list' if op in ('twrite', 'tread') else 'key'}{self._keys.choose(self.rng)}"
        key = f"{self._orders.prefix}{slot}-{self._writes[slot] // WRITES_A_KEY}"
        if op in ("get", "tread"):
            return PluginCall(op, key)
        self._writes[slot] += 1
        self._written += 1
        expect = self._seen.get(key) if op == "cput" and self._conditional else None
        return PluginCall("put" if op == "cput" and not expect else op, key, f"v{self._written}", expect or None)

    def final_reads(self, change: Operation) -> Iterator[PluginCall]:
        yield (
            PluginCall("final", change.key) if change.key else PluginCall("tread", json.loads(str(change.value))[0][1])
        )

    def learn(self, call: PluginCall, answer: PluginAnswer) -> None:
        """Remember a key's last seen value, so that most conditional writes succeed."""
        if answer.outcome == "ok":
            self._seen[call.key] = call.value or answer.value
