"""Keeps firing alarms and undelivered notifications across restarts, in ``canaries/outbox.sqlite``.

Memory holds everything, so that paging never depends on the disk. A thread copies the changes to the file, as many in
one synced transaction as have come since the last. After an error, it tries to write the whole state until that works,
and meanwhile keeps it in a spare file.
"""

from __future__ import annotations

import json
import sqlite3
import threading
import time
from collections import OrderedDict, UserDict
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, Final

import msgspec

from canaries.notify.episodes import Notice
from canaries.notify.spare import Spare

FILE: Final = "outbox.sqlite"
RETRY_S: Final = 5.0
SPARE_PAUSE_S: Final = 0.25
"""The least time between two copies of the whole state in the spare file."""
PATIENCE_S: Final = 2.0
"""How long a page waits for a disk that hangs."""
SCHEMA: Final = "CREATE TABLE IF NOT EXISTS notices (list TEXT, key TEXT, notice TEXT, UNIQUE (list, key))"
KEYS: Final = "SELECT json_extract(value, '$[0]'), json_extract(value, '$[1]')"
DELETE: Final = f"DELETE FROM notices WHERE (list, key) IN ({KEYS} FROM json_each(?))"
PUT: Final = f"REPLACE INTO notices {KEYS}, json_extract(value, '$[2]') FROM json_each(?)"
Change = tuple[str, str, Notice | None]
"""A list's name, a key, and the new notification; None deletes."""


class StoredNotices(UserDict[str, Notice]):
    """A named list of notifications by key, oldest first, which passes each of its changes to ``record``."""

    def __init__(self, name: str, record: Callable[[Change], None]) -> None:
        self.data = OrderedDict()  # a dict gets slow at finding its first key when keys are deleted from its front
        self._name = name
        self._record = record

    def __setitem__(self, key: str, notice: Notice) -> None:
        self.data[key] = notice
        self._record((self._name, key, notice))

    def __delitem__(self, key: str) -> None:
        del self.data[key]
        self._record((self._name, key, None))


class Store:
    """Keeps lists of notifications in a file, or only in memory if there is no ``path``."""

    def __init__(self, path: Path | None = None, warn: Callable[[str], object] = lambda text: None) -> None:
        self.lock = threading.RLock()
        """Guards all lists. Changes that are made while it is held are stored together or not at all."""
        self.restored = False
        """Whether the state of earlier canaries was read."""
        self._path = path
        self._warn = warn
        self._changed = threading.Condition(self.lock)
        self._lists: dict[str, StoredNotices] = {}
        self._changes: list[Change] = []
        self._recorded = self._saved = 0
        self._failing = self._hanging = self._damaged = self._closed = False
        self._writer = threading.Thread(target=self._keep_writing, args=(path,), name="outbox", daemon=True)
        self._earlier = self._read(path) if path else {}

    def notices(self, name: str) -> StoredNotices:
        """The list of this name. Lists that nobody asks for before :meth:`start` are deleted."""
        if name not in self._lists:
            self._lists[name] = StoredNotices(name, self._record)
            self._lists[name].update(self._earlier.pop(name, {}))
        return self._lists[name]

    def start(self) -> None:
        """Start writing to the file."""
        self._earlier.clear()
        if self._path:
            self._writer.start()

    def wait_until_saved(self) -> None:
        """Wait until all changes so far are on the disk, unless the disk fails or hangs."""
        with self._changed:
            wanted = self._recorded
            if not self._changed.wait_for(lambda: self._saved >= wanted or self._failing or self._hanging, PATIENCE_S):
                self._hanging = True

    def close(self) -> None:
        """Write the last changes and close the file; idempotent."""
        with self._changed:
            self._closed = True
            self._changed.notify_all()
        if self._writer.is_alive():
            self._writer.join(RETRY_S)

    def _record(self, change: Change) -> None:
        if self._path:
            with self._changed:
                self._changes.append(change)
                self._recorded += 1
                self._changed.notify_all()

    def _read(self, path: Path) -> dict[str, dict[str, Notice]]:
        lists: dict[str, dict[str, Notice]] = {}
        try:
            rows = _stored_rows(path)
            if rows is None:
                return {}
            for name, key, fields in rows:
                lists.setdefault(name, {})[key] = Notice(**{"severity_is_label": False, **fields})
        except (OSError, sqlite3.Error, ValueError, TypeError) as error:
            self._damaged = True
            self._say(f"{FILE} cannot be read ({error}); notifications are recovered from the event log")
            return {}
        self.restored = True
        return lists

    def _keep_writing(self, path: Path) -> None:
        while True:
            is_last_try = self._closed
            try:
                if self._damaged:
                    _set_aside(path)
                    self._damaged = False
                with closing(_connect(path)) as db:
                    self._write_until_closed(db, Spare(path))
                return
            except (OSError, sqlite3.Error) as error:
                # A full or failing disk raises a subclass, and leaves the file as it was.
                self._damaged |= type(error) is sqlite3.DatabaseError
                if not self._failing:
                    self._say(f"{FILE} cannot be written ({error}); notifications are sent from memory")
            self._write_spare(Spare(path), time.monotonic() + RETRY_S)
            if is_last_try:
                return

    def _write_spare(self, spare: Spare, until_s: float) -> None:
        """Copy all lists to the spare file, and again after changes, until it is time to try the database."""
        while True:
            with self._changed:
                self._changes.clear()
                state = self._whole_state()
            spare.write(json.dumps(msgspec.to_builtins(state)).encode())
            with self._changed:
                self._failing = True
                self._changed.notify_all()
                self._changed.wait_for(lambda: self._closed, min(SPARE_PAUSE_S, RETRY_S))
                self._changed.wait_for(lambda: self._changes or self._closed, until_s - time.monotonic())
                if self._closed or time.monotonic() >= until_s:
                    return

    def _whole_state(self) -> list[Change]:
        return [(name, *item) for name, notices in self._lists.items() for item in notices.items()]

    def _write_until_closed(self, db: sqlite3.Connection, spare: Spare) -> None:
        """Replace the file's content with all lists, and then write their changes as they come."""
        db.executescript(f"PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; BEGIN; {SCHEMA}; DELETE FROM notices")
        with self._changed:
            self._changes = self._whole_state()
        is_first = True
        while True:
            with self._changed:
                changes, self._changes = self._changes, []
                recorded = self._recorded
            _commit(db, changes)
            if is_first:
                spare.erase()
                is_first = False
            if self._failing:
                self._say(f"{FILE} is written again")
            with self._changed:
                self._saved = recorded
                self._failing = self._hanging = False
                self._changed.notify_all()
                self._changed.wait_for(lambda: self._changes or self._closed)
                if not self._changes:
                    return

    def _say(self, text: str) -> None:
        with suppress(OSError):  # the terminal may be a file on the same disk
            self._warn(text)


def _stored_rows(path: Path) -> list[Any] | None:
    """The list, key and fields of each notification; None if nothing was ever stored. A spare copy is the newer one."""
    if copy := Spare(path).read():
        return list(json.loads(copy))
    if not path.exists():
        return None
    with closing(_connect(path)) as db:
        if not db.execute("SELECT 1 FROM sqlite_master").fetchall():
            return None
        return [(name, key, json.loads(text)) for name, key, text in db.execute("SELECT * FROM notices ORDER BY rowid")]


def _connect(path: Path) -> sqlite3.Connection:
    db = sqlite3.connect(path)
    # With this, the write-ahead log needs no index file, for which a full disk would have no room.
    db.execute("PRAGMA locking_mode=EXCLUSIVE")
    return db


def _commit(db: sqlite3.Connection, changes: list[Change]) -> None:
    """Write changes in two statements. After each statement, this thread must wait for its turn to run Python again."""
    latest: dict[tuple[str, str], Notice | None] = {}
    for name, key, notice in changes:
        latest.pop((name, key), None)  # what is added again goes to the end
        latest[name, key] = notice
    deleted = [place for place, notice in latest.items() if notice is None]
    rows = [(*place, msgspec.to_builtins(notice)) for place, notice in latest.items() if notice is not None]
    db.execute(DELETE, [json.dumps(deleted)])
    db.execute(PUT, [json.dumps(rows)])
    db.commit()


def _set_aside(path: Path) -> None:
    for ending in ("-wal", ""):
        with suppress(FileNotFoundError):
            Path(f"{path}{ending}").replace(f"{path}.damaged{ending}")
