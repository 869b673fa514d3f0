"""The ``register`` workload, which is the default: reads, writes and compare-and-sets of keys.

Their mix is that of the playbook's load profile.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from random import Random
from typing import Any, ClassVar

from blackstart.client import BadClient, Client, Invocation, Replaced
from blackstart.history import Anomaly, Call, Model
from blackstart.workload import WRITES_A_KEY, Completion, Workload, WorkloadSettings
from loadgen.distributions import make
from loadgen.profiles import profile_named
from loadgen.workloads.held_keys import HeldKeys
from reports.judges.checkers.workloads import register

LISTS = "list-append"
"""The one load profile that appends to values instead."""
FUNCTIONS = {
    "get": "read",
    "eget": "read",
    "put": "write",
    "update": "write",
    "delete": "write",
    "cput": "compare_and_set",
}
"""What a client does for each operation of a load profile."""
READ_LIST = "read_list"
"""A client's ``read``, whose result is split into the elements that were appended."""
VALUE_CHARACTERS = 4000
"""More than any value of ours; what is longer is wrong, and stays so when it is cut."""
QUIET_MARGIN_S = 1.0
"""An arrival may wait so long for a user, which adds to the time between two errors of one outage."""


def mix_of(profile_name: str) -> Counter[str]:
    """The weights of a client's functions in a load profile; empty if clients cannot play the profile."""
    profile = profile_named(profile_name)
    functions = dict(FUNCTIONS)
    if profile_name == LISTS:
        functions.update(twrite="append", tread=READ_LIST)
    if profile.indexed or profile.streamed or not profile.weights.keys() <= functions.keys():
        return Counter()
    mix: Counter[str] = Counter()
    for operation, weight in profile.weights.items():
        mix[functions[operation]] += round(1000 * weight)
    return mix


class Register(Workload):
    """The ``register`` workload: reads, writes and compare-and-sets of keys."""

    name = "register"
    functions = ("read", "write")
    optional_functions = ("compare_and_set",)
    models = register.MODELS
    value_types: ClassVar = {"read": Any, "write": Any, "cas": tuple[Any, Any]}
    keeps_writes_as = "register"

    def __init__(self, settings: WorkloadSettings) -> None:
        super().__init__(settings)
        self._mix = mix_of(settings.profile)
        self._keys = make(profile_named(settings.profile).distribution, settings.keys)
        self._writes_to: Counter[str] = Counter()
        self._last_seen: dict[str, str | None] = {}
        self._held = HeldKeys(quiet_s=settings.timeout_s + QUIET_MARGIN_S)

    def next(self, random: Random, *, read_only: bool = False) -> Invocation:
        function = "read"
        if not read_only:
            (function,) = random.choices(list(self._mix), list(self._mix.values()))
        noun = "list" if function in ("append", READ_LIST) else "key"
        slot = f"{noun}{self._keys.choose(random)}"
        key = f"{self.settings.prefix}{slot}-{self._writes_to[slot] // WRITES_A_KEY}"
        if function in ("read", READ_LIST):
            return Invocation(function, key)
        self._writes_to[slot] += 1
        value = self.unique_value()
        if function == "append":
            return Invocation(function, key, value)
        # Expecting the last value that was seen lets most conditional writes succeed.
        expected = self._last_seen.get(key)
        if function == "compare_and_set" and function in self.settings.supported and expected:
            return Invocation(function, key, value, expected)
        return self._held.divert(Invocation("write", key, value))

    def final_reads(self, write: Invocation) -> Iterator[Invocation]:
        yield Invocation(READ_LIST if write.function == "append" else "read", write.key)

    def learn(self, invocation: Invocation, completion: Completion, now_s: float) -> None:
        self._held.learn(invocation, completion, now_s)
        if completion.outcome != "ok":
            return
        if invocation.function == "read":
            self._last_seen[invocation.key] = completion.result
        elif completion.result is not False:  # the condition held, if there was one
            self._last_seen[invocation.key] = invocation.value

    def perform(self, client: Client, invocation: Invocation) -> Any:
        function = invocation.function
        if function == "append":
            client.invoke(invocation._replace(value=f"{invocation.value},"))
            return None
        if function == READ_LIST:
            text = _text(client.invoke(invocation._replace(function="read")), "read")
            return text.removesuffix(",").split(",") if text else []
        result = client.invoke(invocation)
        if function == "read":
            return _text(result, function)
        if function == "compare_and_set":
            if not isinstance(result, bool):
                raise BadClient(f"compare_and_set returned {result!r:.60}: return True or False")
            return result
        if result is None:
            return None
        if not isinstance(result, Replaced):
            raise BadClient(f"write returned {result!r:.60}: return Replaced(previous value), or None")
        return Replaced(_text(result.value, function))

    @classmethod
    def check(cls, calls: Sequence[Call], model: Model) -> list[Anomaly]:
        return register.check(calls, model)

    @classmethod
    def can_refute(cls, call: Call) -> bool:
        return call.f in ("read", "cas") and (call.outcome == "ok" or call.mismatch)


def _text(value: object, method: str) -> str | None:
    if isinstance(value, bytes):
        value = value.decode(errors="replace")
    if value is None or isinstance(value, str):
        return value and value[:VALUE_CHARACTERS]
    raise BadClient(f"{method} gave the value {value!r:.60}: it must be a string, or None")
