"""Reports a sweep's results in pytest: fails the tests with findings, prints the summary and sets the exit code.

The results travel in the tests' reports, and so reach xdist's controller and JUnit files.
"""

from __future__ import annotations

import shlex
import sys
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import asdict
from typing import Any, Final, NamedTuple

import pytest

from blackstart._shared.aws.takeover import local_port
from blackstart._shared.phrases import counted
from blackstart.claims import Claim, Decision, Stop
from blackstart.excuses import Excused
from blackstart.sweep.causes import Sighting
from blackstart.sweep.outcome import Finding, Gap, Outcome
from blackstart.sweep.results import claims_of, conclude, left_out, sightings_of
from blackstart.sweep.wording import describe, summary
from blackstart.testing import several

NAME: Final = "blackstart_sweep"
DESELECTED: Final = "blackstart_deselected"
HOW_TO_ACCEPT: Final = (
    f"To accept a label, use --blackstart-accept LABEL, or @pytest.mark.{NAME}(accept=LABEL) for one test."
)
CASES_SHOWN: Final = 3


def marker_of(item: pytest.Item) -> tuple[bool, list[str]]:
    """Whether a test is exempt, and the labels that it accepts."""
    marker = item.get_closest_marker(NAME)
    if marker is None:
        return False, []
    if marker.args or not marker.kwargs or marker.kwargs.keys() - {"skip", "accept", "reason"}:
        raise pytest.UsageError(f"{item.nodeid}: write {NAME}(skip=True) or {NAME}(accept='cut-after UpdateItem')")
    return bool(marker.kwargs.get("skip")), several(marker.kwargs.get("accept", ()))


class Result(NamedTuple):
    """One swept test's claims and findings, as they travel in its pytest report to the summary of the whole sweep."""

    claims: Sequence[Claim] = ()
    sightings: Sequence[Sighting] = ()
    inapplicable: int = 0
    endpoints: Sequence[str] = ()
    """Others than ours, to which it has sent DynamoDB calls."""
    disturbed: Sequence[str] = ()
    cut_off: Sequence[str] = ()


def result_of(test: str, outcome: Outcome, accepted: Collection[str], endpoints: Sequence[str] = ()) -> Result:
    sightings = [sighting for sighting, _ in sightings_of(test, outcome, accepted)]
    claims = claims_of(test, outcome, accepted)
    return Result(claims, sightings, outcome.inapplicable, endpoints, list(outcome.disturbed), list(outcome.cut_off))


def attach(report: pytest.TestReport, result: Result) -> None:
    """Add a result to a test's report, as the plain data that xdist can send."""
    plain = {"claims": list(map(asdict, result.claims)), "sightings": list(map(list, result.sightings))}
    setattr(report, NAME, result._asdict() | plain)


def _result_from(fields: dict[str, Any]) -> Result:
    sightings = [Sighting(*each) for each in fields["sightings"]]
    claims = list(map(_claim_from, fields["claims"]))
    return Result(**fields)._replace(claims=claims, sightings=sightings)


def _claim_from(fields: dict[str, Any]) -> Claim:
    excused = tuple(Excused(**each) for each in fields["excused"])
    return Claim(**{**fields, "excused": excused})


class Failures:
    """Marks a test's pytest report as failed for the findings of its sweep.

    Each cause is described once in a process.
    """

    def __init__(self) -> None:
        self._first: dict[tuple[str, str], Sighting] = {}

    def add_to(self, report: pytest.TestReport, outcome: Outcome, accepted: Collection[str]) -> None:
        texts, output = [], []
        for sighting, finding in sightings_of(report.nodeid, outcome, accepted):
            first = self._first.get(sighting.cause)
            if first is not None and first.harm <= sighting.harm:
                texts.append(f"{sighting.place} [{sighting.label}]: the same cause as in {first.test}")
            else:
                self._first[sighting.cause] = sighting
                texts.append(_text(finding))
                output += [(f"{title}, with {finding.trial}", text) for title, text in finding.run.output]
        if texts:
            report.outcome, report.longrepr = "failed", "\n\n".join(texts)
            report.sections = output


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


def announce_first_pass(item: pytest.Item) -> None:
    """Name the test's file. pytest reports nothing of the first pass, and CI services end a job that stays silent."""
    if terminal := item.config.pluginmanager.get_plugin("terminalreporter"):
        file, _, _ = item.nodeid.partition("::")
        terminal.write_line(f"First pass of the sweep: {file}")
        terminal.flush()


class Summary:
    """The plug-in that sums up a sweep and sets pytest's exit code. ``unreported`` gives the results of the tests
    whose sweep has begun and not ended."""

    def __init__(self, config: pytest.Config, unreported: Callable[[], Iterable[Result]]) -> None:
        self._config = config
        self._unreported = unreported
        self._claims: list[Claim] = []
        self._sightings: list[Sighting] = []
        self._endpoints: set[str] = set()
        self._disturbed: set[str] = set()
        self._cut_off: set[str] = set()
        self._reported = 0
        self._inapplicable = 0
        self._deselected = 0
        self._stop: Stop | None = None
        self._decision: Decision | None = None

    def pytest_deselected(self, items: Sequence[pytest.Item]) -> None:
        self._deselected += len(items)
        if hasattr(self._config, "workeroutput"):  # xdist's controller collects no tests
            self._config.workeroutput[DESELECTED] = self._deselected

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        # Each worker deselects the same tests. One that crashed has no output.
        output = getattr(node, "workeroutput", {})
        self._deselected = output.get(DESELECTED, self._deselected)

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if report.skipped:
            self._claims.append(left_out("skipped-tests", report.nodeid))
        elif report.failed:
            self._claims += claims_of(report.nodeid, Outcome(gaps={Gap.FAILING_TEST: "it cannot be collected"}))

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if hasattr(report, NAME):
            self._reported += 1
            self._add(_result_from(getattr(report, NAME)))

    def _add(self, result: Result) -> None:
        self._claims += result.claims
        self._sightings += result.sightings
        self._inapplicable += result.inapplicable
        self._endpoints.update(result.endpoints)
        self._disturbed.update(result.disturbed)
        self._cut_off.update(result.cut_off)

    def pytest_keyboard_interrupt(self, excinfo: pytest.ExceptionInfo[BaseException]) -> None:
        # pytest and xdist also stop themselves this way, with other types.
        if excinfo.type is KeyboardInterrupt:
            self._stop = Stop("interrupted", "Ctrl-C was pressed")
        else:
            self._stop = Stop("aborted", f"pytest stopped early ({excinfo.value})")

    def pytest_sessionfinish(self, session: pytest.Session) -> None:
        if hasattr(self._config, "workerinput") or self._config.option.collectonly:
            return
        for result in self._unreported():
            self._add(result)
        claims = list(self._claims)
        if self._deselected:
            claims.append(left_out("deselected-tests", counted(self._deselected, "test")))
        if self._reported < session.testscollected:  # after -x, or the crash of a worker
            text = f"{counted(session.testscollected - self._reported, 'test')} did not run to the end"
            claims.append(Claim("not-run", "untested", text, stopped=self._stop is not None))
        self._decision = conclude(claims, self._config.option.blackstart_accept, self._stop)
        if session.exitstatus != pytest.ExitCode.OK:
            return
        if self._decision.word == "failed":  # pytest does not count a finding in a test that is marked xfail
            session.exitstatus = pytest.ExitCode.TESTS_FAILED
        elif self._decision.word != "passed":
            session.exitstatus = pytest.ExitCode.NO_TESTS_COLLECTED

    def pytest_terminal_summary(self, terminalreporter: Any) -> None:
        if self._decision is None:
            return
        limit = None if self._config.option.verbose > 0 else CASES_SHOWN
        terminalreporter.section("blackstart sweep")
        if untried := self._cut_off - self._disturbed:
            terminalreporter.line("Calls that met no fault within the time limit:")
            for place in sorted(untried):
                terminalreporter.line(f"  {place}")
        for line in summary(self._decision, self._sightings, self._inapplicable, HOW_TO_ACCEPT, limit):
            terminalreporter.line(line)
        for endpoint in sorted(self._endpoints):
            terminalreporter.line(self._advice_on(endpoint))

    def _advice_on(self, endpoint: str) -> str:
        if not local_port(endpoint):
            return f"Calls to {endpoint} cannot be swept. Let those clients name no endpoint, or one on localhost."
        command = shlex.join(["pytest", *self._config.invocation_params.args, f"--blackstart-endpoint={endpoint}"])
        return f"To sweep the calls to {endpoint}, stop any server that listens there, and run:\n  {command}"
