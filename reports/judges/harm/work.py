"""Work that an application confirms first and finishes later. It has a route, and fails there once it is overdue."""

from __future__ import annotations

from typing import Final, NamedTuple

from blackstart._shared.phrases import span
from reports.judges.harm.chance import TIMES_USUAL

PREFIX: Final = "work of "
PROMPT_S: Final = 2.0
"""Any queue may keep a job waiting for so long."""


class Backlog(NamedTuple):
    """The confirmed writes of one route that are newer than any that is done, and how long the oldest has waited."""

    writes: int
    waited_s: float

    def is_unusual(self, usual_s: float) -> bool:
        return self.waited_s > PROMPT_S + TIMES_USUAL * usual_s


def work_route(request: str) -> str:
    return PREFIX + request


def is_work(route: str) -> bool:
    return route.startswith(PREFIX)


def overdue(within_s: float) -> str:
    """The error of work that is not done in time."""
    return f"overdue: not done within {span(within_s)}"
