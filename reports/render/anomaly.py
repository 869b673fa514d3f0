"""Lays out an anomaly's example: a timeline with a row for each operation, and beside it the arrows of its cycle."""

from __future__ import annotations

import json
import re
from typing import Any

from reports.rundir import Finding

ROW, LEFT, RIGHT = 46, 110, 1030
BAR_MIN = 4
ELEMENTS_SHOWN = 3
_KEY_PREFIX = re.compile(r"(load/)?blackstart-\w+-")
"""The same for all keys of a run."""


def picture(finding: Finding) -> dict[str, Any]:
    operations = finding["operations"]
    moments = [at for it in operations for at in (it["invoked_s"], it["ended_s"]) if at is not None]
    from_s, to_s = min(moments, default=0.0), max(moments, default=0.0)

    def x(at: float | None) -> int:
        return RIGHT if at is None else round(LEFT + (RIGHT - LEFT) * (at - from_s) / (to_s - from_s or 1))

    y = {it["index"]: ROW * place + 28 for place, it in enumerate(operations)}
    rows = [
        {
            "y": y[it["index"]],
            "x": x(it["invoked_s"]),
            "width": max(BAR_MIN, x(it["ended_s"]) - x(it["invoked_s"])),
            "tone": {"ok": "good", "fail": "failed"}.get(it["outcome"], "unknown"),
            "label": _label(it),
        }
        for it in operations
    ]
    # Arrows that point up swing wider, so that the two of a short cycle stay apart.
    arrows = [
        {"from": y[source], "to": y[target], "kind": kind, "swing": 36 if y[source] < y[target] else 90}
        for source, kind, target in finding["cycle"]
    ]
    axis = {"left": LEFT, "right": RIGHT, "y": ROW * len(rows) + 8, "from_s": from_s, "to_s": to_s}
    what, *explanation = (_KEY_PREFIX.sub("", text) for text in (finding["what"], *finding["explanation"]))
    return {**finding, "what": what, "explanation": explanation, "rows": rows, "arrows": arrows, "axis": axis}


def _label(it: dict[str, Any]) -> str:
    steps = it["value"] if it["f"] == "txn" else [(it["f"], it["key"], it["value"])]
    text = "; ".join(f"{f} {_KEY_PREFIX.sub('', key)} {_brief(value)}" for f, key, value in steps)
    outcome = "" if it["outcome"] == "ok" else f" ({it['outcome']})"
    return f"#{it['index']} through {it['node']}: {text}{outcome}"


def _brief(value: Any) -> str:
    if isinstance(value, list | tuple) and len(value) > ELEMENTS_SHOWN:
        value = ["…", *value[-ELEMENTS_SHOWN:]]
    return json.dumps(value, ensure_ascii=False).replace('"', "")
