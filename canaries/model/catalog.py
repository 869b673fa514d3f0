"""Defines ``canaries/catalog.json``, which lists what is watched, and the periods in which nobody is paged.

The monitor keeps it up to date.

Directories of game days and of earlier releases have none.
"""

from __future__ import annotations

from pathlib import Path
from typing import Final, Literal

import msgspec

FILE: Final = "catalog.json"


class Entry(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The description of one watched endpoint in ``catalog.json``: its watch file settings, besides how to probe it."""

    name: str
    url: str = ""
    """Without its query and its variables."""
    title: str = ""
    group: str = ""
    labels: dict[str, str] = {}
    public: bool = False
    """Whether the status page shows it. If so, it has a title."""
    interval_s: float = 1.0
    latency_ms: float | None = None
    """Its objective, if it has one."""
    targets: str = ""
    """The target file whose game days disturb it."""
    failures: int | None = None
    """So many in a row fire its alarm, if the user has chosen a number."""
    has_windows: bool = True
    is_job: bool = False
    service: str = ""


class SourceEntry(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The description of one source of customers' requests."""

    name: str
    kind: str = ""
    service: str = ""
    title: str = ""
    public: bool = False

    @property
    def called(self) -> str:
        return self.title or self.name


class QuietPeriod(msgspec.Struct, frozen=True, kw_only=True):
    """A time in which nobody is paged for some endpoints. Times are Unix seconds."""

    kind: Literal["maintenance", "silence"]
    """The probes of maintenance count for no availability and no budget. Those of a silence do."""
    begin: float
    end: float
    endpoints: tuple[str, ...]
    reason: str
    """For the team. The status page never shows it."""

    def covers(self, now: float) -> bool:
        return self.begin <= now < self.end


class AlarmEntry(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The description of an alarm that can fire. A name that ends with ``*`` stands for one of each route or table."""

    name: str
    labels: dict[str, str]
    digest: str
    """Of its rule."""
    systems: tuple[str, ...] = ()
    """The target files of the endpoints that it is about."""
    can_be_practice: bool = True
    flaw: str = ""
    """Why it can never fire after all."""


class Catalog(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of ``catalog.json``: the watched endpoints, sources and quiet periods."""

    schema: int = 1
    endpoints: tuple[Entry, ...] = ()
    quiet: tuple[QuietPeriod, ...] = ()
    """Those that have not ended, by their begin. Of a weekly one, only the next."""
    sources: tuple[SourceEntry, ...] = ()
    parts: tuple[str, ...] = ()
    """Those of a cluster that have alarms, and the schedules of game days."""
    alarms: tuple[AlarmEntry, ...] = ()
    disabled: tuple[str, ...] = ()
    """Patterns for the names of built-in alarms."""

    @property
    def public(self) -> dict[str, str]:
        """The titles of the endpoints and sources that customers see, by name."""
        entries: list[Entry | SourceEntry] = [*self.sources, *self.endpoints]
        return {entry.name: entry.title for entry in entries if entry.public}


def read_catalog(directory: Path) -> Catalog | None:
    """That of a run's directory ``canaries``; None if it has none that can be read."""
    try:
        return msgspec.json.decode((directory / FILE).read_bytes(), type=Catalog)
    except (OSError, msgspec.DecodeError):
        return None
