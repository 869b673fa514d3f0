"""Reruns pytest's tests for a sweep. Each test is reported once, and fails if it has a finding.

Function-scoped fixtures are set up for each run. Wider ones stay, and the tables are restored to what they left.
"""

from __future__ import annotations

import signal
import threading
from collections import defaultdict
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from itertools import pairwise
from math import inf
from pathlib import Path
from traceback import walk_tb
from types import TracebackType
from typing import Any, Final, cast

import pytest
from _pytest.runner import runtestprotocol

from blackstart._shared.aws.takeover import local_port
from blackstart.errors import InputError
from blackstart.excuses import Excuse
from blackstart.sweep.callers import handlers_of
from blackstart.sweep.origins import Errors, Origins
from blackstart.sweep.outcome import Gap, Outcome
from blackstart.sweep.pytest_report import (
    Failures,
    Result,
    announce_first_pass,
    attach,
    marker_of,
    result_of,
    show_progress,
)
from blackstart.sweep.results import left_out
from blackstart.sweep.runs import Call, Origin, Run, Trial, recording, timeout_for
from blackstart.sweep.search import Sweep
from blackstart.testing import BlackstartError, Database

BROKEN_TIMEOUT_S: Final = 60.0
"""For a test's first run in a broken process, where it may wait for a lock that is never released."""
MISSING_TABLE: Final = "a table is missing. If it is made before the tests, add --blackstart-seed=FILE"
UNLIKE_A_MOCK: Final = "if it passes without the sweep, see 'Differences from mocks' in the manual"


class Reruns:
    """The plug-in that runs the tests of a sweep. ``as_sent`` undoes what we have changed in the text of a request."""

    def __init__(self, config: pytest.Config, database: Database, as_sent: Callable[[str], str]) -> None:
        given = config.known_args_namespace
        try:
            self._sweep = Sweep(given.blackstart_faults, given.blackstart_time_limit, given.blackstart_every_call)
        except InputError as error:
            raise pytest.UsageError(str(error)) from None
        self._database = database
        self._as_sent = as_sent
        self._failures = Failures()
        self._outcomes: dict[pytest.Item, Outcome] = {}
        """Of the tests that have not been reported yet."""
        self._first_reports: dict[pytest.Item, list[pytest.TestReport]] = {}
        """Of the tests that have passed in the first pass, and have not been reported yet."""
        self._first_failures: dict[pytest.Item, Run] = {}
        """The runs of those that have failed in it."""
        self._endpoints: defaultdict[pytest.Item, set[str]] = defaultdict(set)
        """Others than ours, which each test has called."""
        self._is_silent = False
        """Whether the present run's reports are thrown away."""
        self._origins = Origins(config.rootpath)
        self._errors = Errors()
        self._broken_by = ""
        """The test in whose sweep a fault left this process broken."""
        self._start: dict[str, Any] = {}
        self._run = Run()
        self._trial: Trial | None = None
        self._timeout_s = 0.0
        """0 for no limit, as in a test's first run."""
        with suppress(ImportError):  # without botocore, calls are swept without their lines
            from botocore.handlers import BUILTIN_HANDLERS

            # A waiter that finds a table still being created sleeps for 20 s, and would do so in each rerun.
            settle = ("after-call.dynamodb.CreateTable", lambda **_: database.settle())
            errors = [("after-call", self._errors), ("after-call-error", self._errors)]
            for handler in (("before-send", self._origins), *errors, settle):
                BUILTIN_HANDLERS.append(handler)
                config.add_cleanup(partial(BUILTIN_HANDLERS.remove, handler))

    def unreported(self) -> Iterator[Result]:
        for item, outcome in self._outcomes.items():
            yield result_of(item.nodeid, outcome, _accepted_by(item))

    @pytest.hookimpl(wrapper=True)
    def pytest_runtestloop(self, session: pytest.Session) -> Generator[None, object, object]:
        option = session.config.option
        is_alone = not hasattr(session.config, "workerinput") and not getattr(option, "numprocesses", None)
        will_run = not option.collectonly and (option.continue_on_collection_errors or not session.testsfailed)
        if option.blackstart_time_limit < inf and is_alone and will_run:
            self._survey(session.items, option.maxfail or inf)
        return (yield)

    def _survey(self, items: list[pytest.Item], failures_max: float) -> None:
        """Go through all tests once beforehand, with one fault for each calling line."""
        start = self._database.snapshot()
        announced: set[Path] = set()
        for item, following in pairwise([*items, None]):
            assert item is not None
            is_last = self._sweep.is_over or bool(self._broken_by) or len(self._first_failures) >= failures_max
            if not is_last:
                if item.path not in announced:
                    announced.add(item.path)
                    announce_first_pass(item)
                self._survey_one(item)
            with suppress(Exception):  # the run that is reported will meet it again
                item.session._setupstate.teardown_exact(None if is_last else following)
            if is_last:
                break
        self._database.restore(start)

    def _survey_one(self, item: pytest.Item) -> None:
        self._start, self._timeout_s = self._database.snapshot(), 0.0
        faults = self._database.faults_injected
        reports = self._play(item, None, is_silent=True)
        if any(report.skipped for report in reports):
            return
        if self._has_failed(reports):
            self._first_failures[item] = self._run
            return
        self._first_reports[item] = reports
        is_exempt, _ = marker_of(item)
        if not is_exempt and self._run.calls and faults == self._database.faults_injected:
            self._search(item, reports[1].duration, self._sweep.survey)

    def _has_failed(self, reports: list[pytest.TestReport]) -> bool:
        """Whether the last run has failed. Its reports do not show that of a subtest, or of a silent run."""
        return bool(self._run.failure) or any(report.failed for report in reports)

    def pytest_runtest_protocol(self, item: pytest.Item, nextitem: pytest.Item | None) -> bool:
        exempt, accepted = marker_of(item)[0], _accepted_by(item)
        item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
        self._start = self._database.snapshot()
        self._timeout_s = BROKEN_TIMEOUT_S if self._broken_by else 0.0
        faults = self._database.faults_injected
        reports = self._play(item, None)
        outcome = self._outcomes.setdefault(item, Outcome())
        first_reports = self._first_reports.pop(item, [])
        if item in self._first_failures and not self._has_failed(reports):
            outcome.leave_as_flaky(self._first_failures[item])
        exclusions = []
        if self._broken_by and any(report.failed for report in reports):
            self._spare(item, reports, outcome)
        elif exempt:
            reports = first_reports or reports
            exclusions.append(left_out("exempt-tests", item.nodeid))
        elif any(report.skipped for report in reports):
            exclusions.append(left_out("skipped-tests", item.nodeid))
        elif self._run.failure and first_reports:
            # Without a time limit, too, the first run is the one that is reported.
            reports = first_reports
            outcome.leave_as_flaky(self._run)
        elif self._has_failed(reports):
            outcome.leave(Gap.FAILING_TEST, _advice_on(self._run))
        elif self._run.calls and faults != self._database.faults_injected:
            outcome.leave(Gap.OWN_FAULTS)
        elif self._run.calls:
            self._search(item, reports[1].duration, self._sweep.search)
        self._failures.add_to(reports[-2], outcome, accepted)
        endpoints = sorted(self._endpoints.pop(item))
        if endpoints and not exclusions:
            outcome.leave(Gap.OTHER_ENDPOINT, ", ".join(endpoints))
        rest = pytest.CallInfo.from_call(partial(item.session._setupstate.teardown_exact, nextitem), "teardown")
        if rest.excinfo is not None:
            reports[-1] = pytest.TestReport.from_item_and_call(item, rest)
            outcome.leave(Gap.FAILING_TEST)
        result = result_of(item.nodeid, self._outcomes.pop(item), accepted, endpoints)
        attach(reports[-1], result._replace(claims=[*result.claims, *exclusions]))
        for report in reports:
            item.ihook.pytest_runtest_logreport(report=report)
        item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
        return True

    def _other_endpoints(self) -> set[str]:
        """Those that have been called since this was last asked."""
        called, self._origins.endpoints = self._origins.endpoints, set()
        ours = {local_port(url) for url in (self._database.endpoint, *self._database.server.endpoints.values())}
        return {url for url in called if local_port(url) not in ours}

    def _spare(self, item: pytest.Item, reports: list[pytest.TestReport], outcome: Outcome) -> None:
        """Report a test that fails in a broken process as skipped."""
        reason = f"a fault in {self._broken_by} left the process broken"
        for report in reports:
            if report.failed:
                report.outcome = "skipped"
                report.longrepr = (str(item.path), (item.location[1] or 0) + 1, reason)
        excused = Excuse.PROCESS_ALREADY_BROKEN.of(f"after {reason}, {self._run.failure or 'the test failed'}")
        outcome.leave(Gap.BROKEN_PROCESS)
        outcome.excused.append(excused)

    def _search(self, item: pytest.Item, usual_s: float, search: Callable[..., object]) -> None:
        def rerun(trial: Trial | None) -> Run:
            self._database.restore(self._start)
            self._play(item, trial, is_silent=True)
            return self._run

        if cancel := getattr(item.ihook, "pytest_timeout_cancel_timer", None):
            cancel(item=item)  # pytest-timeout's limit is meant for one run
        self._timeout_s = timeout_for(usual_s)
        outcome = self._outcomes.setdefault(item, Outcome())
        try:
            end = self._database.snapshot()
            search(self._run, rerun, partial(show_progress, item.config), outcome)
            self._database.restore(end)  # later tests may build on it
        except BlackstartError as error:
            outcome.leave(Gap.DATABASE_ERROR, str(error))
        if any(finding.lasting for finding in outcome.findings):
            self._broken_by = item.nodeid
        show_progress(item.config, "")

    def _play(self, item: pytest.Item, trial: Trial | None, *, is_silent: bool = False) -> list[pytest.TestReport]:
        self._run, self._trial, self._is_silent = Run(), trial, is_silent
        item._report_sections.clear()  # or each report would have the output of all earlier runs
        # With its parent as the next item, only the test's own fixtures are torn down.
        reports = runtestprotocol(item, log=False, nextitem=cast(pytest.Item, item.parent))
        self._run.output = reports[-2].sections
        self._endpoints[item] |= self._other_endpoints()
        return reports

    @pytest.hookimpl(wrapper=True)
    def pytest_fixture_setup(self, fixturedef: pytest.FixtureDef[object]) -> Generator[None, object, object]:
        value = yield
        if fixturedef.scope != "function":
            self._start = self._database.snapshot()
        return value

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, None, None]:
        self._origins.begin(item.path)
        self._errors.by_id.clear()
        try:
            with recording(self._database, self._trial, self._run), _timeout(self._timeout_s):
                return (yield)
        finally:
            self._run.calls = [self._as_seen_here(call) for call in self._run.calls]

    def _as_seen_here(self, call: Call) -> Call:
        """A call that the server logged, with what only its client knows."""
        origin = self._origins.by_id.get(call.id, Origin())
        failed, error = call.id in self._errors.by_id, self._errors.code_of(call.id)
        request, variant = self._as_sent(call.request), self._origins.variants.get(call.id)
        return call._replace(origin=origin, request=request, failed=failed, error=error, variant=variant)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, Any, Any]:
        report = yield  # first, because unittest's failures get into ``call`` only now
        if call.excinfo is not None and not self._run.failure:
            summary = call.excinfo.exconly().partition("\n  ")[0]  # without the diff that pytest adds
            self._run.failure = f"the test failed{_where(item, call.excinfo.tb)}: {summary}"
            if self._trial is not None and (disturbed := self._trial.call_in(self._run)):
                self._run.error_reported = self._errors.came_from(disturbed.id, call.excinfo.value)
                if self._errors.is_failed_condition(disturbed.id, call.excinfo.value):
                    self._run.handlers = handlers_of(call.excinfo.value, disturbed.error, item.path)
        if self._is_silent and report.failed and call.when == "call":
            self._run.failure = self._run.failure or f"the test failed: {report.longrepr}"  # a strict xfail has passed
            report.outcome = "passed"  # pytest publishes a subtest's report at once
        return report


def _advice_on(run: Run) -> str:
    """What may help a test that fails without a fault."""
    errors = [call.error for call in run.calls if call.failed]
    if errors[-1:] == ["ResourceNotFoundException"]:  # an earlier one only asked if it exists
        return MISSING_TABLE
    if run.calls:
        return UNLIKE_A_MOCK
    return ""


def _where(item: pytest.Item, traceback: TracebackType) -> str:
    """The test's line in a traceback, as the end of a clause. An inherited test has it in another file."""
    definition, _, _ = item.reportinfo()
    for frame, line in walk_tb(traceback):
        if frame.f_code.co_filename == str(item.path):
            return f" in line {line}"
        if frame.f_code.co_filename == str(definition):
            return f" in line {line} of {item.location[0]}"
    return ""


def _accepted_by(item: pytest.Item) -> list[str]:
    return [*marker_of(item)[1], *item.config.option.blackstart_accept]


@contextmanager
def _timeout(seconds: float) -> Iterator[None]:
    """Fail a test that hangs, for example on a lock that it holds itself."""
    if not seconds or threading.current_thread() is not threading.main_thread():
        yield
        return
    previous = signal.signal(signal.SIGALRM, lambda *_: pytest.fail(f"still running after {seconds:.0f} s"))
    signal.setitimer(signal.ITIMER_REAL, seconds, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, previous)
