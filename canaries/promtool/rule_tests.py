"""Runs the tests of a ``promtool test rules`` file through Blackstart's own alarms, and compares the alerts."""

from __future__ import annotations

import glob
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path

from blackstart._shared.documents.problems import DocumentError, in_order, suggest
from blackstart._shared.documents.tree import Document
from canaries.alarms.availability import Window
from canaries.alarms.evaluation import Rule, alarms_for
from canaries.alarms.watchdog import SILENT
from canaries.metrics.export import HEARTBEAT, OTHER_WINDOW, OTHERS, SELDOM, labels_of
from canaries.metrics.promql import duration, matching, quoted
from canaries.promtool.file import PromtoolFile, RuleTestGroup
from canaries.promtool.origin import ExportedRules, origin_of
from canaries.promtool.scraped import CannotJudge, Scraped
from canaries.rules.applied import alarms_of
from canaries.rules.case import WINDOWS_MAX
from canaries.rules.file import AlertRule
from canaries.rules.rule_tests import AlarmMismatch, CaseOutcome


def tried(file: PromtoolFile, document: Document, beside: Path) -> list[CaseOutcome]:
    """Run promtool tests on our alarms; ``rule_files`` are relative to ``beside``. Raises :class:`DocumentError`."""
    paths = sorted({beside / one for name in file.rule_files for one in glob.glob(name, root_dir=beside) or [name]})
    origin, *others = (origin_of(path) for path in paths)
    with _at(document, "rule_files"):
        if others:
            raise CannotJudge("canaries use a single rules file: name one")
    with _at(document, "evaluation_interval"):
        if file.evaluation_interval != round(origin.window_s * 1000):
            raise CannotJudge(f"write {duration(origin.window_s)}, the window for which the rules were exported")
    outcomes: list[CaseOutcome] = []
    problems: list[str] = []
    for index, group in enumerate(file.tests):
        try:
            outcomes.append(_Trial(group, origin, file.evaluation_interval).outcome(document, index))
        except DocumentError as error:
            problems += error.problems
    if problems:
        raise DocumentError(document.name, in_order(problems))
    return outcomes


@contextmanager
def _at(document: Document, *path: str | int) -> Iterator[None]:
    try:
        yield
    except CannotJudge as refused:
        raise DocumentError(document.name, [f"{document.where(path)}: {refused}"]) from None


class _Trial:
    """Runs one promtool test group against Blackstart's own alarms."""

    def __init__(self, group: RuleTestGroup, origin: ExportedRules, window_ms: int) -> None:
        self._group, self._window_ms = group, window_ms
        self._rules = {rule.alert: rule for rule in origin.rules}
        self._on: dict[tuple[str, int], list[str]] = {
            (question.alertname, question.eval_time // window_ms): [] for question in group.alert_rule_test
        }
        """The alarms of each rule that were on after each window that is asked about."""

    def outcome(self, document: Document, index: int) -> CaseOutcome:
        group, count = self._group, max(at for _, at in self._on) + 1
        asked: set[str] = set()
        for place, question in enumerate(group.alert_rule_test):
            with _at(document, "tests", index, "alert_rule_test", place):
                if question.eval_time // self._window_ms >= WINDOWS_MAX:
                    raise CannotJudge(f"after more than {WINDOWS_MAX:,} windows, the limit")
                self._ask(question.alertname, asked)
        processes: dict[tuple[str, str], Scraped] = defaultdict(lambda: Scraped(self._window_ms, count))
        for place, given in enumerate(group.input_series):
            who = (given.series.labels.get("job", ""), given.series.labels.get("instance", ""))
            with _at(document, "tests", index, "input_series", place):
                processes[who].take(given, group.interval)
        rules = [rule for name, rule in self._rules.items() if name in asked]
        with _at(document, "tests", index, "input_series"):
            alarms = sum(self._play(rules, scraped, *who) for who, scraped in processes.items())
        return CaseOutcome(group.name or f"test {index + 1}", count, alarms, tuple(self._differences()))

    def _ask(self, name: str, asked: set[str]) -> None:
        """Add a rule's name to ``asked`` and, for a composite, its members' names, recursively."""
        if name in (SILENT, OTHER_WINDOW, SELDOM, HEARTBEAT, OTHERS):
            raise CannotJudge(f"'{name}' is how Prometheus watches the canaries: only promtool can test it")
        if name not in self._rules:
            raise CannotJudge(f"there is no rule '{name}'{suggest(name, self._rules)}")
        if name not in asked:
            asked.add(name)
            composite = self._rules[name].composite
            for member in composite.alerts if composite else ():
                self._ask(member, asked)

    def _play(self, rules: Sequence[AlertRule], scraped: Scraped, job: str, instance: str) -> int:
        """Evaluate the rules on one canary process's windows and record what fires; return the number of alarms."""
        made: dict[str, list[Rule]] = {}
        for rule in rules:
            scraped.must_do_for(rule)
            made[rule.alert] = alarms_of(rule, scraped.zones, self._window_ms / 1000, made)
        written = {one.name: rule for rule in rules for one in made[rule.alert]}
        alarms = alarms_for(one for each in made.values() for one in each)
        for at, window in enumerate(scraped.windows()):
            for alarm in alarms:
                rule, az = written[alarm.rule.name], alarm.rule.zone or ""
                if rule.for_ and rule.composite is None and _says_nothing(alarm.rule, window):
                    raise CannotJudge(
                        f"'{rule.alert}' has too few probes at {duration(window.end_s)}: after that, Prometheus "
                        "begins 'for' again, and Blackstart does not"
                    )
                alarm.take(window)
                if alarm.firing and (rule.alert, at) in self._on:
                    labels = {"job": job, "instance": instance, "rule": rule.alert, "az": az, **labels_of(rule, az)}
                    there = {name: text for name, text in labels.items() if text}
                    self._on[rule.alert, at].append(_said(there, rule.annotations))
        return len(alarms)

    def _differences(self) -> Iterator[AlarmMismatch]:
        for question in self._group.alert_rule_test:
            at = question.eval_time // self._window_ms
            wanted = _all(_said(one.exp_labels or {}, one.exp_annotations or {}) for one in question.exp_alerts or ())
            if wanted != (got := _all(self._on[question.alertname, at])):
                yield AlarmMismatch(question.alertname, wanted, got, at + 1, question.eval_time / 1000)


def _says_nothing(rule: Rule, window: Window) -> bool:
    sent = rule.heeded(window).sent
    return sent < rule.min_probes if sent else rule.missing == "keep"


def _said(labels: Mapping[str, str], annotations: Mapping[str, str]) -> str:
    own = {name: text for name, text in labels.items() if name != "alertname"}
    return _braced(own) + (f" annotated {_braced(annotations)}" if annotations else "")


def _braced(pairs: Mapping[str, str]) -> str:
    return matching(*(f"{name}={quoted(text)}" for name, text in sorted(pairs.items()))) or "{}"


def _all(alarms: Iterable[str]) -> str:
    return " and ".join(sorted(alarms)) or "no alarm"
