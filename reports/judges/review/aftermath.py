"""Words what the model of harm says of the load after the last fault. Lasting harm marks a metastable failure."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from blackstart._shared.phrases import shortened, span
from reports.judges.harm.baseline import (
    WHOLE_LOAD,
    Baselines,
    RequestCounts,
    Requests,
    baselines_with_later_routes,
    between,
    total_of,
)
from reports.judges.harm.course import State
from reports.judges.harm.limits import latest_requests
from reports.judges.harm.recovery import Assessment, assess
from reports.rundir import FaultRecord


class Aftermath(NamedTuple):
    """The state in which a run's load has ended, with an explanation."""

    state: State
    told: str


def aftermath(requests: Requests, unsent: Mapping[int, int], faults: Sequence[FaultRecord]) -> Aftermath:
    """Judge the load after the last of the injected ``faults`` (at least one).

    ``unsent`` counts, by the second, the arrivals that found all users waiting.
    """
    if lasting := [fault.name for fault in faults if _ended_s(fault) is None]:
        return Aftermath(State.UNKNOWN, f"'{lasting[0]}' lasted to the end of the run.")
    began_s = min(fault.injected_s or 0.0 for fault in faults)
    lifted_s = max(_ended_s(fault) or 0.0 for fault in faults)
    before = between(requests, -math.inf, began_s)
    if not Baselines.of(before).routes:
        return Aftermath(
            State.UNKNOWN, "Nothing succeeded before the first fault, so there is nothing to compare with."
        )
    baselines = baselines_with_later_routes(before, between(requests, began_s, lifted_s))
    # The end of the load cuts off the requests of its last second.
    until_s = math.floor(max([*unsent, *(sent[-1].sent_s for sent in requests.values() if sent)]))
    if until_s < lifted_s + 1:
        return Aftermath(State.UNKNOWN, "The load ended with the last fault. To see more, raise report.after.")
    assessment = assess(baselines, requests, lifted_s, until_s, unsent)
    if assessment.recovered_s is not None:
        took_s = assessment.recovered_s - lifted_s
        when = f"{span(took_s)} after" if took_s else "as soon as"
        return Aftermath(State.HEALTHY, f"The load was healthy {when} the last fault had ended.")
    ended = f"The load ended {span(until_s - lifted_s)} after the last fault."
    routes = _named(assessment)
    if assessment.state is State.UNKNOWN:
        lack = f"There were too few requests to judge {routes}. To see more, raise report.after."
        return Aftermath(State.UNKNOWN, f"{ended} {lack}")
    harmed = assessment.routes_in(State.HARMED) or list(requests)
    latest = {route: latest_requests(requests[route], lifted_s, until_s) for route in harmed}
    figures = _figures(total_of(baselines.tallies(latest).values()))
    if never_sent := sum(count for second, count in unsent.items() if second >= lifted_s):
        figures += f" Since the fault, {never_sent:,} were never sent, because all users were waiting."
    cause = "That is a metastable failure, or a recovery that takes longer than this run."
    return Aftermath(State.HARMED, f"{ended} Still harmed: {routes}.{figures} {cause}")


def _ended_s(fault: FaultRecord) -> float | None:
    """Damage to a disk is done in an instant. Its repair may come only with the scrub after the load."""
    if fault.kind == "bit-rot":
        return fault.injected_s
    return fault.healed_s


def _named(assessment: Assessment) -> str:
    """The routes that are in the worst state."""
    return shortened(sorted(assessment.routes_in(assessment.state))) or f"{WHOLE_LOAD} together"


def _figures(latest: RequestCounts) -> str:
    if not latest.requests:
        return ""
    return f" Of the last {latest.requests:,} such requests, {latest.failed:,} failed and {latest.slow:,} were slow."
