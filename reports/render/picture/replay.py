"""Builds the report's replay: the live page's picture at every moment of the run, and a slider to choose one.

All frames are rendered here, so the script in the page draws nothing. They differ in few lines, so the page stores
each distinct line once, and a frame as the numbers of its lines.
"""

from __future__ import annotations

from collections.abc import Iterable

from markupsafe import Markup

from blackstart._shared.phrases import counted
from reports.render import lanes
from reports.render.lanes import Timeline
from reports.render.layout import html
from reports.render.picture.frames import Frame, changes_s, frames, most_telling, steps_s
from reports.render.run import ReportedRun


def replay(run: ReportedRun, timeline: Timeline | None) -> Markup:
    """The replay of a run that has nodes, with the ``timeline`` below its slider."""
    axis = run.axis
    changes = changes_s(run.drawn_events, axis.begin_s, axis.end_s)
    moments_s = sorted({*steps_s(axis.begin_s, axis.end_s), *changes})
    shown = list(frames(run.evidence, run.drawn_events, moments_s))
    drawn = [_drawn(run, frame) for frame in shown]
    still = most_telling(shown)
    lines, numbers = _distinct_lines(drawn)
    return html(
        "replay",
        run=run,
        still=shown[still],
        picture=drawn[still],
        share=axis.share(moments_s[still]),
        film={"lines": lines, "frames": numbers, "moments": moments_s, "changes": changes, "still": still},
        roles=_roles(run),
        struck=_struck(run),
        timeline=timeline or Timeline([], lanes.ticks(axis), axis=axis),
    )


def has_nodes(run: ReportedRun) -> bool:
    return any(node.role != "client" for node in run.plan.nodes)


def _drawn(run: ReportedRun, frame: Frame) -> Markup:
    with_canaries = bool(run.evidence.probes)
    return html("replay-frame", frame=frame, with_canaries=with_canaries, alerts=_alerts(run, frame.at_s), run=run)


def _alerts(run: ReportedRun, at_s: float) -> list[str]:
    """The names of the user's own alerts that were firing."""
    names = set()
    for alert in run.alerts:
        has_fired = alert.fired_s is not None and alert.fired_s <= at_s
        has_cleared = alert.cleared_s is not None and alert.cleared_s <= at_s
        if has_fired and not has_cleared:
            names.add(alert.name)
    return sorted(names)


def _distinct_lines(texts: Iterable[str]) -> tuple[list[str], list[list[int]]]:
    """The distinct lines of all texts, and each text as indices into them."""
    indices: dict[str, int] = {}
    numbered = []
    for text in texts:
        numbered.append([indices.setdefault(line, len(indices)) for line in str(text).split("\n")])
    return list(indices), numbered


def _roles(run: ReportedRun) -> dict[str, str]:
    present = {node.role for node in run.plan.nodes}
    return {role: job for role, job in run.traits.roles.items() if role in present}


def _struck(run: ReportedRun) -> str:
    nodes = {node.name for node in run.plan.nodes if node.role != "client"}
    targets = {target for fault in run.injected for target in fault.targets}
    return f"Faults struck {len(nodes & targets)} of {counted(len(nodes), 'node')}"
