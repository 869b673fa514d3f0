"""The report's chart of when partitions were created, split, moved and throttled.

Time runs to the right, as in the report's first chart, and keys run downwards. Each partition that a table ends with
has a row, and a parent spans the rows of its children.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from markupsafe import Markup, escape

from blackstart._shared.phrases import counted, seconds
from cluster.gameday.reports.partitions import PartitionRange, name_of, places
from cluster.gameday.reports.replacements import DONE
from cluster.gameday.reports.splits import DECLINED, GIVEN_UP, SPLIT, THROTTLED, splits
from reports.render.charts import LEFT, WIDTH, Axis, time_axis
from reports.rundir import Event
from reports.rundir.events import events_of
from reports.rundir.nodes import NodeEvent
from reports.rundir.vocabulary.database import HeatEvent

ROW, TITLE, TABLE_HEIGHT_MAX = 26.0, 26.0, 520.0
LABEL_HEIGHT, LABEL_WIDTH = 14.0, 60.0
"""The least room in which something is written."""
REASONS = {"asked": "on request", "": ""}


class Chart(NamedTuple):
    """The SVG chart of partitions over time, and the control plane's actions as (time, partition, description)."""

    svg: Markup
    steps: list[tuple[float, str, str]]


def chart(events: Sequence[Event], said: Sequence[NodeEvent], axis: Axis) -> Chart | None:
    """Chart of the tables with a split, move or throttling; None if there are none."""
    known, about = places(events), defaultdict[str, list[NodeEvent]](list)
    for event in said:
        if event["event"] in (SPLIT, THROTTLED, DECLINED, DONE):
            about[str(event.get("group"))].append(event)
    tables = sorted({known[group].table for group in about if group in known})
    if not tables:
        return None
    drawing = _Drawing(axis, about, events)
    for table in tables:
        drawing.table(table, [place for place in known.values() if place.table == table])
    head = f'<svg viewBox="0 0 {WIDTH} {drawing.y + 30:g}" role="img" aria-label="Partitions over time">'
    return Chart(Markup("".join([head, *drawing.parts, time_axis(axis, drawing.y + 4), "</svg>"])), _steps(said, known))


def _steps(said: Sequence[NodeEvent], known: Mapping[str, PartitionRange]) -> list[tuple[float, str, str]]:
    words = {DECLINED: "not split", GIVEN_UP: "split given up"}
    steps = [(e["t"], str(e["group"]), f"{words[e['event']]}: {e['why']}") for e in said if e["event"] in words]
    for split in splits(said):
        left, right = (name_of(child, known) for child in split.children)
        text = f"split {REASONS.get(split.why, f'for {split.why}')} at hash {split.key[:4]} into {left} and {right}"
        if split.throttled_s is not None:
            text += f", {seconds(split.throttled_s)} after it was first throttled"
        if split.pause_s is not None:
            text += f"; writes waited for {split.pause_s * 1000:.0f} ms"
        steps.append((split.at_s, split.group, text))
    return [(t, name_of(group, known), text) for t, group, text in sorted(steps)]


class _Drawing:
    def __init__(self, axis: Axis, about: Mapping[str, list[NodeEvent]], events: Sequence[Event]) -> None:
        self.parts: list[str] = []
        self.y = 0.0
        self._axis = axis
        self._about = about
        made = [event for told in about.values() for event in told if event["event"] == SPLIT]
        self._ended = {event["group"]: event["t"] for event in made}
        self._born = {event[side]: event["t"] for event in made for side in ("left", "right")}
        self._heat = defaultdict[str, list[tuple[float, float, float]]](list)
        """By group: (begin, end, demand as a share of its cap)."""
        told = events_of(HeatEvent, events)
        for event, until in zip(told, [*(later["t"] for later in told[1:]), math.inf], strict=False):
            for row in event.get("hottest", ()):
                # Heat is that of the second before it is told.
                self._heat[row["group"]].append((event["t"] - 1, until - 1, float(row["share"])))

    def table(self, name: str, parts: Sequence[PartitionRange]) -> None:
        edges = sorted({place.start for place in parts})
        row = min(ROW, TABLE_HEIGHT_MAX / len(edges))
        note = f'<tspan class="note" dx="8">{counted(len(edges), "partition")} in the end, by first hash</tspan>'
        self.parts.append(f'<text class="panel" x="{LEFT}" y="{self.y + TITLE - 8:g}">{escape(name)}{note}</text>')
        self.y += TITLE
        for at, edge in enumerate(edges if row >= LABEL_HEIGHT else ()):
            self._text(LEFT - 8, self.y + (at + 0.5) * row, edge.hex()[:4] or "0000", 'class="tick" text-anchor="end"')
        for place in parts:
            rows = sum(place.holds(edge) for edge in edges)
            self._partition(place, self.y + edges.index(place.start) * row, rows * row - min(2.0, row / 4))
        self.y += row * len(edges)

    def _partition(self, place: PartitionRange, y: float, height: float) -> None:
        born, ended = self._born.get(place.group, -math.inf), self._ended.get(place.group, math.inf)
        x, told = self._axis.x, self._about.get(place.group, ())

        def bar(how: str, begin: float, end: float, top: float = y) -> None:
            left, right = x(max(begin, born)), x(min(end, ended))
            if right > left:
                size = f'x="{left}" y="{top:g}" width="{right - left:.2f}" height="{y + height - top:g}"'
                self.parts.append(f"<rect {how} {size}/>")

        self.parts.append(f"<g><title>{escape(place.name)}, {place.keys}</title>")
        bar('class="part"', born, ended)
        for begin, end, share in self._heat.get(place.group, ()):
            bar(f'class="part-heat" fill-opacity="{0.6 * min(share, 1.0):.2f}"', begin, end)
        for event in told:
            if event["event"] == THROTTLED:
                bar('class="part-throttled"', event["t"] - 1, event["t"], y + height - min(6.0, height / 2))
        if born > -math.inf:
            self.parts.append(f'<path class="part-born" d="M{x(born)} {y:g}v{height:g}"/>')
        if height >= LABEL_HEIGHT and x(ended) - x(born) >= LABEL_WIDTH:
            self._text(x(born) + 6, y + height / 2 - 2, f"…/{place.number}" if len(place.name) > 9 else place.name)
        for event in told:
            if event["event"] == DONE:
                where = f'cx="{x(event["t"])}" cy="{y + height / 2:g}" r="4"'
                title = f"<title>a replica moved to {escape(event.get('node'))}</title>"
                self.parts.append(f'<circle class="part-moved" {where}>{title}</circle>')
        self.parts.append("</g>")

    def _text(self, x: float, middle: float, text: str, how: str = "") -> None:
        self.parts.append(f'<text x="{x:g}" y="{middle + 4:g}" {how}>{escape(text)}</text>')
