"""Reads when each fault of a run took effect, and decides which lost writes it can explain."""

from __future__ import annotations

from typing import NamedTuple

from blackstart.history import NEVER_NS
from reports.rundir import RunDir, read_events

_DOOMING = frozenset(
    {"partition", "dependency-cut", "connection-refused", "connection-reset", "packet-loss", "pod-delete", "pod-evict"}
)
"""Faults under which a primary goes on acknowledging writes although it is about to be replaced."""


class Write(NamedTuple):
    """A write's position in the history, with the times that decide whether a fault may have lost it."""

    number: int
    """Its position in the history."""
    invoked_ns: int
    known_ns: int
    """When it was acknowledged or, without an answer, first seen."""
    last_seen_ns: int
    """The latest time at which it was certainly still there."""


class Strike(NamedTuple):
    """An injected fault with its times, which decide whether it can explain a lost write.

    It struck at some time between ``began_ns`` and ``injected_ns``.
    """

    kind: str
    began_ns: int
    injected_ns: int
    healed_ns: int = NEVER_NS
    name: str = ""
    targets: tuple[str, ...] = ()

    def explains(self, write: Write) -> bool:
        """Whether this fault can have lost the write, however old the write was."""
        if write.last_seen_ns >= self.healed_ns:
            return False
        if self.kind in _DOOMING:
            return write.invoked_ns <= self.healed_ns
        return write.invoked_ns <= self.injected_ns

    def cost_ns(self, *lost: Write) -> int:
        """The length of the shortest period that includes these writes and the moment at which the fault struck."""
        since_ns = min(self.injected_ns, *(write.known_ns for write in lost))
        until_ns = max(self.began_ns, *(write.invoked_ns for write in lost))
        return max(0, until_ns - since_ns)


def strikes_of(run: RunDir, start_ns: int) -> list[Strike]:
    """The faults that were injected, in the order in which they began."""
    strikes: list[Strike] = []
    began_ns: dict[str, int] = {}
    active: dict[str, int] = {}
    for event in read_events(run.events)[0]:
        if event["event"] != "fault":
            continue
        name, state, now_ns = event["name"], event["state"], start_ns + round(event["t"] * 1e9)
        if state == "injecting":
            began_ns[name] = now_ns
        elif state == "injected":
            active[name] = len(strikes)
            kind, targets = event.get("fault_kind", ""), tuple(event.get("targets", ()))
            strikes.append(Strike(kind, began_ns.pop(name, now_ns), now_ns, name=name, targets=targets))
        elif state == "healed" and name in active:
            place = active.pop(name)
            strikes[place] = strikes[place]._replace(healed_ns=now_ns)
    return sorted(strikes, key=lambda strike: strike.began_ns)
