"""Lays out the diagram of a consistency anomaly: a timeline of the operations involved, and their dependencies.

Each operation has a row, and beside the rows are the arrows of the anomaly's cycle.
"""

from __future__ import annotations

import json
import re
from typing import Any, NamedTuple

from reports.rundir import Finding

ROW, LEFT, RIGHT = 46, 110, 1030
BAR_MIN = 4
SWING_DOWN, SWING_UP = 36, 90
"""Arrows that point up swing wider, so that the two of a short cycle stay apart."""
ELEMENTS_SHOWN = 3
TONES = {"ok": "good", "fail": "failed"}
_KEY_PREFIX = re.compile(r"(load/)?blackstart-\w+-")
"""The same for all keys of a run."""


class Row(NamedTuple):
    """The bar of one operation in an anomaly's diagram."""

    x: int
    y: int
    width: int
    tone: str
    label: str


class Arrow(NamedTuple):
    """The arrow for a dependency between two operations in an anomaly's diagram."""

    from_y: int
    to_y: int
    kind: str
    swing: int


class TimeAxis(NamedTuple):
    """The time axis of an anomaly's diagram, which maps seconds to horizontal positions."""

    y: int
    from_s: float
    to_s: float
    left: int = LEFT
    right: int = RIGHT

    def x(self, at_s: float | None) -> int:
        """An operation without an end lasts to the edge."""
        if at_s is None:
            return RIGHT
        length_s = self.to_s - self.from_s or 1
        return round(LEFT + (RIGHT - LEFT) * (at_s - self.from_s) / length_s)


class Picture(NamedTuple):
    """The diagram of an anomaly's example, with its explanation."""

    anomaly: str
    times: int
    what: str
    explanation: list[str]
    rows: list[Row]
    arrows: list[Arrow]
    axis: TimeAxis


def picture(finding: Finding) -> Picture:
    operations = finding["operations"]
    axis = _axis(operations)
    rows = {}
    for place, operation in enumerate(operations):
        left = axis.x(operation["invoked_s"])
        width = max(BAR_MIN, axis.x(operation["ended_s"]) - left)
        tone = TONES.get(operation["outcome"], "unknown")
        rows[operation["index"]] = Row(left, ROW * place + 28, width, tone, _label(operation))
    arrows = []
    for source, kind, target in finding["cycle"]:
        from_y, to_y = rows[source].y, rows[target].y
        arrows.append(Arrow(from_y, to_y, kind, SWING_DOWN if from_y < to_y else SWING_UP))
    what = _without_prefix(finding["what"])
    explanation = [_without_prefix(text) for text in finding["explanation"]]
    return Picture(finding["anomaly"], finding["count"], what, explanation, list(rows.values()), arrows, axis)


def _axis(operations: list[dict[str, Any]]) -> TimeAxis:
    moments_s = []
    for operation in operations:
        moments_s += [at_s for at_s in (operation["invoked_s"], operation["ended_s"]) if at_s is not None]
    return TimeAxis(ROW * len(operations) + 8, min(moments_s, default=0.0), max(moments_s, default=0.0))


def _without_prefix(text: str) -> str:
    return _KEY_PREFIX.sub("", text)


def _label(operation: dict[str, Any]) -> str:
    steps = [(operation["f"], operation["key"], operation["value"])]
    if operation["f"] == "txn":
        steps = operation["value"]
    text = "; ".join(f"{function} {_without_prefix(key)} {_brief(value)}" for function, key, value in steps)
    if operation["outcome"] != "ok":
        text += f" ({operation['outcome']})"
    return f"#{operation['index']} through {operation['node']}: {text}"


def _brief(value: Any) -> str:
    if isinstance(value, list | tuple) and len(value) > ELEMENTS_SHOWN:
        value = ["…", *value[-ELEMENTS_SHOWN:]]
    return json.dumps(value, ensure_ascii=False).replace('"', "")
