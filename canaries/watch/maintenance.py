"""Defines a watch file's maintenance periods, in which alarms page nobody: once, or weekly in a time zone."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from datetime import datetime, time, timedelta
from fnmatch import fnmatchcase
from typing import Annotated, Final

from pydantic import AfterValidator, BeforeValidator, Field, model_validator

from blackstart.options import Strict
from canaries.notify.file import Seconds
from canaries.rules.objective import TimeZone, zone_named

DAYS: Final = ("monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday")
WEEK_S: Final = 7 * 86400
DURATION_MAX_S: Final = 366 * 86400


def _moment(value: object) -> str:
    text = re.sub(r" (\d:)", r" 0\1", str(value)).replace(" UTC", "Z")
    try:
        datetime.fromisoformat(text)
    except ValueError:
        raise ValueError(f"'{value}' is not understood: write 2027-03-14 02:00") from None
    return text


def _day_and_time(text: str) -> tuple[int, time]:
    if match := re.fullmatch(r"([a-z]{3,}),? +([01]?\d|2[0-3]):([0-5]\d)", text.lower()):
        for number, day in enumerate(DAYS):
            if f"{day}s".startswith(match[1]):
                return number, time(int(match[2]), int(match[3]))
    raise ValueError(f"'{text}' is not understood: write Sunday 02:00")


def _weekly(text: str) -> str:
    _day_and_time(text)
    return text


def is_chosen(patterns: Iterable[str], name: str, group: str) -> bool:
    """Whether one of these names, groups or patterns stands for an endpoint."""
    return any(pattern in (name, group) or fnmatchcase(name, pattern) for pattern in patterns if pattern)


class PlannedPeriod(Strict):
    """A time in which nobody is paged for some endpoints."""

    endpoints: list[str] = Field(default=["*"], min_length=1, description="names, groups, or patterns such as shop-*")
    start: Annotated[str, BeforeValidator(_moment)] | None = Field(default=None, description="once: 2027-03-14 02:00")
    every: Annotated[str, AfterValidator(_weekly)] | None = Field(default=None, description="or weekly: Sunday 02:00")
    duration: Seconds = Field(gt=0, le=DURATION_MAX_S, description="how long it lasts")
    time_zone: TimeZone = Field(default="UTC", description="such as Europe/Berlin")
    reason: str = Field(default="", max_length=200, description="for the dashboard; not on the status page")

    @model_validator(mode="after")
    def has_a_beginning_and_an_end(self) -> PlannedPeriod:
        if (self.start is None) == (self.every is None):
            raise ValueError("give either 'start' or 'every'")
        if self.every is not None and self.duration >= WEEK_S:
            raise ValueError("a weekly period of a week or more would never end")
        return self

    def next_begin(self, now: float) -> float | None:
        """That of its first occurrence that has not ended. Times are Unix seconds."""
        return next((begin for begin in self._begins_around(now) if now < begin + self.duration), None)

    def _begins_around(self, now: float) -> Iterator[float]:
        zone = zone_named(self.time_zone)
        if self.every is None:
            start = datetime.fromisoformat(str(self.start))
            yield start.replace(tzinfo=start.tzinfo or zone).timestamp()
            return
        day, at = _day_and_time(self.every)
        today = datetime.fromtimestamp(now, zone).date()
        for weeks in (-1, 0, 1):
            yield datetime.combine(today + timedelta(day - today.weekday(), weeks=weeks), at, zone).timestamp()
