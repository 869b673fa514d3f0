"""Reads acknowledged writes during the load: at once, and then less and less often until they are seen or due.

Some stay unread until the end. A read may put a write into a cache, which then shows it after the store has lost it.
"""

from __future__ import annotations

import heapq
import itertools
import math
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from random import Random

from blackstart._shared import timekeeping
from blackstart.workload import Completion
from loadgen.journey.backlogs import Backlogs
from loadgen.journey.site import Failed
from loadgen.journey.visitor import Visitor
from loadgen.workloads.journey import Written
from reports.rundir.clock import boot_ns, boot_s

READERS = 4
PAUSE_MIN_S = 0.25
STALL_S = 1.0
BLIND = "it shows no value at all"


def witnessed_read(visitor: Visitor, written: Written, witness: Written | None) -> bool:
    """Read a write and record the result. Raises :class:`Failed`.

    A proxy says "not found" of everything while its application is down. So a miss counts as a failure unless the
    ``witness``, a write that has been seen, is found right after it; and then the read is repeated, in case the
    outage has ended in between.
    """
    began_ns = boot_ns()
    try:
        shown = written.value in visitor.look("read", written, written.value)
        if not shown and witness is not None:
            if witness.value not in visitor.look("read", witness, witness.value):
                raise Failed(BLIND)
            shown = written.value in visitor.look("read", written, written.value)
    except Failed as error:
        visitor.value_log.looked("read", written.value, began_ns, Completion("fail", error=str(error)))
        raise
    visitor.value_log.looked("read", written.value, began_ns, Completion("ok", int(shown)))
    return shown


class ReadBack:
    """Reads acknowledged writes during the load, and queues those that have not been seen yet. Thread-safe."""

    def __init__(self, unread_share: float = 0.0, seed: int = 0) -> None:
        self.backlogs = Backlogs()
        self._unread_share = unread_share
        self._random = Random(seed)
        self._waiting: list[tuple[float, int, Written]] = []
        self._unchosen: set[str] = set()
        self._order = itertools.count()
        self._changed = timekeeping.condition()
        self._closed = False
        self._witnesses: dict[str, Written] = {}
        """By source, a write that has been seen."""

    def witness_of(self, source: str) -> Written | None:
        """A write that has been seen, and that another read therefore puts into no further cache."""
        return self._witnesses.get(source)

    def chooses(self, written: Written) -> bool:
        """Whether to read a write during the load. All are read until one has shown that the read works."""
        # At random: if writes and reads took turns, a round-robin balancer would send all writes to one replica.
        return written.terms.source not in self._witnesses or self._random.random() >= self._unread_share

    def watch(self, written: Written) -> None:
        """Read a write that was not chosen only if it still waits when it is due, so that all late ones are counted."""
        if written.terms.within_s:
            self._unchosen.add(written.value)
            self.add(written, written.due_s)

    def read(self, visitor: Visitor, written: Written) -> None:
        """Read a write now, and later again if it may still appear."""
        is_due = boot_s() >= written.due_s
        # A miss before that time counts for nothing anyway.
        witness = self._witnesses.get(written.terms.source) if is_due else None
        is_shown, began_ns = False, boot_ns()
        with suppress(Failed):
            is_shown = witnessed_read(visitor, written, witness)
            self.backlogs.note(written, is_done=is_shown)
            if written.terms.within_s and (is_shown or is_due):
                visitor.count_work(written.terms, began_ns, is_done=is_shown)
        if is_shown:
            self._note_sighting(visitor, written)
        elif not is_due:
            age_s = boot_s() - written.due_s + written.terms.within_s
            self.add(written, min(written.due_s, boot_s() + max(PAUSE_MIN_S, age_s)))

    def _note_sighting(self, visitor: Visitor, written: Written) -> None:
        source = written.terms.source
        if source in self._witnesses:
            return
        with suppress(Failed):
            visitor.without_load().read(written, visitor.value_log.new_value(control=True))
            self._witnesses[source] = written

    def add(self, written: Written, at_s: float = 0.0) -> None:
        """Leave a read to the threads of :meth:`serving`."""
        with self._changed:
            heapq.heappush(self._waiting, (at_s, next(self._order), written))
            self._changed.notify()

    @contextmanager
    def serving(self, new_visitor: Callable[[], Visitor]) -> Iterator[None]:
        """Within the block, threads do the reads that were added. What is left then gets its final read."""
        threads = [timekeeping.start(partial(self._serve, new_visitor()), "read-back") for _ in range(READERS)]
        try:
            yield
        finally:
            with self._changed:
                self._closed = True
                self._changed.notify_all()
            for thread in threads:
                thread.join()

    def _serve(self, visitor: Visitor) -> None:
        while (written := self._take()) is not None:
            if written.value not in self._unchosen or self.backlogs.waits(written):
                self.read(visitor, written)
            self._unchosen.discard(written.value)

    def _take(self) -> Written | None:
        with self._changed:
            while not self._closed:
                wait_s = self._waiting[0][0] - boot_s() if self._waiting else None
                if wait_s is not None and wait_s <= 0:
                    return heapq.heappop(self._waiting)[2]
                self._changed.wait(wait_s)
        return None


class Stalls:
    """Tells whether a journey's writes fail or hang, so that its reads have no new write to look for. Thread-safe."""

    def __init__(self) -> None:
        self._stalls_at_s: dict[str, float] = {}
        """By source, when that will be so unless a write is acknowledged first."""

    @contextmanager
    def writing(self, source: str) -> Iterator[None]:
        """Around one write, which raises unless it is acknowledged."""
        self._stalls_at_s.setdefault(source, boot_s() + STALL_S)
        try:
            yield
        except Failed:
            self._stalls_at_s[source] = boot_s()
            raise
        self._stalls_at_s.pop(source, None)

    def is_stalled(self, source: str) -> bool:
        return boot_s() >= self._stalls_at_s.get(source, math.inf)
