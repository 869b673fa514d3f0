"""Runs the test cases embedded in an alarm rules file. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from blackstart._shared.documents.problems import DocumentError, in_order, suggest
from blackstart._shared.documents.tree import Document
from canaries.alarms.availability import Window
from canaries.alarms.evaluation import Rule, alarms_for
from canaries.model.operations import OPERATIONS, SERVICE_STEPS
from canaries.rules.applied import applied
from canaries.rules.case import Case, Runs, T, said, spread
from canaries.rules.file import RulesFile

CANARY = "test"


@dataclass(frozen=True, slots=True)
class AlarmMismatch:
    """A difference between an alarm's expected and actual states in a test case."""

    alarm: str
    wanted: str
    got: str
    window: int
    """The first in which they differ, counted from 1."""
    at_s: float
    """When that window ended."""


@dataclass(frozen=True, slots=True)
class CaseOutcome:
    """The result of one test case of alarm rules, with any mismatches."""

    name: str
    windows: int
    alarms: int
    differences: tuple[AlarmMismatch, ...]


def tried(file: RulesFile, document: Document) -> list[CaseOutcome]:
    """Run a rules file's test cases and return their results. Raises :class:`DocumentError` first if any is invalid."""
    ready: list[tuple[Case, tuple[Rule, ...]]] = []
    problems: list[str] = []
    alone = file.model_copy(update={"objectives": []})  # a test need not have their zones
    for index, case in enumerate(file.tests):
        zones = sorted({place.split("/")[0] for place in case.availability})
        try:
            rules = applied(alone, document, zones, case.window)
        except DocumentError as error:
            problems += [f"{problem} (in the test '{case.name}')" for problem in error.problems]
            continue
        rules = tuple(rule for rule in rules if rule.alert not in file.about_sources)
        problems += _unfit(case, document, index, [rule.name for rule in rules])
        ready.append((case, rules))
    if problems:
        raise DocumentError(document.name, in_order(problems))
    return [_played(case, rules) for case, rules in ready]


def _unfit(case: Case, document: Document, index: int, names: Sequence[str]) -> Iterator[str]:
    for place, runs in case.availability.items():
        for share in dict.fromkeys(share for share, _ in runs if share is not None):
            if abs(share * case.probes - round(share * case.probes)) > 1e-6:
                where = document.where(("tests", index, "availability", place))
                yield f"{where}: {share:g} of {case.probes} probes is not a whole number: change 'probes'"
    zones = {place.partition("/")[0] for place in case.availability}
    for place in case.latency:
        if place.partition("/")[0] not in zones:
            yield f"{document.where(('tests', index, 'latency', place))}: give its zone an 'availability', too"
    for name, states in case.alarms.items():
        where = document.where(("tests", index, "alarms", name))
        if name not in names:
            yield f"{where}: no rule on the canaries makes this alarm{suggest(name, names)}"
        if (length := sum(count for _, count in states)) > case.length:
            yield f"{where}: has {length} windows, and 'availability' {case.length}"


def _played(case: Case, rules: Sequence[Rule]) -> CaseOutcome:
    alarms = alarms_for(rules)
    got: list[list[bool]] = [[] for _ in alarms]
    for window in windows_of(case, [rule.within_ms for rule in rules if rule.within_ms is not None]):
        for alarm, states in zip(alarms, got, strict=True):
            alarm.take(window)
            states.append(alarm.firing)
    differences = []
    for rule, states in zip(rules, got, strict=True):
        wanted = spread(case.alarms.get(rule.name, ((False, 1),)), case.length)
        if wanted != states:
            first = next(number for number, pair in enumerate(zip(wanted, states, strict=True)) if pair[0] != pair[1])
            at_s = (first + 1) * case.window
            differences.append(AlarmMismatch(rule.name, said(wanted), said(states), first + 1, at_s))
    return CaseOutcome(case.name, case.length, len(rules), tuple(differences))


def windows_of(case: Case, limits_ms: Sequence[float] = ()) -> Iterator[Window]:
    """Yield a test case's windows of probe counts, also by these limits of latency."""
    operations = {place.partition("/")[2] for place in (*case.availability, *case.latency)}
    is_of_services = not operations.isdisjoint(SERVICE_STEPS)
    shares = _by_operation(case.availability, case.length, is_of_services)
    times_ms = _by_operation(case.latency, case.length, is_of_services)
    for number in range(case.length):
        times = (number * case.window, (number + 1) * case.window)
        window = Window(*times, by_limit={limit_ms: Window(*times) for limit_ms in limits_ms})
        for place, series in shares.items():
            if (share := series[number]) is None:
                continue
            good = round(share * case.probes)
            window.put((CANARY, *place), case.probes, good)
            took_ms = times_ms[place][number] if place in times_ms else 0.0
            for limit_ms, timed in window.by_limit.items():
                timed.put((CANARY, *place), case.probes, good if took_ms <= limit_ms else 0)
        yield window


def _by_operation(places: Mapping[str, Runs[T]], length: int, is_of_services: bool) -> dict[tuple[str, str], list[T]]:
    """A value for each window, by zone and operation. An operation's own series overrides that of its zone."""
    everything = (*SERVICE_STEPS, "delete") if is_of_services else tuple(OPERATIONS)
    series: dict[tuple[str, str], list[T]] = {}
    for place, runs in sorted(places.items(), key=lambda item: "/" in item[0]):
        zone, _, operation = place.partition("/")
        values = spread(runs, length)
        series |= {(zone, op): values for op in ([operation] if operation else everything)}
    return series
