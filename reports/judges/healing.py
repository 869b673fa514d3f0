"""Reads from a run's timeline what Kubernetes did to its pods, and grades the limits of ``expect.healing``. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

import msgspec

from blackstart._shared.phrases import counted, seconds, sentence, span
from reports.judges.metrics import is_good
from reports.rundir import Event, Expectation, FaultRecord, Operation
from reports.rundir.events import events_of
from reports.rundir.verdict import Healing, PodEvent, RolloutCost
from reports.rundir.vocabulary.game_days import PodChangeEvent, PodsEvent

PREFIX: Final = "healing."
ROLLOUT: Final = "rollout"
DEATHS_SHOWN: Final = 2


class Limit(NamedTuple):
    """One field of ``expect.healing``, with the words for what it awaits."""

    key: str
    name: str
    done: str


OUT_OF_SERVICE: Final = Limit("out_of_service", "out-of-service", "taken out of service")
REPLACED: Final = Limit("replaced", "replaced", "replaced")


def healing_in(
    events: Sequence[Event], faults: Sequence[FaultRecord], load: Sequence[Operation], start_ns: int
) -> Healing | None:
    """None unless the run has watched pods."""
    watch = events_of(PodsEvent, events)
    if not watch:
        return None
    own = [msgspec.convert({**event, "at_s": event["t"]}, PodEvent) for event in events_of(PodChangeEvent, events)]
    costs = [_cost(fault, load, start_ns) for fault in faults if fault.kind == ROLLOUT and fault.injected_s is not None]
    return Healing(events=own, rollouts=costs, watched_until_s=watch[-1]["t"], unseen=watch[0].get("unseen", ""))


def _cost(rollout: FaultRecord, load: Sequence[Operation], start_ns: int) -> RolloutCost:
    """A request that was under way at the beginning counts too."""
    begin_ns = start_ns + (rollout.injected_s or 0.0) * 1e9
    end_ns = math.inf if rollout.healed_s is None else start_ns + rollout.healed_s * 1e9
    during = [request for request in load if request.answered_ns >= begin_ns and request.intended_ns <= end_ns]
    return RolloutCost(fault=rollout.name, sent=len(during), failed=sum(not is_good(request) for request in during))


def out_of_service_s(events: Iterable[PodEvent]) -> float | None:
    """When a node was first taken out of service, by its events since a fault."""
    for event in events:
        if event.state == "replaced" or (event.state == "unready" and not event.stays_in_service):
            return event.at_s
    return None


def replaced_s(events: Iterable[PodEvent]) -> float | None:
    """When a new container of a node was first ready, by its events since a fault."""
    is_new = False
    for event in events:
        is_new |= event.state in ("restarted", "replaced")
        if is_new and event.state == "ready":
            return event.at_s
    return None


def _took_s(limit: Limit, healing: Healing, fault: FaultRecord, node: str) -> float | None:
    injected_s = fault.injected_s or 0.0
    since = [event for event in healing.events if event.node == node and event.at_s >= injected_s]
    at_s = out_of_service_s(since) if limit is OUT_OF_SERVICE else replaced_s(since)
    return None if at_s is None else at_s - injected_s


def _judged(faults: Sequence[FaultRecord]) -> list[FaultRecord]:
    """A rollout replaces its pods at its own pace."""
    return [fault for fault in faults if fault.injected_s is not None and fault.kind != ROLLOUT]


def grade(limits: Mapping[str, float], healing: Healing | None, faults: Sequence[FaultRecord]) -> Iterator[Expectation]:
    for limit in (OUT_OF_SERVICE, REPLACED):
        if limit.key in limits:
            yield _graded(limit, limits[limit.key], healing, _judged(faults))


def _graded(limit: Limit, limit_s: float, healing: Healing | None, faults: Sequence[FaultRecord]) -> Expectation:
    """By the slowest target of any fault."""
    expected = f"within {span(limit_s)}"
    result = partial(Expectation, name=PREFIX + limit.name, expected=expected)
    if healing is None or not faults:
        return result(measured="not known", result="unknown", why="no fault was injected into a pod")
    times_s, doubt = [], ""
    for fault in faults:
        for node in fault.targets:
            took_s = _took_s(limit, healing, fault, node)
            if took_s is not None and took_s > limit_s:
                why = f"{node} was {limit.done} after {seconds(took_s)}, and not {expected}"
                return result(measured=seconds(took_s), result="failed", why=why)
            if took_s is not None:
                times_s.append(took_s)
            elif healing.watched_until_s < (fault.injected_s or 0.0) + limit_s:
                doubt = f"the run ended before the limit, and {node} had not been {limit.done}; raise report.after"
            else:
                return result(measured="never", result="failed", why=f"{node} was not {limit.done} {expected}")
    if doubt:
        return result(measured="not known", result="unknown", why=doubt)
    return result(measured=seconds(max(times_s)), result="ok", why=f"{limit.done} after {seconds(max(times_s))}")


def last_deaths(healing: Healing | None) -> list[PodEvent]:
    """The latest death of each of the first few nodes whose containers have died and said something."""
    deaths = {event.node: event for event in (healing.events if healing else ()) if event.last_lines}
    return list(deaths.values())[:DEATHS_SHOWN]


def sentences(healing: Healing | None, faults: Sequence[FaultRecord]) -> list[str]:
    """What Kubernetes did about each fault, what each rollout cost, and the last line of what has died."""
    if healing is None:
        return []
    told = [text for fault in _judged(faults) if (text := _response(healing, fault))]
    told += [cost_in_words(cost) for cost in healing.rollouts]
    with_lines = last_deaths(healing)
    told += [f"{death.node} {death.text}. Its last line: {death.last_lines[-1]}" for death in with_lines]
    if not with_lines:
        deaths = {event.node: event for event in healing.events if event.state == "died"}
        told += [f"{death.node} {death.text}." for death in list(deaths.values())[:DEATHS_SHOWN]]
    if healing.unseen and any(event.state == "died" for event in healing.events):
        told.append(sentence(healing.unseen))
    return told


def _response(healing: Healing, fault: FaultRecord) -> str:
    """That to a fault's slowest target, as far as it was finished for all."""
    clauses = []
    for limit in (OUT_OF_SERVICE, REPLACED):
        times_s = [_took_s(limit, healing, fault, node) for node in fault.targets]
        if times_s and None not in times_s:
            clauses.append(f"{limit.done} after {seconds(max(took_s or 0.0 for took_s in times_s))}")
    return f"{fault.name}: {'; '.join(clauses)}." if clauses else ""


def cost_in_words(cost: RolloutCost) -> str:
    if not cost.sent:
        return f"No request was sent during '{cost.fault}', so its cost is not known."
    return f"'{cost.fault}' cost {cost.failed:,} of {counted(cost.sent, 'request')}."
