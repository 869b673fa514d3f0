"""``nodes/NAME.timed``: what an external node has printed, each line after its time as in RFC 3339."""

from __future__ import annotations

import re
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

TIMED = ".timed"
COLOUR = re.compile(r"\x1b\[[\d;]*m")
_LINE = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(\.\d+)?(Z|[+-]\d\d:\d\d) (.*\S)")


class LogLine(NamedTuple):
    """One line of a node's log, with its time."""

    t: float
    """Seconds since the run began."""
    node: str
    text: str
    event: str = ""
    """The name of a structured event."""

    @property
    def kind(self) -> str:
        """The same for lines that report the same thing."""
        return self.event or shape_of(self.text)


def read_log_lines(directory: Path, start_wall_s: float) -> list[LogLine]:
    """The lines of all nodes, by time. Lines without a time are left out."""
    lines = []
    for file in sorted(directory.glob(f"*{TIMED}")):
        for line in COLOUR.sub("", file.read_text(encoding="utf-8", errors="replace")).splitlines():
            if match := _LINE.match(line):
                second, fraction, zone, text = match.groups("0")
                wall_s = datetime.fromisoformat(second + zone).timestamp() + float(fraction)
                lines.append(LogLine(wall_s - start_wall_s, file.name.removesuffix(TIMED), text))
    return sorted(lines, key=lambda line: line.t)


def shape_of(text: str) -> str:
    """Lines that differ only in numbers, such as times and process ids, have the same."""
    return re.sub(r"[\da-f]{8,}|\d+", "0", text)
