"""Rebuilds windows of probe counts from a promtool test's input series: the inverse of ``GET /metrics``. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Final

from canaries.alarms.availability import Cell, Window
from canaries.metrics.promql import duration
from canaries.promtool.file import InputSeries
from canaries.rules.file import AlertRule

LENGTH: Final = "blackstart_window_duration_seconds"
RATIO: Final = "blackstart_availability_ratio"
SENT: Final = "blackstart_window_probes"
GOOD: Final = "blackstart_window_good_probes"
LOOKBACK_MS: Final = 300_000
"""For so long Prometheus takes the last value for the present one."""
WHOLE: Final = 2**80
"""Probes that stand for a ratio: a power of two, so that dividing gives the very same number again."""


class CannotJudge(Exception):
    """Blackstart cannot evaluate a promtool test; the message says what to write instead."""


class Scraped:
    """Rebuilds ``count`` windows of one canary process from the input series of a promtool test."""

    def __init__(self, window_ms: int, count: int) -> None:
        self._window_ms, self._count = window_ms, count
        self._series: dict[str, dict[Cell, list[float]]] = {name: {} for name in (LENGTH, RATIO, SENT, GOOD)}

    @property
    def zones(self) -> list[str]:
        return sorted(self._zones(RATIO) | self._zones(SENT))

    def _zones(self, metric: str) -> set[str]:
        return {az for _, az, _ in self._series[metric]}

    def take(self, given: InputSeries, interval_ms: int) -> None:
        """Validate an input series and store its value for each window. Raises :class:`CannotJudge`."""
        metric, labels = given.series
        if metric not in self._series:
            raise CannotJudge(f"no alarm uses '{metric}': they read {', '.join(self._series)}")
        if metric != LENGTH and "az" not in labels:
            raise CannotJudge(f"{metric} needs the label 'az'")
        az = "" if metric == LENGTH else labels["az"]
        cell = (labels.get("canary", ""), az, labels.get("operation", "")) if metric in (SENT, GOOD) else ("", az, "")
        if cell in self._series[metric]:
            raise CannotJudge(f"another series of {metric} has equivalent labels")
        values = self._series[metric][cell] = [*self._evaluated(given, interval_ms)]
        for value in values:
            if metric == LENGTH and not math.isclose(value * 1000, self._window_ms):
                raise CannotJudge(
                    f"is {value:g}, and the rules were exported for windows of {self._window_ms / 1000:g}"
                )
            if metric == RATIO and (value < -1e-9 or value > 1 + 1e-9):
                raise CannotJudge(f"{value:g} is not an availability: write 0 to 1, and NaN for no data")
            if metric in (SENT, GOOD) and (value < 0 or not value.is_integer()):
                raise CannotJudge(f"{value:g} is not a number of probes")

    def _evaluated(self, given: InputSeries, interval_ms: int) -> Iterator[float]:
        """Sample an input series at each rule evaluation time, with Prometheus' lookback."""
        for at in range(0, self._count * self._window_ms, self._window_ms):
            places = range(
                min(at // interval_ms, len(given.values) - 1), max(-1, (at - LOOKBACK_MS) // interval_ms), -1
            )
            value = next((given.values[place] for place in places if given.values[place] != "_"), "stale")
            if isinstance(value, str):
                raise CannotJudge(
                    f"is stale or has no value at {duration(at / 1000)}, as if the canaries had gone, which only "
                    "Prometheus can judge: a window without data has 0 probes and the ratio NaN"
                )
            yield value

    def must_do_for(self, rule: AlertRule) -> None:
        """Raises :class:`CannotJudge` if a series that this rule needs is missing."""
        if not self._series[LENGTH]:
            raise CannotJudge(f"'{rule.alert}' needs the series {LENGTH}, with the 'job' and 'instance' of the others")
        if rule.composite is not None:
            needed = [RATIO] if rule.composite.count == "all" else []
        elif rule.operations or not (rule.by or len(set(rule.az)) == 1):
            needed = [SENT]
        else:
            needed = [RATIO, SENT] if rule.min_probes or rule.missing != "keep" else [RATIO]
        for metric in needed:
            there = {az for _, az, op in self._series[metric] if not rule.operations or op in rule.operations}
            if lacking := sorted(set(rule.az or self.zones or ["..."]) - there):
                operation = f', operation="{rule.operations[0]}"' if rule.operations else ""
                raise CannotJudge(f"'{rule.alert}' needs the series {metric}{{az=\"{lacking[0]}\"{operation}}}")

    def windows(self) -> Iterator[Window]:
        """Yield a window of probe counts per rule evaluation. Raises :class:`CannotJudge` if the series conflict."""
        sent, good, counted = self._series[SENT], self._series[GOOD], self._zones(SENT)
        if sent.keys() != good.keys():
            raise CannotJudge(f"{SENT} and {GOOD} come in pairs with the same labels")
        for at in range(self._count):
            window = Window((at - 1) * self._window_ms / 1000, at * self._window_ms / 1000)
            for cell, values in sent.items():
                if good[cell][at] > values[at]:
                    raise CannotJudge(f"at {duration(window.end_s)} '{cell[1]}' has more good probes than probes")
                window.put(cell, int(values[at]), int(good[cell][at]))
            for cell, values in self._series[RATIO].items():
                if cell[1] in counted:
                    _must_agree(window, cell[1], values[at])
                elif values[at] >= 0:
                    window.put(cell, WHOLE, round(values[at] * WHOLE))
            yield window


def _must_agree(window: Window, az: str, ratio: float) -> None:
    share = window.of_zone(az)
    if share != (None if math.isnan(ratio) else ratio):
        made = "NaN" if share is None else share
        raise CannotJudge(f"at {duration(window.end_s)} {RATIO} of '{az}' is {ratio}, and its probes make it {made}")
