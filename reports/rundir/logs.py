"""The logs of external nodes.

``nodes/NAME.timed`` has what a node has printed, each line after its time as in RFC 3339. ``nodes/NAME.start`` has the
fingerprints of what it printed when it first started, one a line. The texts are not kept, since a first start may print
a password that it has generated.
"""

from __future__ import annotations

import re
import zlib
from collections.abc import Iterator, Sequence
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

TIMED, START = ".timed", ".start"
START_S = 30.0
"""How long a node's start is taken to last at most."""
START_SILENCE_S = 10.0
"""A silence this long ends a start. What follows may be the reaction to an earlier run's fault."""
COLOUR = re.compile(r"\x1b\[[\d;]*m")
_LINE = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(\.\d+)?(Z|[+-]\d\d:\d\d) (.*\S)")
_VARYING = re.compile(
    r"[\da-f]{8,}|\d+|\b(Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)\b"
)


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

    @property
    def fingerprint(self) -> str:
        """A short hash of the line's kind."""
        return f"{zlib.crc32(self.kind.encode()):08x}"


def read_log_lines(directory: Path, start_wall_s: float) -> list[LogLine]:
    """The lines of all nodes, by time. Lines without a time are left out."""
    lines: list[LogLine] = []
    for file in sorted(directory.glob(f"*{TIMED}")):
        lines += parse_log(file.read_text(encoding="utf-8", errors="replace"), file.stem, start_wall_s)
    return sorted(lines, key=lambda line: line.t)


def parse_log(log: str, node: str, start_wall_s: float = 0.0) -> Iterator[LogLine]:
    """The lines of one node's log that begin with their time."""
    for line in COLOUR.sub("", log).splitlines():
        if match := _LINE.match(line):
            second, fraction, zone, text = match.groups("0")
            wall_s = datetime.fromisoformat(second + zone).timestamp() + float(fraction)
            yield LogLine(wall_s - start_wall_s, node, text)


def first_start(lines: Sequence[LogLine]) -> list[LogLine]:
    """The lines at the beginning of a node's log that belong to its first start."""
    start = list(lines[:1])
    for line in lines[1:]:
        if line.t - start[0].t > START_S or line.t - start[-1].t > START_SILENCE_S:
            break
        start.append(line)
    return start


def read_starts(directory: Path) -> dict[str, set[str]]:
    """The fingerprints of each node's first start. Runs of earlier releases have none."""
    files = directory.glob(f"*{START}")
    return {file.stem: set(file.read_text(encoding="utf-8", errors="replace").split()) for file in files}


def shape_of(text: str) -> str:
    """A line without its numbers and dates, so that lines which differ only in times or process ids are equal."""
    return _VARYING.sub("0", text)
