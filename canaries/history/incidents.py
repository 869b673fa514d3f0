"""``canaries/incidents.sqlite``: the past alarms and the last failed probes of each endpoint.

The event log and the probe log are rotated within minutes of a large outage, so they cannot keep these.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from pathlib import Path
from typing import Final, Literal, NamedTuple

from canaries.history.catalog import Severity
from canaries.history.series import Database, columns_of, select

FILE: Final = "incidents.sqlite"
ALARMS_KEPT: Final = 200
FAILURES_KEPT: Final = 10
"""Of each endpoint."""

Topic = Literal["availability", "latency", "data", "certificate", "monitor"]
"""What an alarm is about. ``monitor`` is the canaries' own trouble."""

_SCHEMA: Final = """
CREATE TABLE IF NOT EXISTS alarms (
  endpoint TEXT, fired REAL, name TEXT, topic TEXT, severity TEXT, why TEXT, cleared REAL,
  first_failure REAL, recovery REAL, is_partial INTEGER DEFAULT 0,
  PRIMARY KEY (endpoint, fired, name)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS failures (
  endpoint TEXT, at REAL, operation TEXT, error TEXT, status INTEGER, answer TEXT,
  PRIMARY KEY (endpoint, at)) WITHOUT ROWID;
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
  is_partial = :is_partial WHERE name = :name AND cleared IS NULL"""
_DROP_ALARMS: Final = f"""DELETE FROM alarms WHERE endpoint = ?1 AND cleared IS NOT NULL AND fired NOT IN (
  SELECT fired FROM alarms WHERE endpoint = ?1 ORDER BY fired DESC LIMIT {ALARMS_KEPT})"""
_DROP_FAILURES: Final = f"""DELETE FROM failures WHERE endpoint = ?1 AND at NOT IN (
  SELECT at FROM failures WHERE endpoint = ?1 ORDER BY at DESC LIMIT {FAILURES_KEPT})"""


class Incident(NamedTuple):
    """One firing of an alarm. Times are Unix seconds."""

    endpoint: str
    """Empty for an alarm on all of them together, or on the monitor."""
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
    """Whether only some of the probes failed."""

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


class Incidents(Database):
    """Writes alarms and failed probes to ``incidents.sqlite``. Its methods raise :class:`sqlite3.Error`."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory / FILE, _SCHEMA)
        self._flushed_changes = 0

    def _migrate(self, db: sqlite3.Connection) -> None:
        columns = columns_of(db, "alarms")
        if columns and "recovery" not in columns:
            db.executescript(_ADD_TIMES)

    def add_alarm(self, incident: Incident) -> None:
        """Record that an alarm fires, unless that is known."""
        if not self._db.execute("SELECT 1 FROM alarms WHERE name = ? AND cleared IS NULL", [incident.name]).fetchone():
            self._db.execute("REPLACE INTO alarms VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", incident)
            self._db.execute(_DROP_ALARMS, [incident.endpoint])

    def revise_alarm(self, incident: Incident) -> None:
        """Record the times of an alarm that fires, or has just cleared."""
        self._db.execute(_REVISE, incident._asdict())

    def correct(self, stored: Sequence[Incident], deleted: Sequence[Incident]) -> None:
        """Add or replace incidents that have ended, and delete those that were none."""
        if stored or deleted:
            with self._transaction() as db:
                db.executemany("REPLACE INTO alarms VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)", stored)
                db.executemany(
                    "DELETE FROM alarms WHERE (endpoint, fired, name) = (?, ?, ?)", [one[:3] for one in deleted]
                )

    def add_failures(self, failures: Sequence[FailedProbe]) -> None:
        with self._transaction() as db:
            db.executemany("REPLACE INTO failures VALUES (?, ?, ?, ?, ?, ?)", failures)
            db.executemany(_DROP_FAILURES, {(failure.endpoint,) for failure in failures})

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


def read_incidents(directory: Path, endpoint: str | None = None, since: float = 0.0) -> list[Incident]:
    """The alarms of an endpoint, or all, that fire or have cleared since a time; the newest first."""
    query = "SELECT * FROM alarms WHERE (cleared IS NULL OR cleared >= ?)"
    if endpoint is None:
        rows = select(directory / FILE, f"{query} ORDER BY fired DESC", since)
    else:
        rows = select(directory / FILE, f"{query} AND endpoint = ? ORDER BY fired DESC", since, endpoint)
    return [Incident(*row) for row in rows]


def read_failures(directory: Path, endpoint: str) -> list[FailedProbe]:
    """The newest first."""
    rows = select(directory / FILE, "SELECT * FROM failures WHERE endpoint = ? ORDER BY at DESC", endpoint)
    return [FailedProbe(*row) for row in rows]
