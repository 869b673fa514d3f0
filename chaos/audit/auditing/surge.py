"""Tests whether a private copy recovers by itself from a surge of requests.

It is held at 60 % of its capacity, and gets three times its capacity for five seconds. Our load neither slows down nor
retries, so only the system's own retries and queues can keep it overloaded. A queue that drains slowly is no finding:
it gets four times as long as it should take. Nor is a system that would have failed anyway, which the control shows:
the same load for as long, without the surge.
"""

from __future__ import annotations

import math
import time
from collections.abc import Sequence
from itertools import chain
from statistics import median, mode
from typing import NamedTuple

from blackstart.errors import Deviation
from chaos.audit.judging.routes import ERRORS_MAX, Observation, Request, errors_of, slow_above_s
from chaos.audit.load.requesting import errors_at
from chaos.audit.model.layout import SurgePlan
from chaos.audit.planning.series import SURGE_CONTROL, SURGE_EXPERIMENT
from chaos.audit.playing.runner import Runner
from chaos.audit.rehearsals import capacity
from reports.phrases import listed, span

HELD, PEAK, SURGE_S = 0.6, 3.0, 5.0
DRAIN_S = (PEAK - 1) * SURGE_S / (1 - HELD)
"""How long a plain queue takes to work the surge off."""
WAIT_S = 4 * DRAIN_S
TAIL_S = 20.0
UNLOADED_S = 300.0
POLL_S = 2.0


class Result(NamedTuple):
    """The result of a surge rehearsal. ``recovery_s`` is None if the private copy did not recover."""

    seen: Observation
    what: str
    """What was seen, as a sentence."""
    recovery_s: float | None


def play(runner: Runner) -> Result:
    """Raises :class:`Deviation` if nothing can be said. The copy is spoilt afterwards."""
    sandbox, layout = runner.sandbox, runner.layout
    if not layout.traffic.urls:
        raise Deviation("the load has no route to GET; give one with --url")
    measured = capacity.measure(sandbox, layout.traffic)
    plan = SurgePlan(HELD * measured.rate, PEAK * measured.rate, SURGE_S, slow_above_s(2 * measured.latency_s))
    setting = _in_words(measured, plan)
    sandbox.say(setting)
    seen = _observed(runner.play(SURGE_EXPERIMENT._replace(surge=plan), WAIT_S, 2 * SURGE_S))
    if _is_well(_last(seen, SURGE_S), plan):
        recovery_s = _recovery_s(seen, plan)
        return Result(seen, f"{setting} It recovered {span(recovery_s)} after the surge.", recovery_s)
    tail = _last(seen, TAIL_S)
    errors = errors_of(tail)
    if 2 * len(errors) <= len(tail):
        raise Deviation(f"{seen.waited_s:.0f} s after the surge, it was neither well nor down")
    if seen.busy_host and seen.crowded:
        raise Deviation("it did not recover, but other work kept the host's processors busy")
    without_load = _await_recovery_without_load(runner)
    _require_control(runner, measured, plan._replace(seconds=seen.ended_s - seen.injected_s))
    failing = f"{len(errors) / len(tail):.0%} of the requests still fail ({mode(errors)})"
    what = f"{seen.waited_s:.0f} s after the surge, {failing}. {without_load}, and the same load without a surge holds."
    return Result(seen, f"{setting} {what}", None)


def _in_words(measured: capacity.Capacity, plan: SurgePlan) -> str:
    quotas = listed([f"{name} limited to {share:.0%} of a processor" for name, share in measured.quotas.items()])
    sustains = f"The copy sustains {measured.rate:.0f} requests a second{f', with {quotas}' if quotas else ''}."
    return f"{sustains} It got {plan.held:.0f} a second, and {plan.peak:.0f} for {plan.seconds:g} s."


def _observed(seen: Observation) -> Observation:
    if seen.trouble:
        raise Deviation(seen.trouble)
    return seen


def _requests(seen: Observation) -> list[Request]:
    return sorted(chain.from_iterable(seen.requests.values()))


def _last(seen: Observation, seconds: float) -> list[Request]:
    return [request for request in _requests(seen) if seen.ended_s - seconds <= request.sent_s < seen.ended_s]


def _is_well(requests: Sequence[Request], plan: SurgePlan) -> bool:
    if not requests or len(errors_of(requests)) > ERRORS_MAX * len(requests):
        return False
    return median(request.took_s for request in requests) <= plan.slow_s


def _recovery_s(seen: Observation, plan: SurgePlan) -> float:
    """From the end of the surge to that of the last second whose requests were not well."""
    by_second: dict[int, list[Request]] = {}
    for request in _requests(seen):
        if request.sent_s >= seen.healing_s:
            by_second.setdefault(math.floor(request.sent_s - seen.healing_s), []).append(request)
    return float(max((second + 1 for second, sent in by_second.items() if not _is_well(sent, plan)), default=0))


def _await_recovery_without_load(runner: Runner) -> str:
    sandbox, traffic, began = runner.sandbox, runner.layout.traffic, time.monotonic()
    while errors_at(sandbox, traffic, traffic.urls[:1]):
        if time.monotonic() > began + UNLOADED_S:
            return f"It is still down after {span(UNLOADED_S)} without any load"
        sandbox.say("waiting for the copy to recover without the load")
        sandbox.sleep(POLL_S)
    return f"It recovers {span(time.monotonic() - began)} after the load is taken away"


def _require_control(runner: Runner, measured: capacity.Capacity, plan: SurgePlan) -> None:
    runner.sandbox.say(f"playing the control on a new copy: the same load for {span(plan.seconds)}, without a surge")
    runner.restart()
    capacity.limit(runner.sandbox, measured.quotas)
    control = _observed(runner.play(SURGE_CONTROL._replace(surge=plan), 0.0, plan.seconds))
    if not _is_well(_last(control, TAIL_S), plan):
        raise Deviation(f"the copy does not sustain {plan.held:.0f} requests a second even without a surge")
