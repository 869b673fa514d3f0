"""Chooses the monitor to which a dashboard belongs, among the canaries that record in one folder."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple


class Monitor(NamedTuple):
    """The directory of canaries that were left running."""

    directory: str
    """Its name, which begins with its time."""
    watch_file: str
    """Empty without one."""
    is_running: bool

    @property
    def identity(self) -> str:
        """What a monitor has in common with its directory from before a reboot."""
        return self.directory.partition("-canaries-")[2]


class OwnMonitor:
    """The monitor that a dashboard stays with. Pure."""

    def __init__(self) -> None:
        self._own: Monitor | None = None
        self._was_seen_running = False
        self._neighbours: set[str] = set()
        """The identities of those that have run beside it."""

    def choose(self, monitors: Iterable[Monitor]) -> Monitor | None:
        """The dashboard's monitor among those that are there now."""
        newest = {monitor.identity: monitor for monitor in sorted(monitors)}
        own = newest.get(self._own.identity) if self._own else None
        running = [monitor for monitor in newest.values() if monitor.is_running]
        rivals = [monitor for monitor in running if own is None or self._gives_way(own, monitor)]
        if rivals or own is None:
            own = _preferred(rivals) or max(newest.values(), default=None)
            self._was_seen_running, self._neighbours = False, set()
        if own is not None and own.is_running:
            self._was_seen_running = True
            self._neighbours.update(monitor.identity for monitor in running)
        self._own = own
        return own

    def _gives_way(self, own: Monitor, rival: Monitor) -> bool:
        if own.is_running:
            return bool(rival.watch_file) and not own.watch_file
        if not own.watch_file or not self._was_seen_running or rival.watch_file == own.watch_file:
            return True
        # That the team's monitor has stopped is news. Only a successor may hide it.
        return bool(rival.watch_file) and rival.identity not in self._neighbours


def _preferred(running: Sequence[Monitor]) -> Monitor | None:
    """One with a watch file, and then the oldest: a quick look at some endpoint has neither."""
    return min(running, key=lambda monitor: (not monitor.watch_file, monitor.directory), default=None)
