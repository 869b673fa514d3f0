"""The columns of a monitor's charts: from the latest readings and probes, and from the history. Unix seconds."""

from __future__ import annotations

import math
import sqlite3
from collections import defaultdict
from collections.abc import Collection
from pathlib import Path
from typing import Final, NamedTuple

from canaries.dashboard.monitor.customers import served_in, steps_since
from canaries.dashboard.state import PageState
from canaries.history.series import FINE_S
from canaries.history.served import Part, Period, read_served
from canaries.model.timing import COARSE_S
from reports.judges.metrics import percentile
from reports.render.charts import Bin
from reports.render.picture.state import HISTORY_S

LIVE_S: Final = HISTORY_S
"""For so long, the page has each probe."""
COLUMNS_MAX: Final = 60
WIDTHS_S: Final = (10, 20, 30, 60, 300, 600, 1800, 3600, 7200, 21600, 86400)
_PROBES: Final = """
SELECT CAST((end - :begin - 0.001) / :step AS INTEGER), count(DISTINCT end), sum(sent), sum(good),
  avg(nullif(p50_ms, 0)), max(p99_ms)
FROM {table} WHERE end > :begin AND end <= :end AND sent > 0 GROUP BY 1
"""


class Frame(NamedTuple):
    """The time that a chart covers. Its columns begin at round times, so that they stay put while it moves."""

    begin: float
    end: float
    step_s: float

    @classmethod
    def around(cls, begin: float, end: float, step_min_s: float = 0.0) -> Frame:
        least_s = max(step_min_s, (end - begin) / COLUMNS_MAX)
        step_s = next((step_s for step_s in WIDTHS_S if step_s >= least_s), WIDTHS_S[-1])
        return cls(begin // step_s * step_s, math.ceil(end / step_s) * step_s, step_s)

    @property
    def periods(self) -> list[Period]:
        count = round((self.end - self.begin) / self.step_s)
        return [(self.begin + at * self.step_s, self.begin + (at + 1) * self.step_s) for at in range(count)]


def of_steps(state: PageState, source: str, names: Collection[str], frame: Frame) -> list[Bin]:
    """A reading counts in each column that it overlaps."""
    overlapping = defaultdict(list)
    for step in steps_since(state, source, frame.begin):
        first, last = ((at - frame.begin) // frame.step_s for at in (step.end - step.length_s + 0.5, step.end - 0.5))
        for number in range(int(first), int(last) + 1):
            overlapping[number].append(step)
    columns = []
    for number, (begin, _) in enumerate(frame.periods):
        served, length_s = served_in(overlapping[number], names), sum(one.length_s for one in overlapping[number])
        columns.append(_column(begin, served.requests, served.failed, length_s, served.p50_ms, served.p99_ms))
    return columns


def first_probe(state: PageState) -> float:
    """Since when the page has each probe."""
    return (state.zero_wall or 0.0) + min(state.seconds, default=math.inf)


def of_probes(state: PageState, names: Collection[str], frame: Frame) -> list[Bin]:
    zero, columns = state.zero_wall or 0.0, []
    first, last = min(state.seconds, default=0), max(state.seconds, default=-1)
    interval_s = max((entry.interval_s for entry in state.catalog.endpoints if entry.name in names), default=1.0)
    for begin, end in frame.periods:
        numbers = range(max(first, math.ceil(begin - zero)), min(last + 1, math.ceil(end - zero)))
        seconds = [second for number in numbers if (second := state.seconds.get(number))]
        counts = [count for second in seconds for (_, name), count in second.probes.items() if name in names]
        times_ms = [ms for second in seconds for name, own in second.probe_ms.items() if name in names for ms in own]
        sent, good = sum(count[0] for count in counts), sum(count[1] for count in counts)
        p50_ms, p99_ms = percentile(times_ms, 0.5), percentile(times_ms, 0.99)
        watched_s = min(
            frame.step_s, len(numbers) - 1 + max(1.0, interval_s)
        )  # of the first and the last column, only a part
        columns.append(_column(begin, sent, sent - good, watched_s, p50_ms, p99_ms))
    return columns


def of_store(store: Path, part: Part, frame: Frame) -> list[Bin]:
    columns = []
    for (begin, _), (requests, watched_s) in zip(frame.periods, read_served(store, part, frame.periods), strict=False):
        p50_ms, p99_ms = requests.percentile_ms(0.5), requests.percentile_ms(0.99)
        columns.append(_column(begin, requests.total, requests.server_error, watched_s, p50_ms, p99_ms))
    return columns


def of_series(db: sqlite3.Connection, frame: Frame, now: float, window_s: float) -> list[Bin]:
    """``db`` has the rows of one endpoint. Its latency is the mean of the medians, and the worst of the p99."""
    table, length_s = ("fine", window_s) if now - frame.begin <= FINE_S else ("coarse", max(window_s, COARSE_S))
    query = _PROBES.format(table=table)
    values = {"begin": frame.begin, "end": frame.end, "step": frame.step_s}
    found, columns = {number: figures for number, *figures in db.execute(query, values)}, []
    for number, (begin, _) in enumerate(frame.periods):
        windows, sent, good, p50_ms, p99_ms = found.get(number, (0, 0, 0, None, None))
        columns.append(_column(begin, sent, sent - good, windows * length_s, p50_ms, p99_ms or None))
    return columns


def _column(begin: float, sent: float, failed: float, length_s: float, p50: float | None, p99: float | None) -> Bin:
    if not sent or not length_s:
        return Bin(begin)
    return Bin(begin, sent / length_s, (sent - failed) / length_s, failed / length_s, p50=p50, p99=p99)
