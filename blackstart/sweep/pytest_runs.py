"""Reruns pytest's tests for a sweep. Each test is reported once, and fails if it has a finding.

Function-scoped fixtures are set up for each run. Wider ones stay, and the tables are restored to what they left.
"""

from __future__ import annotations

import signal
import threading
from collections.abc import Generator, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from traceback import walk_tb
from typing import Any, Final, cast

import pytest
from _pytest.runner import runtestprotocol

from blackstart.errors import InputError
from blackstart.excuses import Excuse
from blackstart.sweep.origins import Errors, Origins
from blackstart.sweep.outcome import Gap, Outcome
from blackstart.sweep.pytest_report import attach, fail_for, marker_of, show_progress
from blackstart.sweep.results import claims_of, left_out
from blackstart.sweep.runs import Call, Origin, Run, Trial, recording, timeout_for
from blackstart.sweep.search import Sweep
from blackstart.testing import BlackstartError, Database

BROKEN_TIMEOUT_S: Final = 60.0
"""For a test's first run in a broken process, where it may wait for a lock that is never released."""


class Reruns:
    """The plug-in that runs the tests of a sweep."""

    def __init__(self, config: pytest.Config, database: Database) -> None:
        given = config.known_args_namespace
        try:
            self._sweep = Sweep(given.blackstart_faults, given.blackstart_time_limit, given.blackstart_every_call)
        except InputError as error:
            raise pytest.UsageError(str(error)) from None
        self._database = database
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

    def pytest_runtest_protocol(self, item: pytest.Item, nextitem: pytest.Item | None) -> bool:
        exempt, accepted = marker_of(item)
        accepted += item.config.option.blackstart_accept
        item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
        self._start = self._database.snapshot()
        self._timeout_s = BROKEN_TIMEOUT_S if self._broken_by else 0.0
        faults = self._database.faults_injected
        reports = self._play(item, None)
        outcome = Outcome()
        exclusions = []
        if self._broken_by and any(report.failed for report in reports):
            outcome = self._spare(item, reports)
        elif exempt:
            exclusions.append(left_out("exempt-tests", item.nodeid))
        elif any(report.skipped for report in reports):
            exclusions.append(left_out("skipped-tests", item.nodeid))
        elif any(report.failed for report in reports):
            outcome.leave(Gap.FAILING_TEST)
        elif self._run.calls and faults != self._database.faults_injected:
            outcome.leave(Gap.OWN_FAULTS)
        elif self._run.calls:
            outcome = self._search(item, reports[1].duration)
            fail_for(reports[1], outcome.findings, accepted)
        rest = pytest.CallInfo.from_call(partial(item.session._setupstate.teardown_exact, nextitem), "teardown")
        if rest.excinfo is not None:
            reports[-1] = pytest.TestReport.from_item_and_call(item, rest)
            outcome.leave(Gap.FAILING_TEST)
        attach(reports[-1], claims_of(item.nodeid, outcome, accepted) + exclusions, outcome.inapplicable)
        for report in reports:
            item.ihook.pytest_runtest_logreport(report=report)
        item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
        return True

    def _spare(self, item: pytest.Item, reports: list[pytest.TestReport]) -> Outcome:
        """Report a test that fails in a broken process as skipped."""
        reason = f"a fault in {self._broken_by} left the process broken"
        for report in reports:
            if report.failed:
                report.outcome = "skipped"
                report.longrepr = (str(item.path), (item.location[1] or 0) + 1, reason)
        excused = Excuse.PROCESS_ALREADY_BROKEN.of(f"after {reason}, {self._run.failure or 'the test failed'}")
        return Outcome(gaps={Gap.BROKEN_PROCESS: ""}, excused=[excused])

    def _search(self, item: pytest.Item, usual_s: float) -> Outcome:
        def rerun(trial: Trial | None) -> Run:
            self._database.restore(self._start)
            self._play(item, trial)
            return self._run

        if cancel := getattr(item.ihook, "pytest_timeout_cancel_timer", None):
            cancel(item=item)  # pytest-timeout's limit is meant for one run
        self._timeout_s = timeout_for(usual_s)
        outcome = Outcome()
        try:
            end = self._database.snapshot()
            outcome = self._sweep.search(self._run, rerun, partial(show_progress, item.config))
            self._database.restore(end)  # later tests may build on it
        except BlackstartError as error:
            outcome.leave(Gap.DATABASE_ERROR, str(error))
        if any(finding.lasting for finding in outcome.findings):
            self._broken_by = item.nodeid
        show_progress(item.config, "")
        return outcome

    def _play(self, item: pytest.Item, trial: Trial | None) -> list[pytest.TestReport]:
        self._run, self._trial = Run(), trial
        # With its parent as the next item, only the test's own fixtures are torn down.
        return runtestprotocol(item, log=False, nextitem=cast(pytest.Item, item.parent))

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
        return call._replace(origin=origin, failed=call.id in self._errors.by_id)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, Any, Any]:
        report = yield  # first, because unittest's failures get into ``call`` only now
        if call.excinfo is not None and not self._run.failure:
            frames = walk_tb(call.excinfo.tb)
            line = next((number for frame, number in frames if frame.f_code.co_filename == str(item.path)), 0)
            summary = call.excinfo.exconly().partition("\n  ")[0]  # without the diff that pytest adds
            where = f" in line {line}" if line else ""
            self._run.failure = f"the test failed{where}: {summary}"
            if self._trial is not None and (disturbed := self._trial.call_in(self._run)):
                self._run.error_reported = self._errors.came_from(disturbed.id, call.excinfo.value)
        return report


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
