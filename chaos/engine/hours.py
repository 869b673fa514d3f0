"""Working hours during which game days may run. Pure; times are Unix seconds."""

from __future__ import annotations

import re
from datetime import datetime, time, timedelta, tzinfo
from typing import NamedTuple
from zoneinfo import ZoneInfo

from blackstart._shared.documents.units import format_duration
from blackstart.errors import InputError

DAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
_DAYS = rf"(?:{'|'.join(DAYS)})(?:-(?:{'|'.join(DAYS)}))?"
_TIME = r"([01]?\d|2[0-3]|24(?=:00)):([0-5]\d)"
_FORM = re.compile(rf"({_DAYS}(?:,{_DAYS})*) +{_TIME}-{_TIME}(?: +(\S+))?", re.IGNORECASE)
HINT = "Write it like 'Mon-Fri 09:00-17:00' or 'Tue,Thu 10:00-12:00 Europe/Berlin'."


class Hours(NamedTuple):
    """The weekly time window of ``--hours``. Times count from midnight in time zone ``zone`` (None: local)."""

    days: frozenset[int]
    opens: timedelta
    closes: timedelta
    zone: tzinfo | None

    @classmethod
    def of(cls, text: str) -> Hours:
        """Parse an ``--hours`` value into weekdays, times and a time zone. Raises :class:`InputError`."""
        match = _FORM.fullmatch(text.strip())
        if match is None:
            raise InputError(f"--hours '{text}' is not understood", hint=HINT)
        days: set[int] = set()
        for span in match[1].lower().split(","):
            first, last = DAYS.index(span[:3]), DAYS.index(span[-3:])
            days.update((first + step) % 7 for step in range((last - first) % 7 + 1))
        opens, closes = (timedelta(hours=int(match[at]), minutes=int(match[at + 1])) for at in (2, 4))
        try:
            zone = ZoneInfo(match[6]) if match[6] else None
        except (KeyError, ValueError, OSError):
            raise InputError(f"--hours: there is no time zone '{match[6]}'", hint=HINT) from None
        return cls(frozenset(days), opens, closes + timedelta(days=closes < opens), zone)

    def next_slot(self, now: float, length_s: float) -> tuple[float, float]:
        """The earliest start at which ``length_s`` fits into the hours, and the closing time. Raises
        :class:`InputError` if it never fits."""
        today = datetime.combine(datetime.fromtimestamp(now, self.zone), time(), self.zone)
        for ahead in range(-1, 15):  # yesterday's night shift; next week's day may be the one that lacks an hour
            midnight = today + timedelta(days=ahead)
            begin, end = max(now, (midnight + self.opens).timestamp()), (midnight + self.closes).timestamp()
            if midnight.weekday() in self.days and begin + length_s <= end:
                return begin, end
        raise InputError(f"--hours are too short for a game day of {format_duration(length_s)}")
