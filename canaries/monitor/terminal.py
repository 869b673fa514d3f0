"""What the monitor prints while it runs: a live picture on a terminal, and otherwise a line for each window."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final

from rich.console import Console, Group, RenderableType
from rich.text import Text

from canaries.alarms.availability import Window
from canaries.alarms.board import AlarmBoard
from canaries.alarms.trouble import Trouble
from canaries.model.host import Host
from canaries.monitor.display import ROWS_MAX, error_lines, line, phases_table, picture, refusal_lines, source_line
from canaries.monitor.overview import Overview
from canaries.sources.feed import Fed
from loadgen.profiles import OpName

LATE_S: Final = 3.0
"""A window that has waited longer for its probes says when it ended, or it would seem to contradict the alarms."""


class Terminal:
    """``read_only`` are the endpoints at which canaries may not write."""

    def __init__(self, console: Console, host: Host, trouble: Trouble, read_only: Sequence[str]) -> None:
        self.console = console
        self._host = host
        self._trouble = trouble
        self._read_only = read_only
        self._problems: dict[str, str] = {}
        """By source, why its newest reading has no counts."""
        self._silent: dict[str, str] = {}
        self._shown: Window | None = None

    def print(self, text: str, style: str = "") -> None:
        at = clock(self._host.wall_s())
        self.console.print(f"{at} {text}", style=style, highlight=False, markup=False, soft_wrap=True)

    def log(self, text: str) -> None:
        """Print a line, unless the live picture shows the same."""
        if not self.console.is_interactive:
            self.print(text)

    def log_reading(self, fed: Fed) -> None:
        name, problem = fed.customers.source, fed.customers.problem
        if fed.ends_window or (problem and problem != self._problems.get(name)):
            self.log(source_line(fed.window))
        self._problems[name] = problem

    def log_silence(self, board: AlarmBoard) -> None:
        before, self._silent = self._silent, self._trouble.silent(board.each, board.windows.begin_s)
        for az in sorted((before.keys() ^ self._silent.keys()).intersection(board.zones)):
            self.log(self._silent.get(az, f"{board.each} {az} answers again"))

    def log_window(self, board: AlarmBoard) -> None:
        """Print the newest window, unless that is done, or nothing is probed."""
        window = board.last
        if window is None or window is self._shown or not board.zones:
            return
        self._shown = window
        is_late = self._host.now_s() - window.end_s > LATE_S
        until = f" (until {clock(self._host.wall_of(window.end_s))})" if is_late else ""
        self.log(line(window, board, self._read_only) + until)
        errors = error_lines(window, board.services, self._trouble.errors)
        for text in (*refusal_lines(window, board.each, self._trouble.refusals), *errors):
            self.log(text)

    def picture(
        self, board: AlarmBoard, operations: Sequence[OpName], overview: Overview | None, notes: Sequence[str]
    ) -> RenderableType:
        now_s = self._host.now_s()
        window = next(iter(board.windows.unfinished(now_s)), board.last)
        lines = [
            *sorted(self._silent.values())[:ROWS_MAX],
            *refusal_lines(window, board.each, self._trouble.refusals),
            *map(source_line, overview.newest.values() if overview else ()),
            *notes,
        ]
        medians: Mapping[str, Mapping[str, Mapping[str, float]]] = overview.phases.medians() if overview else {}
        phases = [phases_table(medians)] if medians else []
        return Group(picture(board, operations, now_s), *map(Text, lines), *phases)


def clock(wall_s: float) -> str:
    """A local time as HH:MM:SS, for log lines."""
    return f"{datetime.fromtimestamp(wall_s).astimezone():%H:%M:%S}"
