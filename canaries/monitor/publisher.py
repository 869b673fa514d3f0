"""Keeps the monitor's published data up to date: its endpoint catalog, the last failed probes, and the status page."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from canaries.alarms.watchdog import MISSED
from canaries.config import UNRECORDED
from canaries.history.actions import Action, read_actions
from canaries.history.catalog import FILE, Catalog
from canaries.history.incidents import FAILURES_KEPT, FailedProbe, Incident, Incidents
from canaries.monitor.canary_run import CanaryRun
from canaries.status.notes import standing_notes
from canaries.watch.file import StatusSettings
from reports.rundir import Probe
from reports.rundir.layout import replace_file

if TYPE_CHECKING:
    from canaries.status.page import StatusPage

FAILURES_S: Final = 5.0
NOTES_S: Final = 1.0
STATUS_S: Final = 30.0
ANSWER_S: Final = 60.0
"""A right answer counts for so much longer than a few intervals. By then an outage has fired its alarm."""


class Publisher:
    """Keeps the monitor's catalog of watched endpoints, their last failed probes and the status page up to date.

    ``warn`` gets the reason for which the status page cannot be written. Times are Unix seconds.
    """

    def __init__(self, canary_run: CanaryRun, incidents: Incidents, warn: Callable[[str], object]) -> None:
        self._directory = canary_run.run.canaries
        self._backlog = canary_run.backlog
        self._incidents = incidents
        self._warn = warn
        self._catalog: Catalog | None = None
        self._failures: dict[str, deque[FailedProbe]] = defaultdict(lambda: deque(maxlen=FAILURES_KEPT))
        self._answered: dict[str, float] = {}
        """When each endpoint last gave a right answer, if that was lately."""
        self._notes: list[Action] = []
        self._failures_at = self._notes_at = self._status_at = 0.0
        self._settings: StatusSettings | None = None
        self._page: StatusPage | None = None
        self._shown: object = None
        self._problem = ""
        self._thread = ThreadPoolExecutor(1, "status page")
        """Its directory may be on a network, and must not hold up alarms."""
        self._writing: Future[None] | None = None

    def watch(self, settings: StatusSettings | None) -> None:
        if settings == self._settings:
            return
        self._settings, self._page, self._shown = settings, None, None
        if settings is not None:
            from canaries.status.page import StatusPage  # only here, since it needs the templates

            self._page = StatusPage(Path(settings.directory).expanduser(), settings.title, self._directory)

    def take(self, probe: Probe, sent: float) -> None:
        name = probe.endpoint_az
        if probe.good:
            self._answered[name] = sent
        else:
            failure = FailedProbe(name, sent, probe.op, probe.error or "", probe.status, probe.answer or "")
            self._failures[name].append(failure)

    def publish(self, catalog: Catalog, firing: Sequence[Incident], now: float) -> None:
        self._mark_unrecorded()
        if catalog != self._catalog and self._backlog.attempt(partial(self._store_catalog, catalog)):
            self._catalog = catalog
        if abs(now - self._failures_at) >= FAILURES_S:
            self._failures_at = now
            self._backlog.attempt(self._store_failures)
        if self._writing is not None and self._writing.done():
            self._report(self._writing.exception())
            self._writing = None
        self._answered = {
            entry.name: sent
            for entry in catalog.endpoints
            if (sent := self._answered.get(entry.name, 0.0)) > now - ANSWER_S - MISSED * entry.interval_s
        }
        answering = set(self._answered)
        if self._page is not None and abs(now - self._notes_at) >= NOTES_S:
            self._notes_at = now
            self._notes = standing_notes(read_actions(self._directory), now)
        shown = (catalog, firing, answering, self._notes, [period.covers(now) for period in catalog.quiet])
        is_due = shown != self._shown or abs(now - self._status_at) >= STATUS_S
        if self._page is not None and self._writing is None and is_due:
            self._shown, self._status_at = shown, now
            self._writing = self._thread.submit(self._page.write, catalog, firing, answering, now)

    def close(self) -> None:
        self._backlog.attempt(self._store_failures)
        self._thread.shutdown()

    def _mark_unrecorded(self) -> None:
        """Keep the dashboard from showing old alarms as current."""
        with suppress(OSError):
            if self._backlog.problem:
                (self._directory / UNRECORDED).touch(exist_ok=False)
            else:
                (self._directory / UNRECORDED).unlink()

    def _store_catalog(self, catalog: Catalog) -> None:
        replace_file(self._directory / FILE, msgspec.json.encode(catalog))

    def _store_failures(self) -> None:
        if self._failures:
            self._incidents.add_failures([failure for failures in self._failures.values() for failure in failures])
            self._failures.clear()

    def _report(self, error: BaseException | None) -> None:
        problem = "" if error is None else f"the status page cannot be written: {error}"
        if problem not in ("", self._problem):
            self._warn(problem)
        self._problem = problem
