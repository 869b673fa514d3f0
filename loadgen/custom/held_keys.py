"""Keeps the load from covering a loss: after an outage, a key is not overwritten until a read has shown its last write.

A write that does not say what it replaced destroys the only evidence that an earlier one was lost. So writes to a held
key go to a spare key, and a key that did lose a write keeps its old value until the final read. The number and the
kinds of operations stay the same. Pure.
"""

from __future__ import annotations

from collections import defaultdict

from loadgen.custom.plugin import PluginAnswer, PluginCall
from reports.rundir.history import CONDITION_FAILED, UNTOLD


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

    def divert(self, call: PluginCall) -> PluginCall:
        """The call, or the same on a spare key if it would overwrite a held one."""
        if call.op == "put" and call.key in self._held:
            return call._replace(key=f"{call.key}-spare{self._outages}")
        return call

    def learn(self, call: PluginCall, answer: PluginAnswer, now_s: float) -> None:
        if answer.error == CONDITION_FAILED:
            return
        if answer.outcome != "ok":
            self._note_error(now_s)
        elif call.op in ("put", "cput"):
            self._acknowledged[call.key].append(call.value)
            self._blind = self._blind or answer.value == UNTOLD
        elif call.key in self._held and answer.value not in self._acknowledged[call.key][:-1]:
            self._held.remove(call.key)

    def _note_error(self, now_s: float) -> None:
        if self._blind and now_s >= self._quiet_at_s:
            self._outages += 1
            self._held = set(self._acknowledged)
        self._quiet_at_s = now_s + self._quiet_s
