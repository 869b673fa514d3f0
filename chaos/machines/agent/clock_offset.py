"""Measures the offset of another machine's boot clock from the controller's, and the uncertainty of that offset."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple


class Measurement(NamedTuple):
    """A remote clock's measured offset, in the field order that :mod:`reports.rundir.clock` reads from its variable."""

    measured_ns: int
    ahead_ns: int
    error_ns: int

    def environment(self) -> dict[str, str]:
        """The environment variable with which a remote program converts its times to the controller's clock."""
        return {"BLACKSTART_CLOCK_OFFSET": ",".join(map(str, self))}


def measure(ask: Callable[[], int], boot_ns: Callable[[], int], rounds: int = 8) -> Measurement:
    """The offset of the machine whose boot clock ``ask`` reads, from that of ``boot_ns`` (Cristian's algorithm).

    It was read between question and answer, so the quickest round trip tells most.
    """

    def once() -> Measurement:
        asked_ns, theirs_ns, answered_ns = boot_ns(), ask(), boot_ns()
        middle_ns = (asked_ns + answered_ns) // 2
        return Measurement(middle_ns, theirs_ns - middle_ns, answered_ns - middle_ns)

    return min((once() for _ in range(rounds)), key=lambda offset: offset.error_ns)
