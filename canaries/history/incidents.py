"""``canaries/incidents.sqlite``: past alarms, the timelines of incidents, failed probes and the runs of jobs.

The event log and the probe log are rotated within minutes of a large outage, so they cannot keep these.
"""

from __future__ import annotations

import math
import sqlite3
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Final, Literal, NamedTuple

from canaries.history.series import Database, columns_of, select
from reports.rundir.vocabulary.alarms import Severity

FILE: Final = "incidents.sqlite"
RECOVERY: Final = "recovery"
"""The kind of the moment at which an incident that is over has ended."""
ALARMS_KEPT: Final = 200
FAILURES_KEPT: Final = 10
RUNS_KEPT: Final = 100
"""Of each endpoint, route or table."""

Topic = Literal["availability", "latency", "job", "data", "certificate", "monitor", "cluster", "burst"]
"""What an alarm is about. ``monitor`` is the canaries' own trouble, and ``cluster`` that of a cluster's parts. A
``burst`` of errors has fired no alarm."""

_SCHEMA: Final = """
CREATE TABLE IF NOT EXISTS alarms (
  endpoint TEXT, fired REAL, name TEXT, topic TEXT, severity TEXT, why TEXT, cleared REAL,
  first_failure REAL, recovery REAL, is_partial INTEGER DEFAULT 0, incident TEXT DEFAULT '',
  source TEXT DEFAULT '', part TEXT DEFAULT '',
  PRIMARY KEY (endpoint, fired, name)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS failures (
  endpoint TEXT, at REAL, operation TEXT, error TEXT, status INTEGER, answer TEXT,
  PRIMARY KEY (endpoint, at)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS timeline (
  at REAL, incident TEXT, kind TEXT, text TEXT, PRIMARY KEY (at, incident, kind, text)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS runs (
  job TEXT, ended REAL, began REAL, problem TEXT, PRIMARY KEY (job, ended)) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS firing ON alarms (name) WHERE cleared IS NULL;
CREATE INDEX IF NOT EXISTS ended ON alarms (cleared) WHERE cleared IS NOT NULL;
"""
_ADD_TIMES: Final = """
BEGIN;
ALTER TABLE alarms ADD COLUMN first_failure REAL;
ALTER TABLE alarms ADD COLUMN recovery REAL;
ALTER TABLE alarms ADD COLUMN is_partial INTEGER DEFAULT 0;
COMMIT;
"""
_REVISE: Final = """UPDATE alarms SET cleared = :cleared, first_failure = :first_failure, recovery = :recovery,
  is_partial = iif(source = '', :is_partial, min(is_partial, :is_partial)), incident = :incident
  WHERE name = :name AND cleared IS NULL"""
_ALIKE: Final = "endpoint = :endpoint AND topic = :topic AND source = :source AND part = :part"
_DROP_ALARMS: Final = f"""DELETE FROM alarms WHERE {_ALIKE} AND cleared IS NOT NULL AND fired NOT IN (
  SELECT fired FROM alarms WHERE {_ALIKE} ORDER BY fired DESC LIMIT {ALARMS_KEPT})"""
_PUT: Final = "REPLACE INTO alarms VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"
_DROP_RUNS: Final = f"""DELETE FROM runs WHERE job = ?1 AND ended NOT IN (
  SELECT ended FROM runs WHERE job = ?1 ORDER BY ended DESC LIMIT {RUNS_KEPT})"""
_DROP_FAILURES: Final = f"""DELETE FROM failures WHERE endpoint = ?1 AND at NOT IN (
  SELECT at FROM failures WHERE endpoint = ?1 ORDER BY at DESC LIMIT {FAILURES_KEPT})"""


class StoredAlarm(NamedTuple):
    """One firing of an alarm. Times are Unix seconds."""

    endpoint: str
    """Empty for an alarm on all of them together, on a source, or on the monitor."""
    fired: float
    name: str
    topic: Topic
    severity: Severity
    why: str
    cleared: float | None = None
    first_failure: float | None = None
    recovery: float | None = None
    """Neither is known of incidents that an earlier release has stored, nor of those on the monitor."""
    is_partial: bool = False
    """Whether only some of the probes or requests failed. Of a source's alarm, the history keeps the worst."""
    incident: str = ""
    """The id of its incident; empty if nobody was to be paged, or an earlier release has stored it."""
    source: str = ""
    """Whose customers it is about, if any."""
    part: str = ""
    """Their route or table, unless it is about all."""

    @property
    def began(self) -> float:
        return self.first_failure or self.fired

    @property
    def ended(self) -> float | None:
        """None while its alarm fires."""
        return self.cleared and max(self.began, self.recovery or self.cleared)


class FailedProbe(NamedTuple):
    """One failed probe of an endpoint, as it is stored."""

    endpoint: str
    at: float
    operation: str
    error: str
    status: int
    answer: str
    """The beginning of the response, with secrets masked; empty if it is not kept."""


class Moment(NamedTuple):
    """A line of an incident's timeline. One without an ``incident`` is of all that were open ``at`` that time."""

    at: float
    incident: str
    kind: str
    text: str


class JobRun(NamedTuple):
    """One run that a job has reported. ``began`` is None unless it has also reported its start."""

    job: str
    ended: float
    began: float | None
    problem: str


class AlarmLog(Database):
    """Writes to ``incidents.sqlite``. Its methods raise :class:`sqlite3.Error`."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory / FILE, _SCHEMA)
        self._flushed_changes = 0

    def _migrate(self, db: sqlite3.Connection) -> None:
        columns = columns_of(db, "alarms")
        if columns and "recovery" not in columns:
            db.executescript(_ADD_TIMES)
        for column in ("incident", "source", "part"):
            if columns and column not in columns:
                db.execute(f"ALTER TABLE alarms ADD COLUMN {column} TEXT DEFAULT ''")

    def add_alarm(self, incident: StoredAlarm) -> None:
        """Record that an alarm fires, or revise it if that is known."""
        if not self._db.execute(_REVISE, incident._asdict()).rowcount:
            self._db.execute(_PUT, incident)
            self._db.execute(_DROP_ALARMS, incident._asdict())

    def revise_alarm(self, incident: StoredAlarm) -> None:
        """Record the times of an alarm that fires, or has just cleared."""
        self._db.execute(_REVISE, incident._asdict())

    def correct(self, alarms: Sequence[StoredAlarm]) -> None:
        """Add or replace alarms that have cleared."""
        if alarms:
            with self._transaction() as db:
                db.executemany(_PUT, alarms)

    def add_failures(self, failures: Sequence[FailedProbe]) -> None:
        with self._transaction() as db:
            db.executemany("REPLACE INTO failures VALUES (?, ?, ?, ?, ?, ?)", failures)
            db.executemany(_DROP_FAILURES, {(failure.endpoint,) for failure in failures})

    def add_moments(self, moments: Sequence[Moment]) -> None:
        self._db.executemany("REPLACE INTO timeline VALUES (?, ?, ?, ?)", moments)

    def add_run(self, run: JobRun) -> None:
        self._db.execute("REPLACE INTO runs VALUES (?, ?, ?, ?)", run)
        self._db.execute(_DROP_RUNS, [run.job])

    def flush(self) -> None:
        """Make the changes so far survive a power cut. A sync for each would hold up the pages of a large outage."""
        if self._db.total_changes != self._flushed_changes:
            _, frames, copied = self._db.execute("PRAGMA wal_checkpoint(PASSIVE)").fetchone()
            if copied == frames:
                self._flushed_changes = self._db.total_changes

    def forget_before(self, oldest: float) -> None:
        """Delete what is older than the series, so that endpoints which were removed do not add up."""
        self._db.execute("DELETE FROM alarms WHERE cleared < ?", [oldest])
        self._db.execute("DELETE FROM failures WHERE at < ?", [oldest])
        self._db.execute("DELETE FROM timeline WHERE at < ?", [oldest])
        self._db.execute("DELETE FROM runs WHERE ended < ?", [oldest])


def read_alarms(directory: Path, endpoint: str | None = None, since: float = 0.0) -> list[StoredAlarm]:
    """The alarms of an endpoint, or all, that fire or have cleared since a time; the newest first."""
    query = "SELECT * FROM alarms WHERE (cleared IS NULL OR cleared >= ?)"
    if endpoint is None:
        rows = select(directory / FILE, f"{query} ORDER BY fired DESC", since)
    else:
        rows = select(directory / FILE, f"{query} AND endpoint = ? ORDER BY fired DESC", since, endpoint)
    return [StoredAlarm(*row) for row in rows]


def read_incident(directory: Path, incident: str) -> list[StoredAlarm]:
    """The alarms of an incident, the oldest first."""
    rows = select(directory / FILE, "SELECT * FROM alarms WHERE incident = ? ORDER BY fired", incident)
    return ended_with_incidents(directory, [StoredAlarm(*row) for row in rows])


def read_latest_incidents(directory: Path, count: int) -> list[list[StoredAlarm]]:
    """The alarms of each of the newest incidents."""
    latest = "SELECT incident FROM alarms WHERE incident != '' GROUP BY incident ORDER BY min(fired) DESC LIMIT ?"
    incidents = defaultdict(list)
    rows = select(directory / FILE, f"SELECT * FROM alarms WHERE incident IN ({latest}) ORDER BY fired", count)
    for alarm in ended_with_incidents(directory, [StoredAlarm(*row) for row in rows]):
        incidents[alarm.incident].append(alarm)
    return list(incidents.values())[::-1]


def ended_with_incidents(directory: Path, alarms: Sequence[StoredAlarm]) -> list[StoredAlarm]:
    """These alarms, of which none outlasts its incident. That of a rare route may wait for a success for days."""
    ends = dict(select(directory / FILE, "SELECT incident, at FROM timeline WHERE kind = ?", RECOVERY))

    def ended(alarm: StoredAlarm) -> StoredAlarm:
        end = ends.get(alarm.incident, math.inf)
        return alarm._replace(cleared=alarm.cleared or end, recovery=end) if end < (alarm.ended or math.inf) else alarm

    return list(map(ended, alarms))


def read_moments(directory: Path, incident: str, begin: float, end: float) -> list[Moment]:
    """Those of an incident, and those of all from this period."""
    query = "SELECT * FROM timeline WHERE incident = ? OR (incident = '' AND at BETWEEN ? AND ?)"
    return [Moment(*row) for row in select(directory / FILE, query, incident, begin, end)]


def read_runs(directory: Path, job: str) -> list[JobRun]:
    """The newest first."""
    rows = select(directory / FILE, "SELECT * FROM runs WHERE job = ? ORDER BY ended DESC", job)
    return [JobRun(*row) for row in rows]


def read_failures(directory: Path, endpoint: str) -> list[FailedProbe]:
    """The newest first."""
    rows = select(directory / FILE, "SELECT * FROM failures WHERE endpoint = ? ORDER BY at DESC", endpoint)
    return [FailedProbe(*row) for row in rows]


def last_failure(directory: Path) -> float | None:
    """When the newest failed probe was sent."""
    return next((at for (at,) in select(directory / FILE, "SELECT max(at) FROM failures")), None)
