"""Looks for the writes of all journeys after the load; where restarts are allowed, once more past the caches.

A cache that is filled on writing shows a lost write to every read. So after the first reading, the callers and caches
are restarted, and everything is read again. That restart might lose data by itself, which would not be the fault's
doing. Witnesses tell: they are written just before it, and unless they outlast it, the second reading is left out.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import partial

from blackstart._shared import timekeeping
from blackstart.workload import Completion
from loadgen.journey.final_reads import FinalReads, FinalUpdateReads, Sightings
from loadgen.journey.site import Failed
from loadgen.journey.visitor import ValueLog, Visitor
from loadgen.workloads.journey import Terms, Written
from reports.rundir.clock import boot_ns, boot_s

WITNESSES = 2
RETRY_S = 0.25
"""After a write that has failed, as each connection of a pool may have to once."""
FIRST_PATIENCE_S = 5.0
"""For requests that fail before the restart, which may well mend them."""


class NotRestarted(Exception):
    """Raised if a system's caches and callers were not restarted harmlessly for a second round of final reads.

    The text says why.
    """


@dataclass
class Verification:
    """Does the final reads of all journeys. The settings are those of :class:`FinalReads`."""

    new_visitor: Callable[[str, ValueLog], Visitor]
    """Makes a user of a source."""
    settle_s: float
    patience_s: float
    say: Callable[[str], None]
    may_repeat_work: bool = True

    def read(self, writes: Iterable[Written], value_log: ValueLog, missing: Collection[str] = ()) -> list[FinalReads]:
        """Read all writes once, of which an earlier reading may have found some ``missing``. Returns the result for
        each source."""
        results = self._read(writes, value_log, self.patience_s, missing)
        # Not in a reading before a restart, which may mend them.
        for reads in results:
            reads.settle_refusals()
        return results

    def sightings_of(self, writes: Iterable[Written], value_log: ValueLog) -> Sightings:
        """Read all writes once, and return what was shown of each, and of the witnesses that this has written."""
        return sightings_in(self.read(writes, value_log))

    def read_past_caches(
        self, writes: Iterable[Written], value_log: ValueLog, second_value_log: ValueLog, restart: Callable[[], None]
    ) -> list[FinalReads]:
        """Read all writes before and after a ``restart``, which may raise :class:`NotRestarted`. Returns the results
        of the last reading. If that is the first, the second value log has the reason, as a control that has failed."""
        first = self._read(writes, value_log, min(self.patience_s, FIRST_PATIENCE_S))
        journeys = [reads.writes[0].terms for reads in first]
        try:
            # The witness of an update would replace the value that is to be read again.
            self._restart_harmlessly([terms for terms in journeys if not terms.updates], restart)
        except NotRestarted as why:
            control = second_value_log.new_value(control=True)
            second_value_log.looked("read", control, boot_ns(), Completion("fail", error=str(why)))
            return first
        missing = {value for value, is_shown in sightings_in(first).items() if is_shown is False}
        return self.read([written for reads in first for written in reads.writes], second_value_log, missing)

    def _read(
        self, writes: Iterable[Written], value_log: ValueLog, patience_s: float, missing: Collection[str] = ()
    ) -> list[FinalReads]:
        by_source: defaultdict[str, list[Written]] = defaultdict(list)
        for written in writes:
            by_source[written.terms.source].append(written)
        results = [self._final_reads(of_source, value_log, patience_s) for of_source in by_source.values()]
        for reads in results:
            reads.awaited_before = missing
            reads.run()
        return results

    def _final_reads(self, writes: Sequence[Written], value_log: ValueLog, patience_s: float) -> FinalReads:
        new_visitor = partial(self.new_visitor, writes[0].terms.source, value_log)
        kind = FinalUpdateReads if writes[0].terms.updates else FinalReads
        return kind(writes, new_visitor, self.settle_s, patience_s, self.say, may_repeat_work=self.may_repeat_work)

    def _restart_harmlessly(self, journeys: Sequence[Terms], restart: Callable[[], None]) -> None:
        try:
            witnesses = list(map(self._write_witnesses, journeys))
        except NotRestarted:
            restart()  # an application that never reconnects takes writes again afterwards
            witnesses = list(map(self._write_witnesses, journeys))
        restart()
        for writes in witnesses:
            if not self._final_reads(writes, ValueLog(None), self.patience_s).shows_all():
                raise NotRestarted(f"the latest writes of {writes[0].terms.source} cannot be read after the restart")

    def _write_witnesses(self, terms: Terms) -> list[Written]:
        witnesses = write_some(self.new_visitor(terms.source, ValueLog(None)), terms, WITNESSES, FIRST_PATIENCE_S)
        if len(witnesses) < WITNESSES:
            raise NotRestarted(f"{terms.source} cannot write")
        self.is_finished_in_time(witnesses[-1])  # the other witness stays out of the caches
        return witnesses

    def is_finished_in_time(self, written: Written) -> bool:
        """Wait for a write's work in the background, if it has any."""
        within_s = written.terms.within_s
        return not within_s or self._final_reads([written], ValueLog(None), within_s).shows_all()


def sightings_in(results: Iterable[FinalReads]) -> Sightings:
    return {value: is_shown for reads in results for value, is_shown in reads.sightings.items()}


def write_some(visitor: Visitor, terms: Terms, count: int, patience_s: float) -> list[Written]:
    """Make acknowledged writes. Returns fewer if they keep failing for ``patience_s``."""
    writes: list[Written] = []
    give_up_s = boot_s() + patience_s
    while len(writes) < count and boot_s() < give_up_s:
        try:
            writes.append(visitor.write(terms))
            give_up_s = boot_s() + patience_s
        except Failed:
            timekeeping.sleep(RETRY_S)
    return writes
