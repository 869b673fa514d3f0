"""Computes the error budgets of a canary run: each objective's allowance, remaining budget and burn rate.

Time without data is no success: it adds nothing to a budget and is in no availability.
"""

from __future__ import annotations

import sqlite3
import threading
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Final

from pydantic import TypeAdapter, ValidationError

from canaries.history.series import COARSE_S, block_of, revision_of
from canaries.rules.account import Slice, Totals, WindowTotals, is_apart, seconds_watched, slices, source_slices
from canaries.rules.objective import DEFAULT, Objective
from canaries.sources.store import FILE as SOURCES
from reports.rundir import read_events
from reports.rundir.layout import replace_file

OBJECTIVES: Final = "canaries/objectives.json"
SERIES: Final = "canaries/series.sqlite"
BURN_S: Final = 3600.0
_STORED: Final = TypeAdapter(tuple[Objective, ...])
_READING: Final = threading.Lock()


@dataclass(frozen=True, slots=True)
class ErrorBudget:
    """The state of one objective's error budget. Times are Unix seconds; a figure without data is None."""

    objective: str
    az: str | None
    """The zone or endpoint; None: several together."""
    title: str
    """For people: the objective's ``displayName``, or its name."""
    target: float
    promise: str
    """``99.99 % over 30 days``."""
    since: float
    """The period's begin, or that of the first window with data (once that is gone, of its slice), if later."""
    watched_s: float
    availability: float | None
    allowed_s: float
    """The budget, in seconds of a full outage: its share of the time that was watched or is still to come."""
    spent_s: float
    left: float | None
    """1 is the whole budget; below 0 it is overdrawn."""
    burn_rate: float | None
    """Over the last :data:`BURN_S`; at 1 a budget lasts just its period."""
    read_only: tuple[str, ...] = ()
    """Those of its endpoints at which the canaries are not allowed to write."""
    source: str | None = None
    """Whose requests it is about, unless they are the canaries'. Then ``az`` is the group, such as a route."""


def store_objectives(directory: Path, objectives: Sequence[Objective] = ()) -> None:
    """Write ``objectives`` (the defaults if empty) to a run's directory, replacing earlier ones."""
    path = directory / OBJECTIVES
    path.parent.mkdir(exist_ok=True)
    replace_file(path, _STORED.dump_json(tuple(objectives or DEFAULT), by_alias=True, indent=1))


def budgets(
    directory: Path, now: float | None = None, objectives: Sequence[Objective] = (), read_only: Sequence[str] = ()
) -> list[ErrorBudget]:
    """Compute a run directory's error budgets as of ``now``, from its stored objectives unless others are given.

    Empty where the series or the objectives cannot be read, as in a game day's directory, which has no series.
    """
    now = time.time() if now is None else now
    series, stored = directory.resolve() / SERIES, directory / OBJECTIVES
    with _READING, suppress(OSError, sqlite3.Error, ValidationError):
        own = not objectives and stored.exists()
        text = stored.read_bytes() if own else _STORED.dump_json(tuple(objectives or DEFAULT), by_alias=True)
        books = _books(series, text, series.stat().st_ino, revision_of(series), now // 86400)
        books.catch_up(now)
        return [
            budget_of(objective, az, accounts.get(az, WindowTotals()), now, books.first, read_only)
            for objective, accounts in books.accounts
            for az in _places(objective, [az for az in accounts if az is not None])
        ]
    return []


class _Books:
    """Running error budget totals by objective and zone, read incrementally from one series database."""

    def __init__(self, series: Path, objectives: Sequence[Objective]) -> None:
        self.accounts = [(objective, defaultdict[str | None, WindowTotals](WindowTotals)) for objective in objectives]
        self._series = series
        self._newest = self._window_s = 0.0
        self.first: dict[float, float] = {}
        """When the oldest window that is kept began, by the end of its slice."""

    def catch_up(self, now: float) -> None:
        """Update the totals from new or changed time slices, including earlier ones if the clock was set back."""
        # Uptime and the counts of sources come a little after the canaries' windows.
        since = min(self._newest, now) - 2 * COARSE_S
        with _reading(self._series) as db:
            self._window_s = self._window_s or self._logged_window_s()
            watched = seconds_watched(db, since, self._window_s)
            self.first = self.first or self._first(db)
            for objective, accounts in self.accounts:
                for end, az, totals in self._slices(db, objective, since, watched):
                    accounts[az].add(end, totals)
        self._newest = max(watched, default=self._newest)

    def _slices(
        self, db: sqlite3.Connection, objective: Objective, since: float, watched: dict[float, float]
    ) -> Iterator[Slice]:
        if objective.selection is None:
            yield from slices(db, objective, since, watched)
            return
        # Without counts, or with those of an earlier release, it has no data.
        with suppress(sqlite3.OperationalError), _reading(self._series.with_name(SOURCES)) as of_sources:
            yield from source_slices(of_sources, objective, objective.selection, since)

    def _first(self, db: sqlite3.Connection) -> dict[float, float]:
        ends = [end for (end,) in db.execute("SELECT DISTINCT end FROM fine ORDER BY end LIMIT 2")]
        if not ends:
            return {}
        return {block_of(ends[0]): ends[0] - min([self._window_s, *(end - ends[0] for end in ends[1:])])}

    def _logged_window_s(self) -> float:
        """The window length logged at the canaries' last start."""
        events, _ = read_events(self._series.parents[1] / "events.jsonl")
        return next((float(event["window_s"]) for event in reversed(events) if "window_s" in event), COARSE_S)


@contextmanager
def _reading(path: Path) -> Iterator[sqlite3.Connection]:
    with closing(sqlite3.connect(f"{path.as_uri()}?mode=ro", uri=True, timeout=0.2)) as db:
        db.execute("BEGIN")  # all queries see the same windows
        yield db


@lru_cache(maxsize=2)
def _books(series: Path, objectives: bytes, inode: int, revision: int, day: float) -> _Books:
    """The cached error budget totals of a series database; rebuilt for a new or corrected file, and daily."""
    return _Books(series, _STORED.validate_json(objectives))


def _places(objective: Objective, seen: Sequence[str]) -> Sequence[str | None]:
    if not is_apart(objective):
        return [None]
    if objective.selection is not None:
        return [*sorted(seen)] or [None]
    return sorted(set(objective.az)) or sorted(seen)


def budget_of(
    objective: Objective,
    az: str | None,
    account: WindowTotals,
    now: float,
    first: dict[float, float],
    read_only: Sequence[str],
) -> ErrorBudget:
    (window,) = objective.time_window
    begin, end = window.period(now)
    since = min(now, max(begin, account.ends[0] - COARSE_S)) if account.ends else now
    # A rolling window that is not full yet has the rest before it: else the first error would overdraw it many times.
    to_come_s = since - begin if window.rolls else end - now
    totals, allowed = account.between(begin, now), 1 - objective.target
    if objective.selection is not None:
        read_only = ()
    lost, lately = _lost(objective, totals), _lost(objective, account.between(now - BURN_S, now))
    allowed_s, spent_s = allowed * (totals.watched_s + to_come_s), (lost or 0.0) * totals.watched_s
    return ErrorBudget(
        objective=objective.name,
        az=az,
        title=objective.display_name or objective.name,
        target=objective.target,
        promise=objective.promise,
        since=max(begin, first.get(account.ends[0], since)) if account.ends else since,
        watched_s=totals.watched_s,
        availability=None if lost is None else 1 - lost,
        allowed_s=allowed_s,
        spent_s=spent_s,
        left=None if lost is None else 1 - spent_s / allowed_s,
        burn_rate=None if lately is None else lately / allowed,
        read_only=tuple(name for name in read_only if az in (None, name) and name in (objective.az or read_only)),
        source=objective.source if objective.selection else None,
    )


def _lost(objective: Objective, totals: Totals) -> float | None:
    if objective.budgeting_method == "Occurrences":
        return totals.failed / totals.sent if totals.sent else None
    return totals.lost_s / totals.watched_s if totals.watched_s else None


def most_spent(found: Sequence[ErrorBudget], limit: int) -> Sequence[ErrorBudget]:
    """All budgets, or of too many to show those with the least left."""
    if len(found) <= limit:
        return found
    return sorted(found, key=lambda budget: 1.0 if budget.left is None else budget.left)[:limit]
