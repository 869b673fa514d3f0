"""A year of five-minute windows through the example's alarm rules, and error budgets over a full series."""

from __future__ import annotations

import sqlite3
import tempfile
import time
from collections.abc import Collection, Iterable
from contextlib import closing
from itertools import product
from pathlib import Path
from typing import Any

from canaries.alarms.availability import Window
from canaries.alarms.evaluation import alarms_for
from canaries.history.series import COARSE_S, KEPT_S, Series
from canaries.rules.applied import applied
from canaries.rules.budget import SERIES, budgets
from canaries.rules.file import EXAMPLE, parse

ZONES = ("a", "b", "c")
ROUND = ("put", "get", "eget", "update", "delete")


def measure() -> dict[str, Any]:
    """Times are the processor's, which a busy machine changes least."""
    return {"year": through_the_rules(days=365), "budgets": of_a_full_series(endpoints=20)}


def through_the_rules(days: int) -> dict[str, Any]:
    """Three canaries try three zones, of which two are dark for ten windows in a thousand."""
    text = EXAMPLE.read_text().replace("long: 1h", "long: 1h, short: 30m")  # it must hold several windows
    alarms = alarms_for(applied(*parse(text, "example", {}), ZONES, COARSE_S))
    fine, dark = _window(ZONES, ZONES), _window(ZONES, ZONES, dark=("b", "c"))
    count, changes, began = round(days * 86400 / COARSE_S), 0, time.process_time()
    for number in range(count):
        window = (dark if number % 1000 < 10 else fine).moved(number * COARSE_S)
        changes += sum(alarm.take(window) is not None for alarm in alarms)
    return {"windows": count, "alarms": len(alarms), "changes": changes, "cpu_s": time.process_time() - began}


def of_a_full_series(endpoints: int) -> dict[str, Any]:
    """The first look at the default budgets, and each later one."""
    window, now = _window(["here"], [f"endpoint-{number}" for number in range(endpoints)]), time.time()
    with tempfile.TemporaryDirectory() as name, closing(Series(Path(name) / SERIES)) as series:
        series.add(window, now)
        # Copied, as the series looks through all that it has whenever five more minutes are added.
        with closing(sqlite3.connect(Path(name) / SERIES)) as db, db:
            db.executemany(
                "INSERT INTO coarse SELECT end - ?, canary, zone, op, sent, good, 1, 1 FROM coarse WHERE end > ?",
                [(ago, now) for ago in range(int(KEPT_S), 0, -int(COARSE_S))],
            )
        took = []
        for _ in range(2):
            began = time.process_time()
            found = budgets(Path(name), now)
            took.append(time.process_time() - began)
    return {"budgets": len(found), "first_s": took[0], "again_ms": took[1] * 1000}


def _window(canaries: Iterable[str], zones: Iterable[str], dark: Collection[str] = ()) -> Window:
    window = Window(0.0, COARSE_S)
    for cell in product(canaries, zones, ROUND):
        window.put(cell, 100, 0 if cell[1] in dark else 100)
    return window
