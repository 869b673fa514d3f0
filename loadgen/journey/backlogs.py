"""Follows how much confirmed work waits, from what the reads during the load show."""

from __future__ import annotations

import threading
from collections import defaultdict, deque

from loadgen.workloads.journey import Written
from reports.judges.harm.work import Backlog, work_route
from reports.rundir.clock import boot_s


class Backlogs:
    """A write that a later one has overtaken no longer waits: it was done unseen, or dropped. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._due_s: defaultdict[str, deque[float]] = defaultdict(deque)
        """By route, those of the writes that wait, oldest first."""
        self._waited_s: dict[str, float] = {}
        """As far as a read has shown it. While reads fail, nobody knows whether the work is done."""

    def add(self, written: Written) -> None:
        if written.terms.within_s:
            with self._lock:
                self._due_s[work_route(written.terms.request)].append(written.due_s)

    def note(self, written: Written, *, is_done: bool) -> None:
        """Take the result of a read."""
        route = work_route(written.terms.request)
        with self._lock:
            due_s = self._due_s[route]
            if not due_s or written.due_s < due_s[0]:
                return
            while is_done and due_s and due_s[0] <= written.due_s:
                due_s.popleft()
            self._waited_s[route] = 0.0 if is_done else boot_s() - due_s[0] + written.terms.within_s

    def waits(self, written: Written) -> bool:
        """Whether no later write has been seen done."""
        with self._lock:
            due_s = self._due_s[work_route(written.terms.request)]
            return bool(due_s) and written.due_s >= due_s[0]

    def by_route(self) -> dict[str, Backlog]:
        with self._lock:
            waiting = {route: waited_s for route, waited_s in self._waited_s.items() if waited_s}
            return {route: Backlog(len(self._due_s[route]), round(waited_s, 1)) for route, waited_s in waiting.items()}
