"""Selects the run directory that the dashboard shows and tails its files, which another process may be writing.

Anything may be missing, torn, damaged or new at any moment. What cannot be read is counted, and the page says so.
"""

from __future__ import annotations

import math
import os
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

import msgspec

from canaries.alarms.evaluation import ZONE
from canaries.dashboard.metrics import FollowedMetrics
from canaries.dashboard.monitor.strips import StripReader
from canaries.dashboard.own_monitor import Monitor, OwnMonitor
from canaries.dashboard.state import PageState
from canaries.dashboard.words import FileSigns, each_of, is_monitor, kind_of, zones_of
from canaries.history import game_days, incidents, places
from canaries.history import requests as store
from canaries.history.actions import read_actions
from canaries.history.series import StoredStretch, read_days
from canaries.history.silences import read_silences
from canaries.model import catalog
from canaries.model.config import OWNER, UNRECORDED
from canaries.model.practice import Proof, Round
from canaries.rules.budget import BUDGETS_PER_S, SERIES, budgets
from reports.judges.drill import secrecy
from reports.judges.drill.timeline import row_of_entry
from reports.rundir import Event, Plan, Probe, Verdict, entries
from reports.rundir.clock import boot_s
from reports.rundir.events import decode_event, is_a
from reports.rundir.playing import is_abortable
from reports.rundir.probes import parse_probe
from reports.rundir.tail import Tail
from reports.rundir.vocabulary.game_days import RunEvent

LAST_BYTES: Final = 4 << 20
"""Of files that are there already at most this much of their end is read: canaries may have been at it all week."""
EVENTS_LAST_BYTES: Final = 16 << 20
ALIVE_S: Final = 15.0
"""A directory that was written to within this time is a run that goes on."""
LINGER_S: Final = 330.0
"""A run that has been silent for so long makes way for one that goes on; no phase is silent for longer."""
VIRTUAL: Final = ("simulated", "embedded")
"""Runtimes whose game days are not on this machine's clocks."""
FIND_EVERY_S: Final = 1.0
STORES_EVERY_S: Final = 2.0
WAITED_FOR_MAX: Final = 50
"""For more endpoints and routes than this, alarms do not wait for the history, which is slow until it has its sums."""
INCIDENTS_MAX: Final = 20
PAST_EVERY_S: Final = 60.0
WEEK_S: Final = 7 * 86400.0
SIGNS: Final = (
    "events.jsonl",
    "verdict.json",
    f"canaries/{OWNER}",
    "canaries/series.sqlite",
    "canaries/series.sqlite-wal",
)
"""Files that only a run's controller writes or touches."""
NOT_LOAD: Final = ("sweep-", "progress.jsonl")
"""Files of the final reads, and of what they wait for, lie among those of the load."""

Heard = Callable[[Probe, PageState], object]

_plan = msgspec.json.Decoder(Plan).decode
_entry = msgspec.json.Decoder(entries.Entry).decode
_verdict = msgspec.json.Decoder(Verdict).decode


class Follower:
    """Tails the files of one run directory into the dashboard's state. ``heard`` is called with every probe.

    With ``is_secret``, the state never gets what the players of a hidden drill must not see.
    """

    def __init__(self, path: Path, heard: Heard = lambda probe, state: None, *, is_secret: bool = False) -> None:
        self.path = path
        self.out = path.resolve().parent
        """Where the run was told to record, and where silences are."""
        self._heard = heard
        self.state = PageState(secrecy.NAME if is_secret else path.name, is_secret=is_secret)
        self.age_s: float | None = None
        """Seconds since the controller's last heartbeat; None before the first poll."""
        self._events = Tail(path / "events.jsonl", EVENTS_LAST_BYTES)
        self._entries = Tail(path / entries.FILE)
        self._probes: dict[str, Tail] = {}
        self._load: dict[str, Tail] = {}
        self._verdict_at = 0
        self._versions: dict[Path, tuple[int, int, int]] = {}
        self.days: list[StoredStretch] = []
        """The last week, where a cluster's canaries have been left running."""
        self._strips = StripReader(path / SERIES)
        self._past_at = self._budgets_at = 0.0
        self._last_step = 0
        self._start_boot_s: float | None = None

    def look(self) -> None:
        """Update the state with what was written to the run's files since the last call."""
        self._read_plan()
        if self._has_changed(self.path / "canaries" / catalog.FILE):
            self.state.take_catalog(catalog.read_catalog(self.path / "canaries") or self.state.catalog)
        if not self.state.read_wall:
            # Canaries move a full log aside, and with it the history of their alarms.
            with closing(Tail(self.path / "events.1.jsonl", LAST_BYTES)) as earlier:
                for line in earlier.lines():
                    self._take_event(line)
        for line in self._events.lines():
            self._take_event(line)
        for line in self._entries.lines():
            with suppress(msgspec.DecodeError):
                self.state.shared_timeline.append(row_of_entry(_entry(line)))
        if self._start_boot_s is not None:
            for _, tail in self._tails("canaries", self._probes):
                for line in tail.lines():
                    self._take_probe(line)
            for az, tail in self._tails("load", self._load):
                for line in tail.lines():
                    self._take_load(az, line)
        self._read_verdict()
        self.age_s = self._age_s()
        if is_monitor(self.state):
            self._read_monitor()
        self._read_stores()

    def _read_monitor(self) -> None:
        """Read what sources and places say, the latest incidents, and what people have done."""
        records = self.path / "canaries"
        for number, step in store.read_steps(records / store.FILE, self._last_step).items():
            self._last_step = number
            self.state.take_step(step)
        if self._has_changed(records / f"{incidents.FILE}-wal") | self._has_changed(records / incidents.FILE):
            self.state.past_incidents = incidents.read_latest_incidents(records, INCIDENTS_MAX)
        if self._has_changed(records / f"{game_days.FILE}-wal") | self._has_changed(records / game_days.FILE):
            self.state.proofs, self.state.rounds = game_days.stored(records, Proof), game_days.stored(records, Round)
        self.state.places = places.read_places(records)
        self.state.actions = read_actions(records)
        self.state.silences = read_silences(self.out)

    def _read_stores(self) -> None:
        """Read budgets, source readings and the past; for a finished run, as of its end."""
        now = time.time()
        end = now if self.alive else now - (self.age_s or 0.0)
        if abs(now - self.state.read_wall) >= STORES_EVERY_S:
            self.state.read_wall = now
            self.state.readings = store.read_newest(self.path / "canaries" / store.FILE)
        if time.monotonic() >= self._budgets_at:
            self._budgets_at = math.inf
            if len(self.state.catalog.endpoints) + len(self.state.parts) > WAITED_FOR_MAX:
                threading.Thread(target=self._read_history, args=[end], name="history", daemon=True).start()
            else:
                self._read_history(end)

    def _read_history(self, end: float) -> None:
        try:
            if time.monotonic() >= self._past_at:
                self._read_past(end)
                self._past_at = time.monotonic() + PAST_EVERY_S
            self.state.budgets = budgets(self.path, end, read_only=self.state.read_only)
        finally:
            self._budgets_at = time.monotonic() + max(STORES_EVERY_S, len(self.state.budgets) / BUDGETS_PER_S)

    def _read_past(self, end: float) -> None:
        has_zones = each_of(self.state) == ZONE
        if has_zones:
            self.days = read_days(self.path / SERIES, end - WEEK_S)
        if is_monitor(self.state):
            self.state.strips = self._strips.read(zones_of(self.state), end, of_zones=has_zones)

    def _age_s(self) -> float | None:
        """Seconds since the run's last activity. Prefers its end event to file times, which copying may change."""
        if self.state.ended and self.state.zero_wall is not None and not self._virtual:
            return max(0.0, time.time() - self.state.zero_wall - self.state.t)
        return age_s(self.path)

    @property
    def _virtual(self) -> bool:
        plan = self.state.plan
        return plan is not None and plan.runtime in VIRTUAL and kind_of(self.state) != "canaries"

    def seen(self) -> FileSigns:
        """The current freshness and readability of the run's files."""
        unrecorded_s = None
        with suppress(OSError):
            unrecorded_s = max(0.0, time.time() - (self.path / "canaries" / UNRECORDED).stat().st_mtime)
        return FileSigns(self.now_s(), self.age_s, self.alive, self.unreadable, is_abortable(self.path), unrecorded_s)

    @property
    def unreadable(self) -> int:
        """The number of lines in the run's files that could not be parsed."""
        tails = [self._events, *self._probes.values(), *self._load.values()]
        return self.state.unreadable + sum(tail.skipped for tail in tails)

    @property
    def alive(self) -> bool:
        """Whether the run is in progress: no end event, and the files are fresh."""
        return not self.state.ended and self.age_s is not None and self.age_s < ALIVE_S

    def now_s(self) -> float:
        """Seconds since the run began: by the boot clock while it is running, else its last recorded time."""
        start = self._start_boot_s
        if start is None or not self.alive or self._virtual:
            return self.state.t
        now = boot_s() - start
        # A directory that was brought here from another machine has another boot clock.
        by_wall = self.state.zero_wall is not None and abs(time.time() - self.state.zero_wall - now) < 60
        return now if by_wall or self.state.t - 5 <= now <= self.state.t + 60 else self.state.t

    def close(self) -> None:
        for tail in [self._events, self._entries, *self._probes.values(), *self._load.values()]:
            tail.close()

    def _take_event(self, line: bytes) -> None:
        try:
            event = decode_event(line)
        except msgspec.DecodeError:
            self.state.unreadable += 1
            return
        if self._start_boot_s is None and isinstance(event.get("boot"), int | float):
            t = event.get("t")
            if isinstance(t, int | float):
                self._start_boot_s = float(event["boot"]) - float(t)
        visible = secrecy.public_event(event) if self.state.is_secret else event
        if visible is not None:
            self.state.take_event(visible)

    def _take_probe(self, line: bytes) -> None:
        assert self._start_boot_s is not None
        try:
            entry = parse_probe(line)
        except msgspec.DecodeError:
            self.state.unreadable += 1
            return
        if isinstance(entry, Probe):
            self.state.take_probe(entry, self._start_boot_s)
            self._heard(entry, self.state)

    def _take_load(self, az: str, line: bytes) -> None:
        assert self._start_boot_s is not None
        try:
            self.state.take_load(az, decode_event(line), self._start_boot_s)
        except msgspec.DecodeError:
            self.state.unreadable += 1

    def _tails(self, kind: str, tails: dict[str, Tail]) -> list[tuple[str, Tail]]:
        """Open a tail reader for each new ``<kind>/<az>.jsonl``, except rotated files; return all readers by zone."""
        for path in sorted((self.path / kind).glob("*.jsonl")):
            az = path.name.removesuffix(".jsonl")
            if az not in tails and "." not in az and not path.name.startswith(NOT_LOAD):
                tails[az] = Tail(path, LAST_BYTES)
        return sorted(tails.items())

    def _has_changed(self, path: Path) -> bool:
        """Whether a file was written since the last call, as at a reload of the watch file."""
        try:
            status = path.stat()
        except OSError:
            return False
        before = self._versions.get(path)
        self._versions[path] = (status.st_ino, status.st_mtime_ns, status.st_size)
        return before != self._versions[path]

    def _read_plan(self) -> None:
        if not self._has_changed(self.path / "plan.json") and self.state.plan is not None:
            return
        try:
            plan = _plan((self.path / "plan.json").read_bytes())
        except FileNotFoundError:
            return
        except (OSError, msgspec.DecodeError):
            self.state.unreadable = max(1, self.state.unreadable)
            return
        self.state.plan = secrecy.public_plan(plan) if self.state.is_secret else plan
        self._start_boot_s = plan.start_boot_s or self._start_boot_s

    def _read_verdict(self) -> None:
        path = self.path / "verdict.json"
        try:
            changed = path.stat().st_mtime_ns
            if changed == self._verdict_at:
                return
            self.state.verdict = _verdict(path.read_bytes())
            self._verdict_at = changed
        except (OSError, msgspec.DecodeError):
            return


class ShownRun:
    """Selects and follows the run that the dashboard shows: ``run``, or else its monitor or game day under ``runs``.

    A running monitor with a watch file keeps the page, unless it ``prefers_game_days``.
    ``cluster`` limits it to the runs of one cluster. Only with ``sees_secrets`` does it show a hidden drill's plan.
    """

    def __init__(
        self,
        runs: Path | None,
        run: Path | None = None,
        cluster: str | None = None,
        *,
        sees_secrets: bool = False,
        prefers_game_days: bool = False,
    ) -> None:
        self.runs = runs if run is None else None
        self.cluster = cluster
        self.metrics = FollowedMetrics()
        self.follower: Follower | None = None
        self._sees_secrets = sees_secrets
        self._prefers_game_days = prefers_game_days
        self._own_monitor = OwnMonitor()
        self._watch_files: dict[Path, str | None] = {}
        self._known: set[str] = set()
        self._find_at = 0.0
        if run is not None:
            self.show(run)

    def show(self, path: Path) -> None:
        if self.follower is not None:
            self.follower.close()
        self.follower = Follower(path, self.metrics.take, is_secret=self._must_hide(path))

    def _must_hide(self, path: Path) -> bool:
        return not self._sees_secrets and is_secret(path)

    def look(self) -> Follower | None:
        """Read new data of the shown run, switching runs if needed; return its follower, or None without a run."""
        if self.runs is not None and time.monotonic() >= self._find_at:
            self._find_at = time.monotonic() + FIND_EVERY_S
            self._find(self.runs)
        if self.follower is None:
            return None
        if self.follower.state.is_secret != self._must_hide(self.follower.path):
            self.metrics.skip_the_past()
            self.show(self.follower.path)
        self.follower.look()
        self.metrics.look(self.follower.state, watched=self.follower.alive)
        return self.follower

    def _find(self, runs: Path) -> None:
        there = [path for path in run_directories(runs) if self._ours(path)]
        monitors = self._monitors(there)
        own = self._own_monitor.choose(monitors.values())
        others = {path for path, monitor in monitors.items() if monitor != own}
        shown = self.follower and self.follower.path
        if own is not None and (shown in others or self._keeps_page(own)):
            if shown != runs / own.directory:
                self.show(runs / own.directory)
            self._known.update(path.name for path in there)
        else:
            self._follow_latest([path for path in there if path not in others])

    def _keeps_page(self, own: Monitor) -> bool:
        return own.is_running and bool(own.watch_file) and not self._prefers_game_days

    def _monitors(self, there: list[Path]) -> dict[Path, Monitor]:
        monitors = {}
        for path in there:
            if path not in self._watch_files:
                self._watch_files[path] = _watch_file_of(path)
            if (watch_file := self._watch_files[path]) is not None:
                monitors[path] = Monitor(path.name, watch_file, goes_on(path) and not _has_ended(path))
        return monitors

    def _follow_latest(self, there: list[Path]) -> None:
        fresh = [path for path in there if path.name not in self._known]
        self._known.update(path.name for path in there)
        if (shown := self.follower) is not None:
            fresh = [path for path in fresh if path.name > shown.path.name]
            if not fresh and (shown.age_s is None or shown.age_s > LINGER_S):
                fresh = [path for path in there if path != shown.path and goes_on(path)]
        if not fresh:
            return
        # A run that goes on is of more interest than one that is over, a later one than an earlier.
        self.show(max(fresh, key=lambda path: (goes_on(path), path.name)))

    def _ours(self, path: Path) -> bool:
        return self.cluster is None or cluster_of(path) == self.cluster


def run_directories(runs: Path) -> list[Path]:
    """Directories with an event log, sorted by name and hence by time."""
    try:
        return sorted(path for path in runs.iterdir() if path.is_dir() and (path / "events.jsonl").exists())
    except OSError:
        return []


def cluster_of(path: Path) -> str:
    """Which cluster a run was on, by the first line of its events; empty where that does not say."""
    begin = _first_event(path)
    return str(begin.get("cluster") or "") if begin else ""


def is_secret(path: Path) -> bool:
    """Whether a run is a hidden drill that has neither been revealed nor judged."""
    if not _is_hidden(path) or (path / "verdict.json").exists():
        return False
    return all(entry.mark != "reveal" for entry in entries.read_entries(path))


def _is_hidden(path: Path) -> bool:
    """Either file may be the first that can be read, and each has secrets."""
    if event := _first_event(path):
        return bool(event.get("hidden"))
    try:
        return secrecy.is_hidden(_plan((path / "plan.json").read_bytes()))
    except (OSError, msgspec.DecodeError):
        return False


def _first_event(path: Path) -> Event | None:
    try:
        with (path / "events.jsonl").open("rb") as file:
            return decode_event(file.readline(1 << 16))
    except (OSError, msgspec.DecodeError):
        return None


def _watch_file_of(path: Path) -> str | None:
    """The watch file of canaries, which store their plan first. Empty if they have none; None for a game day."""
    if "-canaries-" not in path.name:
        return None
    try:
        plan = _plan((path / "plan.json").read_bytes())
    except (OSError, msgspec.DecodeError):
        return None
    if "canaries" not in plan.tags:
        return None
    return str(plan.extra.get("watch_file") or "")


def _has_ended(path: Path) -> bool:
    """Whether the last event of canaries is their end."""
    try:
        with (path / "events.jsonl").open("rb") as file:
            size = file.seek(0, os.SEEK_END)
            file.seek(max(0, size - 1024))
            event = decode_event(file.readlines()[-1])
    except (OSError, IndexError, msgspec.DecodeError):
        return False
    return is_a(event, RunEvent) and event.get("state") == "end"


def goes_on(path: Path) -> bool:
    """Whether a run is still being written and has no verdict."""
    return not (path / "verdict.json").exists() and (age := age_s(path)) is not None and age < ALIVE_S


def age_s(path: Path) -> float | None:
    """Seconds since the controller's last heartbeat; None if there never was one.

    Writes by canaries and load do not count: they may outlive the controller.
    """
    newest = 0.0
    for file in (path / name for name in SIGNS):
        try:
            newest = max(newest, file.stat().st_mtime)
        except OSError:
            continue
    return max(0.0, time.time() - newest) if newest else None
