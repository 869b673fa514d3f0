"""A test case in an alarm rules file: a sequence of windows, and the alarms expected to be firing after each."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import Annotated, Any, Final, TypeVar

from pydantic import AfterValidator, BeforeValidator, Field, WithJsonSchema

from blackstart._shared.documents.plain import Seconds
from blackstart._shared.documents.units import parse_duration
from blackstart.options import Strict
from canaries.model.operations import PROBE_NAMES

WINDOWS_MAX: Final = 400_000
"""More than a year of them, five minutes each."""
_TIMES: Final = r"(?:\*([1-9]\d{0,5}))?"
_SHARE: Final = rf"(_|\d+(?:\.\d+)?%?){_TIMES}"
_TIME: Final = rf"(\d+(?:\.\d+)?m?s){_TIMES}"
_STATE: Final = rf"(on|off){_TIMES}"
_PLACE: Final = re.compile(rf"[^/\s]+(?:/({'|'.join(PROBE_NAMES)}))?")
T = TypeVar("T")
Runs = tuple[tuple[T, int], ...]
"""Values, and how many times each comes."""


def _share(text: str) -> float | None:
    share = float(text.rstrip("%")) / (100 if text.endswith("%") else 1) if text != "_" else None
    if share is not None and share > 1:
        raise ValueError(f"{text} is not an availability: write 0.9 or 90%, and _ for no data")
    return share


def _shares(value: Any) -> Runs[float | None]:
    return tuple((_share(one), count) for one, count in _runs(value, _SHARE, "1*20 0.5*3 _*2: availability by window"))


def _times_ms(value: Any) -> Runs[float]:
    runs = _runs(value, _TIME, "20ms*3 1.5s*4: latency by window")
    return tuple((round(parse_duration(text) * 1000, 3), count) for text, count in runs)


def _states(value: Any) -> Runs[bool]:
    return tuple((one == "on", count) for one, count in _runs(value, _STATE, "off*4 on*6 off"))


def _runs(value: Any, token: str, form: str) -> Iterator[tuple[str, int]]:
    if isinstance(value, bool):
        value = "on" if value else "off"
    words = str(value).split()
    found = [re.fullmatch(token, word) for word in words]
    if not words or None in found:
        raise ValueError(f"'{value}' is not understood: write {form}")
    if sum(int(match[2] or 1) for match in found if match) > WINDOWS_MAX:
        raise ValueError(f"more than {WINDOWS_MAX:,} windows, the limit")
    return ((match[1], int(match[2] or 1)) for match in found if match)


def _place(name: str) -> str:
    if not _PLACE.fullmatch(name):
        raise ValueError(
            f"'{name}' is not understood: write b, or b/put for one operation alone ({', '.join(PROBE_NAMES)})"
        )
    return name


def _window(value: float) -> float:
    if not 0.1 <= value <= 86400:
        raise ValueError("a window lasts between 100ms and 1d")
    return value


def _text(token: str, alone: dict[str, Any]) -> WithJsonSchema:
    """The JSON schema of a series: a string of tokens, or a single value, which YAML does not parse as a string."""
    return WithJsonSchema({"anyOf": [{"type": "string", "pattern": rf"^\s*{token}(\s+{token})*\s*$"}, alone]})


Shares = Annotated[
    Runs[float | None], BeforeValidator(_shares), _text(_SHARE, {"type": "number", "minimum": 0, "maximum": 1})
]
Times = Annotated[
    Runs[float],
    BeforeValidator(_times_ms),
    WithJsonSchema({"type": "string", "pattern": rf"^\s*{_TIME}(\s+{_TIME})*\s*$"}),
]
States = Annotated[Runs[bool], BeforeValidator(_states), _text(_STATE, {"type": "boolean"})]
ProbeSelector = Annotated[str, AfterValidator(_place)]
Length = Annotated[Seconds, AfterValidator(_window)]


class Case(Strict):
    """A test case for alarm rules: windows of probe results, and the alarms expected after each."""

    name: str = Field(min_length=1, description="what it shows")
    window: Length = Field(default=10.0, description="how long a window lasts")
    probes: int = Field(
        default=1000, ge=1, le=1_000_000, description="of each operation, in each zone and each window with data"
    )
    availability: dict[ProbeSelector, Shares] = Field(
        min_length=1,
        description="by zone or endpoint, window by window: {a: 1, b: 1*3 0*5 _*2 99%}; b/put is one operation",
    )
    latency: dict[ProbeSelector, Times] = Field(
        default={}, description="how long the good answers take, in the same way: {b: 20ms*3 2s*5}; else no time"
    )
    alarms: dict[str, States] = Field(
        default={}, description="which are on after each window: {zone-down-b: off*4 on*6 off}; the others never are"
    )

    @property
    def length(self) -> int:
        """The number of windows in the test case: that of its longest series. Shorter ones repeat their last value."""
        series = (*self.availability.values(), *self.latency.values())
        return max(sum(count for _, count in runs) for runs in series)


def spread(runs: Runs[T], length: int) -> list[T]:
    """Expand run-length encoded values to one per window, repeating the last value up to ``length``."""
    values = [value for value, count in runs for _ in range(count)]
    return values + values[-1:] * (length - len(values))


def said(states: Sequence[bool]) -> str:
    """Format alarm states in the rules file's run-length notation, such as ``off*2 on``."""
    parts: Iterable[tuple[bool, int]] = ((on, len([*same])) for on, same in groupby(states))
    return " ".join(("on" if on else "off") + (f"*{count}" if count > 1 else "") for on, count in parts)
