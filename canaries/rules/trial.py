"""Runs the test cases embedded in an alarm rules file. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from blackstart._shared.documents.problems import DocumentError, in_order, suggest
from blackstart._shared.documents.tree import Document
from canaries.alarms import Rule, alarms_for
from canaries.availability import Window
from canaries.plan import OPERATIONS
from canaries.rules.applied import applied
from canaries.rules.case import Case, said, spread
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
    for name, states in case.alarms.items():
        where = document.where(("tests", index, "alarms", name))
        if name not in names:
            yield f"{where}: no rule makes this alarm{suggest(name, names)}"
        if (length := sum(count for _, count in states)) > case.length:
            yield f"{where}: has {length} windows, and 'availability' {case.length}"


def _played(case: Case, rules: Sequence[Rule]) -> CaseOutcome:
    alarms = alarms_for(rules)
    got: list[list[bool]] = [[] for _ in alarms]
    for window in windows_of(case):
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


def windows_of(case: Case) -> Iterator[Window]:
    """Yield a test case's windows of probe counts. An operation's own series overrides that of its zone."""
    series: dict[tuple[str, str], list[float | None]] = {}
    for place, runs in sorted(case.availability.items(), key=lambda item: "/" in item[0]):
        zone, _, one = place.partition("/")
        shares = spread(runs, case.length)
        series |= {(zone, op): shares for op in ([one] if one else OPERATIONS)}
    for number in range(case.length):
        window = Window(number * case.window, (number + 1) * case.window)
        for (zone, op), shares in series.items():
            if (share := shares[number]) is not None:
                window.put((CANARY, zone, op), case.probes, round(share * case.probes))
        yield window
