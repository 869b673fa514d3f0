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
from typing import Any, cast

import pytest
from _pytest.runner import runtestprotocol

from blackstart.errors import InputError
from blackstart.sweep.origins import Origins
from blackstart.sweep.pytest_report import attach, marker_of, show_progress
from blackstart.sweep.runs import Origin, Run, Trial, recording, timeout_for
from blackstart.sweep.search import Outcome, Sweep
from blackstart.testing import BlackstartError, Database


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
        self._start: dict[str, Any] = {}
        self._run = Run()
        self._trial: Trial | None = None
        self._timeout_s = 0.0
        """0 in a test's first run."""
        with suppress(ImportError):  # without botocore, calls are swept without their lines
            from botocore.handlers import BUILTIN_HANDLERS

            # A waiter that finds a table still being created sleeps for 20 s, and would do so in each rerun.
            settle = ("after-call.dynamodb.CreateTable", lambda **_: database.settle())
            for handler in (("before-send", self._origins), settle):
                BUILTIN_HANDLERS.append(handler)
                config.add_cleanup(partial(BUILTIN_HANDLERS.remove, handler))

    def pytest_runtest_protocol(self, item: pytest.Item, nextitem: pytest.Item | None) -> bool:
        skip, accepted = marker_of(item)
        item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
        self._start, self._timeout_s = self._database.snapshot(), 0.0
        faults = self._database.faults_injected
        reports = self._play(item, None)
        if self._run.calls and not skip:
            if not all(report.passed for report in reports):
                outcome = Outcome(gap="it does not pass without a fault")
            elif faults != self._database.faults_injected:
                outcome = Outcome(gap="it injects faults of its own")
            else:
                outcome = self._search(item, reports[1].duration)
            attach(reports[1], outcome, accepted)
        rest = pytest.CallInfo.from_call(partial(item.session._setupstate.teardown_exact, nextitem), "teardown")
        if rest.excinfo is not None:
            reports[-1] = pytest.TestReport.from_item_and_call(item, rest)
        for report in reports:
            item.ihook.pytest_runtest_logreport(report=report)
        item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
        return True

    def _search(self, item: pytest.Item, usual_s: float) -> Outcome:
        def rerun(trial: Trial | None) -> Run:
            self._database.restore(self._start)
            self._play(item, trial)
            return self._run

        if cancel := getattr(item.ihook, "pytest_timeout_cancel_timer", None):
            cancel(item=item)  # pytest-timeout's limit is meant for one run
        self._timeout_s = timeout_for(usual_s)
        try:
            end = self._database.snapshot()
            outcome = self._sweep.search(self._run, rerun, partial(show_progress, item.config))
            self._database.restore(end)  # later tests may build on it
        except BlackstartError as error:
            outcome = Outcome(gap=f"its tables cannot be restored: {error}")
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
        try:
            with recording(self._database, self._trial, self._run), _timeout(self._timeout_s):
                return (yield)
        finally:
            self._run.calls = [it._replace(origin=self._origins.by_id.get(it.id, Origin())) for it in self._run.calls]

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self, item: pytest.Item, call: pytest.CallInfo[None]) -> Generator[None, Any, Any]:
        report = yield  # first, because unittest's failures get into ``call`` only now
        if call.excinfo is not None and not self._run.failure:
            frames = walk_tb(call.excinfo.tb)
            line = next((number for frame, number in frames if frame.f_code.co_filename == str(item.path)), 0)
            summary = call.excinfo.exconly().partition("\n  ")[0]  # without the diff that pytest adds
            self._run.failure = f"the test failed{f' in line {line}' if line else ''}: {summary}"
            error = call.excinfo.errisinstance(Exception) and not call.excinfo.errisinstance(AssertionError)
            if error and self._trial is not None:
                self._run.error_reported = self._trial.call.origin.statement in (0, line)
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
