"""Varies a plan for a further play: with shifted times, or as a control without its faults. Pure."""

from __future__ import annotations

from dataclasses import replace
from random import Random

from chaos.planning.prepare import Prepared
from chaos.playbook.model import Expect

DELAY_MAX_S = 2.0
"""Longer than most heartbeats and flush intervals."""


def shifted(prepared: Prepared, rng: Random) -> Prepared:
    """The plan with a random delay before each action that begins when no other is active.

    Lengths, order and overlaps stay, and with them what the playbook expects and its blast radius.
    """
    delay_s, busy_until_s = 0.0, -1.0
    actions, method = [], list(prepared.playbook.method)
    for action in prepared.plan.actions:
        if action.start_s > busy_until_s:
            delay_s += round(rng.uniform(0, DELAY_MAX_S), 2)
        busy_until_s = max(busy_until_s, action.end_s)
        start_s, end_s = round(action.start_s + delay_s, 3), round(action.end_s + delay_s, 3)
        actions.append(action._replace(start_s=start_s, end_s=end_s))
        method[action.number] = method[action.number].model_copy(update={"at": start_s})
    plan = prepared.plan._replace(actions=tuple(actions), method_s=round(prepared.plan.method_s + delay_s, 3))
    return replace(prepared, playbook=prepared.playbook.model_copy(update={"method": method}), plan=plan)


def without_faults(prepared: Prepared, seconds: float) -> Prepared:
    """The plan with the same load and checks, whose method does nothing for so long."""
    changes = {"title": "A control without any fault", "method": [], "expect": Expect()}
    plan = prepared.plan._replace(actions=(), method_s=round(seconds, 3))
    return replace(prepared, playbook=prepared.playbook.model_copy(update=changes), plan=plan)
