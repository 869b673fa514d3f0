"""Holds the dashboard's per-second statistics of canary probes and load, and computes latency percentiles from them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field

from canaries.alarms.availability import Timed
from loadgen.stats import percentile_ms
from reports.judges.metrics import percentile
from reports.render.picture.recent import CanarySecond


@dataclass(slots=True)
class ProbeSecond(CanarySecond):
    """The dashboard's statistics of one second of a run: probes by (canary, endpoint's zone), and all zones' load."""

    sent: int = 0
    good: int = 0
    failed: int = 0
    unknown: int = 0
    skipped: int = 0
    latency: Counter[int] = field(default_factory=Counter)
    """How long the load waited for answers, in the buckets of :mod:`loadgen.stats`; all zones."""
    zones: dict[str, list[int]] = field(default_factory=dict)
    """Zone of the clients: [answered or not, answered as it should be]."""
    operations: dict[str, Timed] = field(default_factory=dict)
    steps: dict[tuple[str, str], Timed] = field(default_factory=dict)
    """By endpoint and operation, of the services that have several."""


def percentile_of(moments: Iterable[ProbeSecond], share: float) -> float | None:
    """The latency percentile ``share`` in ms over the given seconds: of the load if any, else of canary probes."""
    moments = list(moments)
    loaded: Counter[int] = Counter()
    for moment in moments:
        loaded.update(moment.latency)
    if loaded or any(moment.sent for moment in moments):
        return percentile_ms(loaded, share)
    return percentile([ms for moment in moments for times in moment.probe_ms.values() for ms in times], share)
