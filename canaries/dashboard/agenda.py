"""Builds the dashboard's view of a game day's progress: phases, past and active faults, and upcoming steps. Pure."""

from __future__ import annotations

from typing import Any, Final

from blackstart._shared.phrases import action_state, span
from canaries.dashboard.state import PageState
from canaries.dashboard.words import (
    clock,
    kind_of,
    over,
    place,
)
from reports.judges.words import wording
from reports.render.picture.state import ShownFault
from reports.rundir import UNSEEN, PlannedFault
from reports.rundir.events import PHASES

ROT: Final = "bit-rot"
"""Not reverted at a set time: the database must repair it."""
FAULT_ROWS: Final = 4


def phases(state: PageState) -> list[tuple[str, str]]:
    """List a game day's phases as done, now or next, omitting skipped ones; empty for a canary-only run."""
    if state.plan is None or kind_of(state) == "canaries" or state.is_secret:
        return []
    done = state.phases_begun
    reached = max((n for n, name in enumerate(PHASES) if name in done), default=0)
    return [
        (name.replace("-", " "), "now" if name == state.phase else "done" if name in done else "next")
        for n, name in enumerate(PHASES)
        if name in done or n >= reached
    ]


def last_faults(state: PageState) -> list[ShownFault]:
    """Active faults and the latest of the others, newest first."""
    others = len(state.faults) - FAULT_ROWS
    return [fault for n, fault in enumerate(state.faults.values()) if fault.active or n >= others][::-1]


def fault_row(state: PageState, fault: ShownFault, now_s: float, *, watched: bool) -> dict[str, Any]:
    if fault.active and not watched:
        when = "active when last seen"
    elif fault.active:
        when = f"active for {span(now_s - (fault.injected_s or now_s))}"
    elif fault.injected_s is None:
        when = fault.state
    elif fault.detail == UNSEEN:
        when = f"{fault.state} {UNSEEN}"
    else:
        when = f"{action_state(fault.kind, fault.state)} after {span((fault.healed_s or now_s) - fault.injected_s)}"
    return {
        "name": fault.name,
        "what": f"{fault.kind} on {place(state, fault)}",
        "when": when,
        "active": fault.active,
        "effect": action_state(fault.kind, fault.effect).replace("-", " "),
        "tone": {"confirmed": "ok", "mismatch": "failed"}.get(fault.effect, "unknown"),
    }


def coming(state: PageState, now_s: float) -> list[dict[str, str]]:
    """Upcoming steps of the plan, in order; empty once rollback has begun."""
    plan = state.plan
    if plan is None or kind_of(state) == "canaries" or over(state) or "rollback" in state.phases_begun:
        return []
    if state.is_secret:
        return []
    begun = state.phases_begun
    method_s = begun.get("method")
    if method_s is None and "steady-before" in begun:
        method_s = begun["steady-before"] + plan.extra.get("before_s", 0.0)
    zero_s = method_s or 0.0
    steps = sorted((step for fault in plan.faults for step in steps_of(state, fault, zero_s)), key=lambda step: step[0])
    if "steady-after" in begun:
        steps = []
    calm_s = begun.get("steady-after", max([now_s if method_s else 0.0, *(step[0] for step in steps)]))
    waits = "once the expected alarms have cleared" if plan.expect.get("alarms") else "the load ends first"
    steps.append((calm_s + plan.extra.get("after_s", 0.0), "Checks and verdict", waits))

    def when(t: float) -> str:
        if method_s is None:
            return f"{span(t)} into the method"
        return f"in {clock(t - now_s)}" if t - now_s >= 0.5 else "due"

    return [{"when": when(t), "what": what, "how": how} for t, what, how in steps]


def steps_of(state: PageState, planned: PlannedFault, method_s: float) -> list[tuple[float, str, str]]:
    """The remaining steps (inject, revert) of a planned fault, each as (time, title, description)."""
    fault = state.faults.get(planned.name)
    what = f"{planned.kind} on {wording.place((fault or planned).targets, state.nodes)}"
    if fault is None:
        begin_s = method_s + planned.at_s
        steps = [(begin_s, planned.name, what)]
    elif fault.active and fault.injected_s is not None:
        begin_s, steps = fault.injected_s, []
    else:
        return []
    if planned.for_s and planned.kind != ROT:
        how = f"{what} is reverted" + (", unless it is mitigated sooner" if state.is_drill else "")
        steps.append((begin_s + planned.for_s, f"End of “{planned.name}”", how))
    return steps
