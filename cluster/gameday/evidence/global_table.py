"""The load's table in a game day with several regions: global before the load begins, read everywhere at its end."""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Mapping
from typing import Any

from blackstart.errors import PlatformError
from chaos.faults.fields import TABLE
from loadgen.dynamodb.global_table import LIMIT_S, make_global, read_regions
from loadgen.dynamodb.streams.consumer import Call
from reports.rundir import RunDir


class GlobalTable:
    """Replicates the load's table to all regions, and records their final contents as evidence. ``wait`` runs a
    coroutine to its end, on the system's time."""

    def __init__(self, calls: Mapping[str, Call], run: RunDir, wait: Callable[[Coroutine[Any, Any, Any]], Any]) -> None:
        """Make the load's table global and wait until every region serves it. Raises :class:`PlatformError`."""
        self._calls = calls
        self._run = run
        self._wait = wait
        if not wait(make_global(calls, TABLE)):
            raise PlatformError(f"the load's table had no replica in every region within {LIMIT_S:g} s")

    def finish(self, check: Callable[[], None]) -> None:
        check()
        self._run.write_regions(self._wait(read_regions(self._calls, TABLE)))
