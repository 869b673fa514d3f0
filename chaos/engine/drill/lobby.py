"""The beginning of a drill: its load is judged, and runs until the facilitator lets the players begin."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from blackstart._shared.phrases import span
from blackstart.errors import Deviation
from chaos.engine.system import Ask, Clock, is_refusal
from reports.judges.harm.baseline import SUFFERERS_MIN, WHOLE_LOAD, Requests

PROMPT: Final = "Press Enter to begin, once the players have their page."
WAIT_MAX_S: Final = 3600.0
"""All that the load writes meanwhile is read again at the end."""


def failing_routes(requests: Requests, is_of_a_journey: Callable[[str], bool]) -> dict[str, str]:
    """The routes that mostly fail, each with its error. Raises :class:`Deviation` if no drill can be judged."""
    failing = {}
    for route, sent in sorted(requests.items()):
        errors = [request for request in sent if request.error]
        failed, total = (sum(request.times for request in some) for some in (errors, sent))
        mostly_fails = route != WHOLE_LOAD and failed >= max(SUFFERERS_MIN, total / 2)
        if mostly_fails and is_of_a_journey(route):
            why = f"{failed} of {total} requests for {route} have failed ({errors[-1].error})"
            raise Deviation(f"a journey fails even without a fault: {why}")
        if mostly_fails or (errors and failed == total):
            failing[route] = str(errors[-1].error)
    if failing and failing.keys() == {route for route, sent in requests.items() if sent}:
        route, error = next(iter(failing.items()))
        raise Deviation(f"no route works even without a fault: {route} gets {error}")
    return failing


def await_facilitator(ask: Ask, clock: Clock) -> None:
    """Raises :class:`Deviation` if the drill is not to begin."""
    began_s = clock.now()
    answer = ask(PROMPT, WAIT_MAX_S)
    if answer is None and clock.now() - began_s >= WAIT_MAX_S:
        raise Deviation(f"nobody began the drill within {span(WAIT_MAX_S)}")
    if answer is not None and is_refusal(answer):
        raise Deviation("the facilitator has called the drill off")
