"""Keeps the load from covering a loss: after an outage, a key is not overwritten until a read has shown its last write.

A write that does not say what it replaced destroys the only evidence that an earlier one was lost. So writes to a held
key go to a spare key, and a key that did lose a write keeps its old value until the final read. The number and the
kinds of operations stay the same. Pure.
"""

from __future__ import annotations

from collections import defaultdict

from blackstart.client import Invocation
from blackstart.workload import Completion


class HeldKeys:
    """The keys of a register workload that must be read before they are written. Not thread-safe.

    Errors that follow each other within ``quiet_s`` are one outage. Holding every key anew at each of them would leave
    few writes for reads to miss, just when a stale read is likeliest.
    """

    def __init__(self, quiet_s: float) -> None:
        self._quiet_s = quiet_s
        self._quiet_at_s = float("-inf")
        self._outages = 0
        self._blind = False
        self._acknowledged: defaultdict[str, list[str | None]] = defaultdict(lambda: [None])
        """By key, the values that it is known to have held."""
        self._held: set[str] = set()

    def divert(self, invocation: Invocation) -> Invocation:
        """The operation, or the same on a spare key if it would overwrite a held one."""
        if invocation.function == "write" and invocation.key in self._held:
            return invocation._replace(key=f"{invocation.key}-spare{self._outages}")
        return invocation

    def learn(self, invocation: Invocation, completion: Completion, now_s: float) -> None:
        function, key, value, _ = invocation
        if completion.outcome != "ok":
            self._note_error(now_s)
        elif function == "write":
            self._acknowledged[key].append(value)
            if completion.result is None:  # the system does not say what a write replaced
                self._blind = True
        elif function == "compare_and_set":
            if completion.result:
                self._acknowledged[key].append(value)
        elif key in self._held and completion.result not in self._acknowledged[key][:-1]:
            self._held.remove(key)

    def _note_error(self, now_s: float) -> None:
        if self._blind and now_s >= self._quiet_at_s:
            self._outages += 1
            self._held = set(self._acknowledged)
        self._quiet_at_s = now_s + self._quiet_s
