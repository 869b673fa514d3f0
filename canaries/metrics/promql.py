"""Helpers that format PromQL literals, label matchers and durations. Pure."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from typing import Final

_UNITS: Final = (("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1000), ("ms", 1))


def quoted(text: str) -> str:
    """A PromQL string literal."""
    return json.dumps(text, ensure_ascii=False)


def one_of(label: str, values: Iterable[str]) -> str:
    """A matcher for a label that has one of these values."""
    values = list(values)
    if len(values) == 1:
        return f"{label}={quoted(values[0])}"
    return f"{label}=~{quoted('|'.join(re.escape(value) for value in values))}"


def matching(*matchers: str) -> str:
    """Join PromQL label matchers in braces; return an empty string if there are none."""
    inside = ", ".join(filter(None, matchers))
    return f"{{{inside}}}" if inside else ""


def limit_label(limit_ms: float) -> str:
    """A limit of latency as the value of the label ``within``, in seconds like a histogram's ``le``."""
    return f"{limit_ms / 1000:.9g}"


def duration(seconds: float) -> str:
    """Format seconds as a Prometheus duration: 90 becomes ``1m30s``."""
    rest = round(seconds * 1000)
    parts = []
    for unit, length in _UNITS:
        count, rest = divmod(rest, length)
        parts.append(f"{count}{unit}" if count else "")
    return "".join(parts) or "0s"


def milliseconds(text: str) -> int:
    """Parse a Prometheus duration such as ``1m30s`` to milliseconds. Raises ValueError if it is invalid."""
    units = (("y", 365 * 86_400_000), ("w", 7 * 86_400_000), *_UNITS)
    match = re.fullmatch("0|" + "".join(rf"(?:(\d+){unit})?" for unit, _ in units), text)
    if not text or match is None:
        raise ValueError(f"'{text}' is not a Prometheus duration: write 500ms, 10s or 1m30s")
    return sum(int(count or 0) * length for count, (_, length) in zip(match.groups(), units, strict=True))


def last(windows: int, window_s: float) -> str:
    """A PromQL range that covers the last ``windows`` evaluations, shortened by 1 ms to exclude the one before."""
    return f"[{duration(windows * window_s - 0.001)}]"
