"""Checks that the background scrub keeps to its rate."""

from __future__ import annotations

from typing import Any, Final

from cluster.node.replicas.partitions import Partition
from cluster.sim.simulation import Simulation

CLOCK_MARGIN: Final = 1.02


class ScrubRate:
    """A listener of probes. A replica's next comparison must wait until the rate has paid for the last one."""

    def __init__(self, sim: Simulation, bytes_per_s: float) -> None:
        self._rate = bytes_per_s
        self._sim = sim
        self.violation = ""
        self._began: dict[Partition, tuple[float, int]] = {}
        """The time and the log slot."""
        self._read: dict[Partition, int] = {}
        """Bytes."""

    def __call__(self, node: str, probe: str, partition: Any) -> None:
        if probe == "scrub-ended":
            slots = [slot for slot in partition.digests if slot > self._began[partition][1]]
            self._read[partition] = partition.digests[max(slots)].bytes if slots else 0
        elif probe == "scrub-began":
            if read := self._read.get(partition):
                seconds, rate = self._sim.now - self._began[partition][0], self._rate
                if read > rate * seconds * CLOCK_MARGIN:
                    what = f"{node} compared {read} bytes of {partition.spec.group} again after {seconds:.1f} s"
                    self.violation = self.violation or f"{what}; its rate is {rate} bytes a second"
            self._began[partition] = self._sim.now, partition.applied
