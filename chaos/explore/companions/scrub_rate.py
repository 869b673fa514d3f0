"""Checks that the background scrub keeps to its rate."""

from __future__ import annotations

from typing import Any, Final

from cluster.node.replicas.replica import Replica
from cluster.sim.simulation import Simulation

CLOCK_MARGIN: Final = 1.02


class ScrubRate:
    """A listener of probes. A replica's next comparison must wait until the rate has paid for the last one."""

    def __init__(self, sim: Simulation) -> None:
        self._sim = sim
        self.violation = ""
        self._began: dict[Replica, tuple[float, int]] = {}
        """The time and the log slot."""
        self._read: dict[Replica, int] = {}
        """Bytes."""

    def __call__(self, node: str, probe: str, replica: Any) -> None:
        if probe == "scrub-ended":
            slots = [slot for slot in replica.digests if slot > self._began[replica][1]]
            self._read[replica] = replica.digests[max(slots)].bytes if slots else 0
        elif probe == "scrub-began":
            if read := self._read.get(replica):
                seconds, rate = self._sim.now - self._began[replica][0], replica.host.config.scrub.bytes_per_s
                if read > rate * seconds * CLOCK_MARGIN:
                    what = f"{node} compared {read} bytes of {replica.spec.group} again after {seconds:.1f} s"
                    self.violation = self.violation or f"{what}; its rate is {rate} bytes a second"
            self._began[replica] = self._sim.now, replica.applied
