"""The probes of a playbook that leave the process: HTTP, TCP, commands and PromQL."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import NamedTuple

from canaries.sources.counts import UnreadableSource
from canaries.sources.prometheus import Prometheus
from chaos.engine.probes.asking import ProbeTarget, objection
from chaos.playbook.probes import SteadyStateProbe, holds
from chaos.playbook.questions import TIMEOUT_S

EVERY_S = 1.0


class ProbeReading(NamedTuple):
    """The result of a steady-state probe: whether it passed, and the measured number or a description."""

    ok: bool
    value: float | str | None
    no_data: bool = False
    """There was nothing to measure: the probe does not hold, and the system may not be to blame."""


class OutsideProbes:
    """Runs external probes. ``probe_target`` resolves a node to its current address."""

    def __init__(self, probe_target: Callable[[str], ProbeTarget] | None) -> None:
        self._respondent = probe_target
        self._asked: dict[str, tuple[float, Future[ProbeReading]]] = {}
        self._latest: dict[str, ProbeReading] = {}

    def read(self, probe: SteadyStateProbe) -> ProbeReading:
        """Run the probe and wait for its result."""
        if probe.promql is not None:
            return _promql(probe)
        assert self._respondent or not probe.node, "refused when the plan was made"
        why = objection(probe, self._respondent(probe.node) if self._respondent and probe.node else ProbeTarget())
        return ProbeReading(not why, f"failing ({why})" if why else "ok")

    def latest(self, probe: SteadyStateProbe) -> ProbeReading | None:
        """A probe's latest result, or None. Refreshed in the background, so a hang delays no stop condition."""
        at, asked = self._asked.get(probe.name, (-math.inf, None))
        if asked is not None and asked.done():
            self._latest[probe.name] = asked.result()
        if (asked is None or asked.done()) and time.monotonic() - at >= EVERY_S:
            self._asked[probe.name] = (time.monotonic(), asked := Future())
            threading.Thread(target=self._answer, args=(probe, asked), daemon=True).start()
        return self._latest.get(probe.name)

    def _answer(self, probe: SteadyStateProbe, asked: Future[ProbeReading]) -> None:
        try:
            asked.set_result(self.read(probe))
        except Exception as error:
            asked.set_exception(error)


def _promql(probe: SteadyStateProbe) -> ProbeReading:
    """Run a probe's Prometheus query. It passes if the result is not empty and every series is within tolerance."""
    server = Prometheus(str(probe.prometheus), str(probe.promql), probe.authorization_file, probe.timeout or TIMEOUT_S)
    try:
        values = server.values(time.time())
    except UnreadableSource as error:
        return ProbeReading(False, f"unknown (Prometheus {error})", no_data=True)
    if not values:
        return ProbeReading(False, "without data", no_data=True)
    bad = [value for value in values if not holds(value, str(probe.tolerance))]
    shown = (bad or values)[0]
    return ProbeReading(not bad, shown if math.isfinite(shown) else str(shown))
