"""Finds the players' steps after which a drill's load recovered, or its data was lost. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from reports.judges.drill.player_steps import PlayerStep

LATE_S: Final = 3.0
"""The last request that suffers may have been sent so long before the step that ends its wait."""
TOGETHER_S: Final = 2.0
"""The steps of one command, such as a restart of all services, begin or end within this time."""
DEPLOYMENTS: Final = ("bad-variable", "bad-release", "memory-limit")
"""These faults hurt for a while even if what they deploy is harmless, and no repair of them goes unrecorded."""


def has_ended_by_itself(fault_kind: str, steps: Sequence[PlayerStep], injected_wall: float) -> bool:
    """Whether an incident that is over needed no repair."""
    return fault_kind in DEPLOYMENTS and all(step.ended_wall < injected_wall for step in steps)


def repairs_among(steps: Sequence[PlayerStep], harm_wall: float, recovered_wall: float) -> list[PlayerStep]:
    """The step that is nearest to the recovery, with those that were done together with it."""
    possible = [step for step in steps if harm_wall <= step.began_wall <= recovered_wall + LATE_S]
    if not possible:
        return []

    def distance_s(step: PlayerStep) -> float:
        return max(step.began_wall - recovered_wall, recovered_wall - step.ended_wall, 0.0)

    nearest = min(reversed(possible), key=distance_s)
    if nearest.kind == "command":
        return [nearest]
    return [step for step in possible if step.kind != "command" and _overlap(step, nearest)]


def _overlap(one: PlayerStep, other: PlayerStep) -> bool:
    return one.began_wall <= other.ended_wall + TOGETHER_S and other.began_wall <= one.ended_wall + TOGETHER_S


def suspects_among(steps: Sequence[PlayerStep], last_there_wall: float, next_kept_wall: float) -> list[PlayerStep]:
    """The steps that can have lost some writes.

    All were still there at ``last_there_wall``. A restore or a wipe loses everything up to its own time, and so lies
    before the next write that was kept. If no step does, older writes were deleted, and any later step can be to blame.
    """
    later = [step for step in steps if step.ended_wall >= last_there_wall]
    suspects = [step for step in later if step.began_wall <= next_kept_wall] or later
    return [step for step in suspects if step.kind == "volume-removed"] or suspects
