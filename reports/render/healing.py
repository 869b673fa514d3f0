"""The parts of a game day's report that tell what Kubernetes did to the pods."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from blackstart._shared.phrases import counted, seconds
from reports.judges import healing
from reports.render import lanes
from reports.render.charts import Axis
from reports.render.lanes import Lane
from reports.render.layout import Fact, Section, Statement, list_section
from reports.rundir import Verdict
from reports.rundir.verdict import PodEvent

LINES_SHOWN = 3
LANES_MAX = 6
MARKS = {"died": "✗", "restarted": "↻", "replaced": "↻"}


def facts(verdict: Verdict) -> Iterator[Fact]:
    """For the first screen: what each rollout cost, and the last lines of what has died."""
    for cost in verdict.healing.rollouts if verdict.healing else ():
        yield Fact("Rollout", [Statement(healing.cost_in_words(cost))])
    for death in healing.last_deaths(verdict.healing):
        yield Fact("Died", [Statement(f"{death.node} {death.text}.")])
        yield Fact("Its last lines", [Statement(line) for line in death.last_lines[-LINES_SHOWN:]])


def pod_lanes(verdict: Verdict, axis: Axis) -> Iterator[Lane]:
    by_node: dict[str, list[PodEvent]] = {}
    for event in verdict.healing.events if verdict.healing else ():
        by_node.setdefault(event.node, []).append(event)
    for node, events in list(by_node.items())[:LANES_MAX]:
        bars = [lanes.bar(axis, "slow", begin_s, end_s, "out of service") for begin_s, end_s in _outages(events)]
        for event in events:
            if event.state in MARKS and event.at_s <= axis.end_s:
                bars.append(lanes.mark(axis, "remark", event.at_s, MARKS[event.state])._replace(tip=event.text))
        yield Lane(f"Pod of {node}", bars=bars)


def _outages(events: Sequence[PodEvent]) -> Iterator[tuple[float, float | None]]:
    since_s = None
    for event in events:
        if event.state == "unready":
            since_s = event.at_s
        elif event.state == "ready" and since_s is not None:
            yield since_s, event.at_s
            since_s = None
    if since_s is not None:
        yield since_s, None


def section(verdict: Verdict) -> Iterator[Section]:
    if verdict.healing is None or not verdict.healing.events:
        return
    events, lines = verdict.healing.events, []
    for event in events:
        by_the_cluster = f" (by the cluster's clock, at {event.cluster_time})" if event.cluster_time else ""
        lines.append(f"{seconds(event.at_s)}: {event.node} {event.text}{by_the_cluster}")
    heading = f"What Kubernetes did to {counted(len({event.node for event in events}), 'pod')}"
    yield list_section("kubernetes", "Kubernetes", heading, [*lines, *filter(None, [verdict.healing.unseen])])
