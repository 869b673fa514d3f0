"""Reads times as people write them: a moment such as ``2027-03-14 8pm``, or a recurrence such as ``Mon-Fri 02:00``."""

from __future__ import annotations

import re
from datetime import UTC, date, datetime, time, tzinfo
from functools import lru_cache
from typing import Final, NamedTuple

from cronsim import CronSim

DAYS: Final = ("sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday")
"""In the order in which cron numbers them."""
_SETS_OF_DAYS: Final = {
    **dict.fromkeys(("", "day", "daily"), "*"),
    **dict.fromkeys(("weekday", "weekdays"), "1-5"),
    **dict.fromkeys(("weekend", "weekends"), "6,0"),
}
_ORDINALS: Final = {"first": 1, "second": 2, "third": 3, "fourth": 4}
_FILLERS: Final = re.compile(r"\b(every|each|on|the|of|at)\b")
_MONTHLY: Final = re.compile(r"\bmonth(ly)?\b")
_CLOCK: Final = (
    r"(?P<hour>\d\d?)(?:[:.,h](?P<minute>\d\d)(?::(?P<second>\d\d(?:\.\d+)?))?)? ?(?:(?P<half>[ap])\.?m\.?)?"
    r" ?(?P<zone>utc|gmt|z|[+-]\d\d(?::?\d\d)?)?"
)
_MOMENT: Final = re.compile(rf"(?P<date>\d{{4}}-\d\d-\d\d)(?:(?:t|,? ){_CLOCK})?")
_RECURRENCE: Final = re.compile(rf"(?:(?P<days>.*?),? )?{_CLOCK}")


class Recurrence(NamedTuple):
    """A time of day on certain days."""

    days: tuple[str, ...]
    """Each is the last three fields of a cron expression: the day of the month, the month, and the day of the week."""
    at: time
    zone: tzinfo | None
    """Its own, if it names one."""

    @property
    def gap_max_s(self) -> int:
        """An upper bound on the time between two occurrences."""
        return 86400 * (1 if self.days == ("* * *",) else 35)

    def after(self, moment: datetime) -> datetime:
        """Its next occurrence. Both are times on the wall's clock, without a zone."""
        return _next_occurrence(self, moment)


@lru_cache(maxsize=16_384)  # the monitor asks the same all day
def _next_occurrence(recurrence: Recurrence, moment: datetime) -> datetime:
    at = recurrence.at
    return min(next(CronSim(f"{at.second} {at.minute} {at.hour} {days}", moment)) for days in recurrence.days)


def moment_in(text: str) -> datetime | None:
    """The date and time that all of ``text`` stands for. It has a zone only if the text names one."""
    match = _MOMENT.fullmatch(_tidy(text))
    if match is None:
        return None
    try:
        return datetime.combine(date.fromisoformat(match["date"]), _time_in(match))
    except ValueError:
        return None


@lru_cache(maxsize=4096)
def recurrence_in(text: str) -> Recurrence | None:
    """The recurrence that all of ``text`` stands for. A time of day alone recurs daily."""
    match = _RECURRENCE.fullmatch(_tidy(text))
    # The number in "monthly 15" is no hour, and the end of "02:00-04:00" no zone.
    if match is None or not (match["minute"] or match["half"]) or str(match["zone"])[0] in "+-":
        return None
    words = _FILLERS.sub(" ", match["days"] or "")
    try:
        at = _time_in(match)
        if _MONTHLY.search(words):
            days = _days_of_month(_MONTHLY.sub(" ", words).replace(",", " ").split())
        else:
            days = (f"* * {_days_of_week(_tidy(words))}",)
    except ValueError:
        return None
    return Recurrence(days, at.replace(tzinfo=None), at.tzinfo)


def _tidy(text: str) -> str:
    return " ".join(text.lower().split())


def _time_in(match: re.Match[str]) -> time:
    """The time of day in a match of ``_CLOCK``. Raises ValueError."""
    hour = int(match["hour"] or 0)
    if match["half"]:
        if not 1 <= hour <= 12:
            raise ValueError("no hour of a half day")
        hour = hour % 12 + (12 if match["half"] == "p" else 0)
    clock = f"{hour:02}:{match['minute'] or '00'}:{match['second'] or '00'}"
    if match["zone"] in ("utc", "gmt", "z"):
        return time.fromisoformat(clock).replace(tzinfo=UTC)
    return time.fromisoformat(clock + (match["zone"] or ""))


def _days_of_week(text: str) -> str:
    """Cron's field for ``daily``, ``sat,sun`` or ``fri-mon``. Raises ValueError."""
    if text in _SETS_OF_DAYS:
        return _SETS_OF_DAYS[text]
    text = re.sub(r"^weekly,? ", "", text)
    numbers = []
    for part in re.split(r"(?: and |[ ,&/])+", re.sub(r" ?[-–] ?| to ", "-", text)):
        first, dash, last = part.partition("-")
        begin, end = _day_number(first), _day_number(last if dash else first)
        numbers += [(begin + step) % 7 for step in range((end - begin) % 7 + 1)]
    return ",".join(map(str, sorted(set(numbers))))


def _day_number(word: str) -> int:
    for number, day in enumerate(DAYS):
        if len(word) >= 3 and f"{day}s".startswith(word):
            return number
    raise ValueError("no day of the week")


def _days_of_month(words: list[str]) -> tuple[str, ...]:
    """Cron's fields for ``15th``, ``last day`` or ``first sunday``; without words, the 1st. Raises ValueError."""
    which, *weekday = [word for word in words if word != "day"] or ["first"]
    if which == "last":
        return (f"* * {_day_number(' '.join(weekday))}L",) if weekday else ("L * *",)
    number = _ORDINALS.get(which) or int(re.sub(r"(st|nd|rd|th)$", "", which))
    if not 1 <= number <= (len(_ORDINALS) if weekday else 31):
        raise ValueError("no day of every month")
    if weekday:
        return (f"* * {_day_number(' '.join(weekday))}#{number}",)
    # Cron would skip a month that is too short. Its last day stands in.
    if number == 31:
        return ("L * *",)
    if number > 28:
        return (f"{number} * *", "L 2 *")
    return (f"{number} * *",)
