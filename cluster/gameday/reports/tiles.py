"""The database's key figures at the top of the report."""

from __future__ import annotations

import math
from collections.abc import Iterator

from reports.judges.comparing.figures import recovery_step
from reports.render.layout import Tile
from reports.render.opening import WITHOUT_WRITES
from reports.rundir import Verdict


def recovery_tiles(verdict: Verdict) -> Iterator[Tile]:
    """The platform shows a time without writes only if there was one. The partitions also tell why there was none."""
    if verdict.longest_without_writes() is None:
        yield Tile(WITHOUT_WRITES, "–", recovery_step("writes", "never stopped", verdict).text)
    after_s, text = recovery_step("copies", "never lost", verdict)
    if after_s and after_s < math.inf:
        yield Tile("Redundancy back after", text, "from injection")
    else:
        yield Tile("Redundancy back after", "–", text)
