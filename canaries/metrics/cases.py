"""Converts a rules file's test cases for ``promtool test rules``, with the same inputs and expected alarms. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Any, Final

from blackstart._shared.prometheus import number
from canaries.alarms.availability import Count, Window
from canaries.metrics.export import labels_of
from canaries.metrics.promql import duration, limit_label, quoted
from canaries.rules.applied import places_of
from canaries.rules.case import Case, spread
from canaries.rules.file import RulesFile
from canaries.rules.rule_tests import windows_of

WHO: Final = {"job": "canaries", "instance": "test"}


def promtool_tests(file: RulesFile, rules_name: str) -> dict[str, Any]:
    """Convert a rules file's test cases to a promtool test file; ``rules_name`` is the exported rules' path."""
    windows = {duration(case.window) for case in file.tests}
    if len(windows) > 1:
        raise ValueError(
            f"the tests have windows of {' and '.join(sorted(windows))}, and Prometheus' rules of one length"
        )
    return {
        "rule_files": [rules_name],
        "evaluation_interval": min(windows, default="10s"),
        "tests": [
            {
                "name": case.name,
                "interval": duration(case.window),
                "input_series": [*series_of([*windows_of(case, file.limits_ms)])],
                "alert_rule_test": [*_wanted(file, case)],
            }
            for case in file.tests
        ],
    }


def series_of(windows: Sequence[Window]) -> Iterator[dict[str, str]]:
    """Yield promtool input series for these windows: the metrics of ``/metrics`` that the rules read."""
    cells = sorted({cell for window in windows for cell in window.cells})
    yield _one("window_duration_seconds", {}, [window.end_s - window.begin_s for window in windows])
    for az in sorted({az for _, az, _ in cells}):
        yield _one("availability_ratio", {"az": az}, [_ratio(window.of_zone(az)) for window in windows])
    for cell in cells:
        labels = dict(zip(("canary", "az", "operation"), cell, strict=True))
        counts = [window.cells.get(cell) or Count() for window in windows]
        yield _one("window_probes", labels, [count.sent for count in counts])
        yield _one("window_good_probes", labels, [count.good for count in counts])
        for limit_ms in windows[0].by_limit:
            prompt = [(window.within(limit_ms).cells.get(cell) or Count()).good for window in windows]
            yield _one("window_prompt_probes", {**labels, "within": limit_label(limit_ms)}, prompt)


def _ratio(share: float | None) -> float:
    return math.nan if share is None else share


def _one(name: str, labels: dict[str, str], values: Sequence[float]) -> dict[str, str]:
    runs = ((value, len([*same])) for value, same in groupby(map(number, values)))
    said = " ".join(f"{value}+0x{count - 1}" if count > 1 else value for value, count in runs)
    inside = ", ".join(f"{label}={quoted(text)}" for label, text in {**WHO, **labels}.items())
    return {"series": f"blackstart_{name}{{{inside}}}", "values": said}


def _wanted(file: RulesFile, case: Case) -> Iterator[dict[str, Any]]:
    """Yield promtool assertions of the alerts that a test case expects before and after each state change."""
    zones = sorted({place.split("/")[0] for place in case.availability})
    for rule in file.about_canaries:
        states = {}
        for name, places in places_of(rule, zones):
            az = places[0] if len(places) == 1 else ""
            states[az] = spread(case.alarms.get(name, ((False, 1),)), case.length)
        moments = [*zip(*states.values(), strict=True)]
        changes = [at for at in range(1, len(moments)) if moments[at] != moments[at - 1]]
        for at in sorted({0, len(moments) - 1, *changes, *(at - 1 for at in changes)}):
            on = [az for az, state in states.items() if state[at]]
            alerts = [
                {
                    "exp_labels": {**WHO, "rule": rule.alert, **({"az": az} if az else {}), **labels_of(rule, az)},
                    **({"exp_annotations": dict(rule.annotations)} if rule.annotations else {}),
                }
                for az in on
            ]
            yield {"eval_time": duration(at * case.window), "alertname": rule.alert, "exp_alerts": alerts}
