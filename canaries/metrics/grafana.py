"""Generates a Grafana dashboard with those metrics of the live page that canaries export. Pure."""

from __future__ import annotations

from typing import Any, Final, NamedTuple

from canaries.metrics.budgets import BURN, LEFT
from canaries.metrics.promql import matching

CHOSEN: Final = 'instance=~"$instance"'
"""Those canaries that were chosen above the panels."""
SOURCE: Final = {"type": "prometheus", "uid": "${source}"}
WIDTH: Final = 24
GOOD, WARN = 0.999, 0.9
"""The live page's: availability from which a zone looks well, and from which it is not bad."""
GAME_DAYS: Final = {
    "name": "Game days and faults",
    "datasource": {"type": "grafana", "uid": "-- Grafana --"},
    "enable": True,
    "iconColor": "red",
    "target": {"type": "tags", "tags": ["blackstart"], "matchAny": False, "limit": 100},
}


class PanelQuery(NamedTuple):
    """One query of a panel; ``legend`` names its series."""

    expression: str
    legend: str


class Panel(NamedTuple):
    """The definition of one Grafana panel. ``unit`` is a Grafana unit ID."""

    title: str
    kind: str
    unit: str
    width: int
    height: int
    queries: tuple[PanelQuery, ...]
    about: str = ""
    colours: tuple[tuple[str, float | None], ...] = ()
    """From which value on it has which colour, unless it shows availability."""


def series(name: str, *matchers: str) -> str:
    """A PromQL selector for a metric, limited to the canaries selected in the Grafana dashboard."""
    return f"blackstart_{name}{matching(CHOSEN, *matchers)}"


def share(by: str) -> str:
    """PromQL for the last window's availability, grouped by the labels ``by``."""
    return f"sum by ({by}) ({series('window_good_probes')}) / sum by ({by}) ({series('window_probes')})"


def slower(quantile: float) -> str:
    """PromQL for a latency quantile of correct answers."""
    buckets = f"rate({series('probe_duration_seconds_bucket')}[$__rate_interval])"
    return f"histogram_quantile({quantile}, sum by (le, operation) ({buckets}))"


def over(length: str) -> str:
    """PromQL for each zone's availability over the range ``length``."""
    good, sent = series("probes_total", 'outcome="ok"'), series("probes_total")
    return f"sum by (az) (increase({good}[{length}])) / sum by (az) (increase({sent}[{length}]))"


PANELS: Final = (
    Panel(
        "Region", "stat", "percentunit", 4, 6, (PanelQuery(series("region_availability_ratio"), "{{instance}}"),),
        "Availability of all requests together in the last window.",
    ),
    Panel(
        "Zones", "stat", "percentunit", 12, 6, (PanelQuery(series("availability_ratio"), "{{az}}"),),
        "Availability in the last window, as the median across canaries.",
    ),
    Panel(
        "Newest request", "stat", "s", 8, 6,
        (PanelQuery(f"time() - {series('newest_probe_timestamp_seconds')}", "canary {{canary}}"),),
        "Its age. If it grows, the canaries have stopped and the other panels are stale.",
    ),
    Panel(
        "Error budget left", "stat", "percentunit", 12, 6, (PanelQuery(series(LEFT), "{{objective}} {{az}}"),),
        "Of each objective's period. Below zero it is overdrawn.", (("red", None), ("orange", 0), ("green", 0.25)),
    ),
    Panel(
        "Burn rate over an hour", "timeseries", "short", 12, 6, (PanelQuery(series(BURN), "{{objective}} {{az}}"),),
        "At 1 a budget lasts exactly its period.",
    ),
    Panel("Availability", "timeseries", "percentunit", 16, 8, (PanelQuery(series("availability_ratio"), "{{az}}"),)),
    Panel(
        "Alarms", "state-timeline", "short", 8, 8, (PanelQuery(series("alarm_firing"), "{{alarm}}"),),
        "1 while an alarm is on.",
    ),
    Panel(
        "Availability by canary and zone", "bargauge", "percentunit", 12, 8,
        (PanelQuery(share("canary, az"), "{{canary}} to {{az}}"),),
    ),
    Panel("Operations", "bargauge", "percentunit", 12, 8, (PanelQuery(share("operation"), "{{operation}}"),)),
    Panel(
        "Latency of right answers", "timeseries", "s", 12, 8,
        (PanelQuery(slower(0.5), "{{operation}} p50"), PanelQuery(slower(0.99), "{{operation}} p99")),
    ),
    Panel(
        "Requests a second by outcome", "timeseries", "reqps", 12, 8,
        (PanelQuery(f"sum by (outcome) (rate({series('probes_total')}[$__rate_interval]))", "{{outcome}}"),),
    ),
    Panel("Availability by the hour", "timeseries", "percentunit", 24, 8, (PanelQuery(over("1h"), "{{az}}"),)),
)  # fmt: skip


def dashboard() -> dict[str, Any]:
    """Build the JSON model of the canaries' Grafana dashboard."""
    return {
        "uid": "blackstart-canaries",
        "title": "Blackstart canaries",
        "tags": ["blackstart"],
        "schemaVersion": 38,
        "editable": True,
        "refresh": "10s",
        "time": {"from": "now-1h", "to": "now"},
        "annotations": {"list": [GAME_DAYS]},
        "templating": {
            "list": [
                {"name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus"},
                {
                    "name": "instance",
                    "label": "Canaries",
                    "type": "query",
                    "datasource": SOURCE,
                    "query": {"query": "label_values(blackstart_probes_total, instance)", "refId": "instance"},
                    "refresh": 2,
                    "includeAll": True,
                    "allValue": ".*",
                    "multi": True,
                    "current": {"text": "All", "value": "$__all"},
                },
            ]
        },
        "panels": placed(PANELS),
    }


def placed(panels: tuple[Panel, ...]) -> list[dict[str, Any]]:
    """Lay the panels out on Grafana's grid, left to right in rows; return their JSON models."""
    found: list[dict[str, Any]] = []
    x = y = 0
    for number, panel in enumerate(panels, 1):
        if x + panel.width > WIDTH:
            x, y = 0, y + panels[number - 2].height
        found.append(drawn(panel, number) | {"gridPos": {"x": x, "y": y, "w": panel.width, "h": panel.height}})
        x += panel.width
    return found


def drawn(panel: Panel, number: int) -> dict[str, Any]:
    """Convert a panel to Grafana's JSON model."""
    defaults: dict[str, Any] = {"unit": panel.unit}
    if panel.unit == "percentunit":
        steps = panel.colours or (("red", None), ("orange", WARN), ("green", GOOD))
        defaults |= {
            "min": 0,
            "max": 1,
            "thresholds": {"mode": "absolute", "steps": [{"color": color, "value": at} for color, at in steps]},
        }
    if panel.kind == "state-timeline":
        states = {"0": {"text": "quiet", "color": "green"}, "1": {"text": "firing", "color": "red"}}
        defaults["mappings"] = [{"type": "value", "options": states}]
    instant = panel.kind in ("stat", "bargauge")
    return {
        "id": number,
        "title": panel.title,
        "description": panel.about,
        "type": panel.kind,
        "datasource": SOURCE,
        "fieldConfig": {"defaults": defaults, "overrides": []},
        "targets": [
            {
                "refId": chr(ord("A") + at),
                "datasource": SOURCE,
                "expr": query.expression,
                "legendFormat": query.legend,
                "instant": instant,
                "range": not instant,
            }
            for at, query in enumerate(panel.queries)
        ],
    }
