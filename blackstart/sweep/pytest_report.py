"""A sweep's results in pytest. They travel in the tests' reports, and so reach xdist's controller and JUnit files."""

from __future__ import annotations

import sys
from typing import Any, Final

import pytest

from blackstart.sweep.search import Finding, Outcome
from blackstart.sweep.wording import describe, verdict
from blackstart.testing import several

NAME: Final = "blackstart_sweep"


def marker_of(item: pytest.Item) -> tuple[bool, list[str]]:
    """Whether a test is exempt, and the findings that it accepts."""
    marker = item.get_closest_marker(NAME)
    if marker is None:
        return False, []
    if marker.args or not marker.kwargs or marker.kwargs.keys() - {"skip", "accept", "reason"}:
        raise pytest.UsageError(f"{item.nodeid}: write {NAME}(skip=True) or {NAME}(accept='cut-after UpdateItem')")
    return bool(marker.kwargs.get("skip")), several(marker.kwargs.get("accept", ()))


def attach(report: pytest.TestReport, outcome: Outcome, accepted: list[str]) -> None:
    """Add a sweep's outcome to a test's report, which fails unless all findings are accepted."""
    texts = [_text(finding) for finding in outcome.findings if not _is_accepted(finding, accepted)]
    counts = {"tried": outcome.tried, "findings": len(texts), "accepted": len(outcome.findings) - len(texts)}
    setattr(report, NAME, {**counts, "gap": outcome.gap})
    if texts:
        report.outcome, report.longrepr = "failed", "\n\n".join(texts)


def _is_accepted(finding: Finding, accepted: list[str]) -> bool:
    fault, operation = finding.trial.fault, finding.trial.call.operation
    return not {fault, operation, f"{fault} {operation}"}.isdisjoint(accepted)


def _text(finding: Finding) -> str:
    trial = finding.trial
    # unittest's setUp runs inside the sweep's fault, but before a block in the test's body.
    earlier = [call for call in finding.run.calls if call.operation == trial.call.operation][: trial.nth]
    rule = trial._replace(nth=sum(call.origin.by != "fixture" for call in earlier)).rule
    arguments = ", ".join(f"{name}={value!r}" for name, value in rule.items())
    return describe(finding, f"To repeat it, put the test's body into:\n  with blackstart.answering({arguments}):")


def show_progress(config: pytest.Config, text: str) -> None:
    """On a terminal, show a text after the cursor until the next one replaces it."""
    if sys.stdout.isatty() and not hasattr(config, "workerinput"):
        print(f"\x1b7\x1b[K\x1b[?7l {text}\x1b[?7h\x1b8", end="", flush=True)  # unwrapped; the cursor goes back


class Summary:
    """The plug-in that sums up a sweep."""

    def __init__(self) -> None:
        self._tests: dict[str, dict[str, Any]] = {}

    def _total(self, count: str) -> int:
        return sum(test[count] for test in self._tests.values())

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if hasattr(report, NAME):
            self._tests[report.nodeid] = getattr(report, NAME)

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        judged = not (hasattr(session.config, "workerinput") or session.config.option.collectonly)
        if judged and session.exitstatus == pytest.ExitCode.OK and not self._total("tried"):
            session.exitstatus = pytest.ExitCode.NO_TESTS_COLLECTED

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        terminalreporter.section("blackstart sweep")
        gaps = [f"Not fully swept: {name}: {test['gap']}" for name, test in self._tests.items() if test["gap"]]
        accepted = [f"Accepted by markers: {count}."] if (count := self._total("accepted")) else []
        advice = [f"To exempt a test, mark it with @pytest.mark.{NAME}(skip=True)."] if gaps else []
        for line in (*advice, *gaps, *accepted, verdict(self._total("tried"), self._total("findings"), not gaps)):
            terminalreporter.line(line)
