"""A journey's final reads: after the load, reads each acknowledged write again, counts duplicates, and cleans up.

The copies of all writes are counted, and then deleted.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from operator import attrgetter
from queue import LifoQueue
from typing import NamedTuple, TypeVar

from blackstart._shared import timekeeping
from blackstart._shared.phrases import counted, span
from blackstart.workload import Completion
from loadgen.journey.list_gaps import lacking_in_between
from loadgen.journey.read_back import witnessed_read
from loadgen.journey.refusals import Reading, last_readings, may_have_expired
from loadgen.journey.site import Failed, Refused
from loadgen.journey.updates import Shown, read_item
from loadgen.journey.visitor import Visitor
from loadgen.workloads.journey import Written
from reports.rundir.clock import boot_ns, boot_s

VISITORS = 4
PAUSE_S = 1.0
PAUSES_S = (0.25, 5.0)
"""Between two rounds of reads, at first and at most."""
PROGRESS_S = 15.0
CROWDING_WRITES = 20
"""If a page shows only the latest values, so many new ones push off an old one, even past other people's rows."""
NEW_WITNESSES = 20
"""So many new writes must be read before a refusal is believed. Some would meet a shard or replica that is broken."""
WITNESSES = 50
"""So many writes that are there must be found by a request, before it is believed that another is missing."""
LACKS_IN_BETWEEN = "it lacks writes that their reads show, between others that it has; if it has pages, give it 'next'"
LACKS_DESPITE_ROOM = "it lacks writes that their reads show, although it has room for more; a cache may hide their loss"
NO_ID = "its id could not be looked up"

T = TypeVar("T")
Sightings = dict[str, bool | None]
"""By value, whether a read has shown it; None if the read has failed."""


class ReadFacts(NamedTuple):
    """The circumstances of one final read: when it began, and whether it showed any other value."""

    began_ns: int
    saw_others: bool


class Listing(NamedTuple):
    """The result of looking for some writes in the application's list."""

    began_ns: int
    answered: list[Written]
    """Those for which it could be read."""
    copies: dict[str, int]
    """Of those that it shows; 0 if they cannot be counted."""


class FinalReads:
    """The final reads of the writes of one source: a journey, or a class of Locust users.

    What is missing is awaited until it is due, and for ``settle_s`` at least. Reads that fail are repeated for
    ``patience_s``. If a fault ``may_repeat_work``, copies are counted only once all writes are due: a job that is
    delivered again makes its second copy long after the first.
    """

    def __init__(
        self,
        writes: Sequence[Written],
        new_visitor: Callable[[], Visitor],
        settle_s: float,
        patience_s: float,
        say: Callable[[str], None],
        *,
        may_repeat_work: bool = True,
    ) -> None:
        self.acknowledged = [written for written in writes if written.acknowledged_s is not None]
        self.sightings: Sightings = {}
        self.writes = list(writes)
        """With those that it makes itself."""
        self.awaited_before: Collection[str] = ()
        """The values that an earlier reading has awaited in vain. They do not get ``settle_s`` again."""
        self._terms = writes[0].terms
        self._settle_s = settle_s
        self._patience_s = patience_s
        self._say = say
        self._may_repeat_work = may_repeat_work
        # The last one used goes first, so that no more of them log in than are needed.
        self._visitors: LifoQueue[Visitor] = LifoQueue()
        for _ in range(VISITORS):
            self._visitors.put(new_visitor())
        self._value_log = self._visitors.queue[0].value_log
        self._answered_s = self._said_s = boot_s()
        self._witness: Written | None = None
        self._refused: set[str] = set()
        """The values whose latest read the application has answered with an error of its own."""
        self._on_shared_page: set[str] = set()
        self._held_back: dict[str, ReadFacts] = {}
        """By value, a miss that is recorded only once the read is known to have worked."""

    def run(self) -> None:
        """Read the writes, and count their copies."""
        self._await([written for written in self.acknowledged if not written.lacks_details])
        if without_id := [written for written in self.acknowledged if written.lacks_details]:
            self._await_background_work(self.acknowledged)
            self._look_up(without_id)
        if self._held_back:
            self._settle_misses()
        if self._terms.listed:
            missing = [written for written in self.acknowledged if self.sightings[written.value] is False]
            self._count_copies()
            # The list may show an item whose attachment is gone. Only a read can say that it has come after all.
            self._read_again(missing)

    def settle_refusals(self) -> None:
        """After :meth:`run`, record as missing the writes whose reads stay refused while new writes are read."""
        refused = [written for written in self.writes if self._is_only_refused(written)]
        if not refused:
            return
        self._await_background_work(refused)
        # Earlier writes would not do: a cache may show them while the store is down.
        witnesses = self._write_anew(NEW_WITNESSES)
        if sum(bool(self.sightings[written.value]) for written in witnesses) < NEW_WITNESSES:
            return
        present = [written for written in self.writes if self.sightings.get(written.value)]
        for reading in last_readings(refused, witnesses, self._readings_of, PAUSE_S):
            if may_have_expired(reading, present):
                continue
            error = str(reading.refusal) if reading.refusal else None
            self.sightings[reading.written.value] = reading.is_shown
            completion = Completion("ok", int(reading.is_shown), error)
            self._value_log.looked("read", reading.written.value, reading.began_ns, completion)

    def _is_only_refused(self, written: Written) -> bool:
        return written.value in self._refused and self.sightings[written.value] is None

    def _readings_of(self, writes: Sequence[Written]) -> list[Reading]:
        """Read without a record. A write that is given several times is read as often."""

        def read(visitor: Visitor, written: Written) -> Reading:
            began_ns = boot_ns()
            try:
                return Reading(written, began_ns, written.value in visitor.look("read", written, written.value))
            except Refused as refusal:
                return Reading(written, began_ns, refusal=refusal)

        results = self._in_order(writes, read, "reading what was refused")
        return [result or Reading(written, boot_ns()) for written, result in zip(writes, results, strict=True)]

    def _read_again(self, missing: Sequence[Written]) -> None:
        if self._witness is not None and "read" not in self._terms.shared:
            shown = self._read([written for written in missing if not written.lacks_details])
            self.sightings |= {value: True for value, is_shown in shown.items() if is_shown}

    def shows_all(self) -> bool:
        """Only read the acknowledged writes. Returns whether all are there."""
        self._await(self.acknowledged)
        return all(self.sightings.values())

    def _await(self, pending: list[Written]) -> None:
        last_chance_s = boot_s() + self._settle_s
        give_up_s = boot_s() + self._patience_s
        unanswered = len(pending)
        pause_s, longest_pause_s = PAUSES_S
        while pending:
            began_s = boot_s()
            self.sightings |= self._read(pending)
            missing = [written for written in pending if self.sightings[written.value] is False]
            failed = [written for written in pending if self.sightings[written.value] is None]
            due_s = _last_due_s(missing)
            if any(written.value not in self.awaited_before for written in missing):
                due_s = max(due_s, last_chance_s)
            if len(failed) < unanswered:
                unanswered = len(failed)
                give_up_s = boot_s() + self._patience_s
            pending = missing if began_s < due_s else []
            if boot_s() < give_up_s or pending:
                pending += failed
            if missing and pending:
                self._progress(f"waiting up to {span(due_s - boot_s())} for {counted(len(missing), 'missing write')}")
            if pending:
                timekeeping.sleep(pause_s if failed else max(0.0, min(pause_s, due_s - boot_s())))
                pause_s = min(2 * pause_s, longest_pause_s)

    def _read(self, writes: Sequence[Written]) -> Sightings:
        if "read" in self._terms.shared:
            return self._read_shared_page(writes)
        return self._for_each(writes, self._read_one, "reading")

    def _read_one(self, visitor: Visitor, written: Written) -> bool:
        self._refused.discard(written.value)
        try:
            return self._read_and_record(visitor, written)
        except Refused:
            self._refused.add(written.value)
            raise

    def _read_and_record(self, visitor: Visitor, written: Written) -> bool:
        if self._witness is not None:
            shown = witnessed_read(visitor, written, self._witness)
            self._held_back.pop(written.value, None)
            return shown
        began_ns = boot_ns()
        try:
            shown = written.value in visitor.look("read", written, written.value)
        except Failed as error:
            self._value_log.looked("read", written.value, began_ns, Completion("fail", error=str(error)))
            raise
        self._note(written, shown, ReadFacts(began_ns, saw_others=False))
        return shown

    def _read_shared_page(self, writes: Sequence[Written]) -> Sightings:
        began_ns = boot_ns()
        counts = self._look_once("read", writes)
        if counts is None:
            return dict.fromkeys(written.value for written in writes)
        self._on_shared_page = set(counts)
        for written in writes:
            self._note(written, written.value in counts, ReadFacts(began_ns, saw_others=bool(counts)))
        return {written.value: written.value in counts for written in writes}

    def _note(self, written: Written, shown: bool, read: ReadFacts) -> None:
        if not shown:
            self._held_back[written.value] = read
            return
        earlier = self._held_back.pop(written.value, None)
        if earlier is not None and earlier.saw_others:  # it may have come late
            self._value_log.looked("read", written.value, earlier.began_ns, Completion("ok", 0))
        self._value_log.looked("read", written.value, read.began_ns, Completion("ok", 1))
        self._witness = written

    def _look_once(self, function: str, writes: Sequence[Written]) -> Mapping[str, int] | None:
        """What a page shows that all writes share. None if it cannot be read, which is recorded for one of them."""
        began_ns = boot_ns()
        try:
            return self._visitors.queue[-1].look(function, writes[0], "")
        except Failed as error:
            self._value_log.looked(function, writes[0].value, began_ns, Completion("fail", error=str(error)))
            return None

    def _look_up(self, writes: Sequence[Written]) -> None:
        """Look again for the ids that could not be looked up after these writes, and read those that have one now."""

        def look_up(visitor: Visitor, written: Written) -> Written:
            """With its id, if a read of that shows it: a request for the newest row gives another write's."""
            found = visitor.look_up(written)
            if found is not None and found.value in visitor.look("read", found, found.value):
                return found
            return written

        began_ns = boot_ns()
        results = self._for_each(writes, look_up, "looking up")
        completed = {value: written for value, written in results.items() if written and not written.lacks_details}
        self.writes = [completed.get(written.value, written) for written in self.writes]
        self._await(list(completed.values()))
        missing = [written for written in writes if written.value not in completed]
        is_reliable = bool(missing) and self._looks_up_all_others()
        for written in missing:
            if is_reliable and results[written.value] is not None:
                self.sightings[written.value] = False
                self._value_log.looked("read", written.value, began_ns, Completion("ok", 0))
            else:
                self.sightings[written.value] = None
                self._value_log.looked("read", written.value, began_ns, Completion("fail", error=NO_ID))

    def _looks_up_all_others(self) -> bool:
        """Whether the requests that find a write's id find that of a new write, and those of old ones that are there.

        They may also show only some of the values, or only a message that belongs to the writer's session.
        """
        new = self._write_anew(1)
        present = [written for written in self.writes if self.sightings.get(written.value)]
        if not new or len(present) < 2:
            return False
        witnesses = [*present[:: 1 + len(present) // WITNESSES], *new]
        found = self._for_each(witnesses, lambda visitor, written: visitor.look_up(written), "looking up")
        return all(found[written.value] == written for written in witnesses)

    def _settle_misses(self) -> None:
        """Record the misses that were held back, after new writes have shown that the read works."""
        is_shared = "read" in self._terms.shared
        seen_before = set(self._on_shared_page)
        new = []
        if is_shared or self._witness is None:
            new = self._write_anew(CROWDING_WRITES if is_shared else 1)
        outcome = Completion("ok", 0)
        if is_shared and (problem := self._why_not_whole(seen_before, new)):
            outcome = Completion("fail", error=problem)
        for value, miss in self._held_back.items():
            self._value_log.looked("read", value, miss.began_ns, outcome)

    def _write_anew(self, count: int) -> list[Written]:
        """Make new writes, and read them. Returns fewer if one fails."""
        new = []
        with suppress(Failed):
            for _ in range(count):
                new.append(self._visitors.queue[-1].write(self._terms))
        self.writes += new
        self._await(new)
        return new

    def _why_not_whole(self, seen_before: set[str], new: Sequence[Written]) -> str:
        counts = self._look_once("read", self.writes)
        if counts is None or len(new) < CROWDING_WRITES:
            return "the page lacks values, and could not be tested with new ones"
        if seen_before.union(written.value for written in new) <= counts.keys():
            return ""
        return "the page shows only some of the values: give it 'next', or read each value by itself"

    def _await_background_work(self, writes: Sequence[Written]) -> None:
        due_s = _last_due_s(writes)
        while (left_s := due_s - boot_s()) > 0:
            self._progress(f"waiting {span(left_s)} for work in the background, as long as 'within' allows")
            timekeeping.sleep(min(left_s, PAUSE_S))

    def _count_copies(self) -> None:
        # What was not acknowledged has captured nothing, but its value may be enough to look for it.
        writes = [written for written in self.writes if self._can_list(written)]
        listing = self._final_listing(writes)
        unsettled = [written for written in listing.answered if self._may_be_there(written)]
        if listing.copies and any(written.value not in listing.copies for written in unsettled):
            self._settle_disagreement(listing, unsettled)
        else:
            self._record(listing, listing.answered)

    def _final_listing(self, writes: Sequence[Written]) -> Listing:
        """One that no work in the background will change."""
        if not self._may_repeat_work:
            listing = self._list_patiently(writes)
            lacking = [written for written in self.acknowledged if written.value not in listing.copies]
            if _last_due_s(lacking) <= listing.began_ns / 1e9:
                return listing
        self._await_background_work(self.acknowledged)
        return self._list_patiently(writes)

    def _may_be_there(self, written: Written) -> bool:
        return bool(self.sightings.get(written.value)) or written.value in self._refused

    def _can_list(self, written: Written) -> bool:
        has_details = written.acknowledged_s is not None and not written.lacks_details
        return has_details or not self._terms.list_needs_details

    def _settle_disagreement(self, listing: Listing, unsettled: Sequence[Written]) -> None:
        """The list lacks writes that their own reads do not call missing.

        It may be cut off, which new writes show. Or the writes are lost, and their reads get an old copy from a cache,
        or the error with which the application answers for what is missing.
        """
        new = self._write_anew(CROWDING_WRITES)
        self._await_background_work(new)  # a cache may show them sooner
        again = self._list_patiently([*listing.answered, *new])
        # Not all of them: an application that drops writes drops some of these, too.
        has_grown = 2 * sum(written.value in again.copies for written in new) > CROWDING_WRITES
        has_room = has_grown and listing.copies.keys() <= again.copies.keys()
        if has_room:
            answered = {written.value for written in again.answered}
            self._judge_whole_list(again, [written for written in unsettled if written.value in answered])
        elif lacking_in_between(unsettled, listing.copies):
            self._record_disagreement(listing, LACKS_IN_BETWEEN)
        else:
            self._record(listing, listing.answered)

    def _judge_whole_list(self, listing: Listing, unsettled: Sequence[Written]) -> None:
        lacking = [written for written in unsettled if written.value not in listing.copies]
        is_refused = any(written.value in self._refused for written in lacking)
        # A list of today's items lacks the oldest ones, too.
        if lacking and not is_refused and not lacking_in_between(unsettled, listing.copies):
            self._record_disagreement(listing, LACKS_DESPITE_ROOM)
            return
        self._record(listing, listing.answered)
        for written in lacking:
            self.sightings[written.value] = False  # nor is it deleted: its id may be somebody else's by now
            self._value_log.looked("read", written.value, listing.began_ns, Completion("ok", 0))

    def _record_disagreement(self, listing: Listing, why: str) -> None:
        """Only the duplicates of such a list are believed."""
        self._record(listing, [written for written in listing.answered if listing.copies.get(written.value, 0) > 1])
        self._value_log.looked("list", listing.answered[0].value, boot_ns(), Completion("fail", error=why))

    def _list_patiently(self, writes: Sequence[Written]) -> Listing:
        listing = Listing(boot_ns(), [], {})
        give_up_s = boot_s() + self._patience_s
        pending = list(writes)
        while (pending := self._list(pending, listing)) and boot_s() < give_up_s:
            timekeeping.sleep(PAUSE_S)
        return listing

    def _list(self, writes: Sequence[Written], listing: Listing) -> list[Written]:
        """Add what the list shows of these writes. Returns those for which it has failed."""
        if not writes:
            return []
        if "list" in self._terms.shared:
            pages = dict.fromkeys((written.value for written in writes), self._look_once("list", writes))
        else:
            pages = self._for_each(writes, self._list_one, "listing")
        for written in writes:
            page = pages[written.value]
            if page is None:
                continue
            listing.answered.append(written)
            if written.value in page:
                listing.copies[written.value] = page[written.value]
        return [written for written in writes if pages[written.value] is None]

    def _list_one(self, visitor: Visitor, written: Written) -> Mapping[str, int]:
        began_ns = boot_ns()
        try:
            return visitor.look("list", written, written.value)
        except Failed as error:
            self._value_log.looked("list", written.value, began_ns, Completion("fail", error=str(error)))
            raise

    def _record(self, listing: Listing, writes: Sequence[Written]) -> None:
        for written in writes:
            copies = listing.copies.get(written.value, 0)
            self._value_log.looked("list", written.value, listing.began_ns, Completion("ok", copies))

    def clean_up(self) -> None:
        """Delete what was just seen, if the journey says how. The id of a lost write may belong to something else."""
        present = [written for written in self.writes if self.sightings.get(written.value)]
        if not present or not self._terms.deleted:
            return

        def delete(visitor: Visitor, written: Written) -> bool:
            visitor.delete(written)
            return True

        deleted = sum(filter(None, self._for_each(present, delete, "deleting").values()))
        self._say(f"{self._terms.source}: deleted {deleted:,} of {counted(len(present), 'write')}")

    def _for_each(
        self, writes: Sequence[Written], work: Callable[[Visitor, Written], T], doing: str
    ) -> dict[str, T | None]:
        """The results of :meth:`_in_order`, by value."""
        results = self._in_order(writes, work, doing)
        return {written.value: result for written, result in zip(writes, results, strict=True)}

    def _in_order(self, writes: Sequence[Written], work: Callable[[Visitor, Written], T], doing: str) -> list[T | None]:
        """The result for each write; None where the work has failed, or was given up because nothing succeeds."""
        self._answered_s = boot_s()

        def attempt(written: Written) -> T | None:
            if boot_s() > self._answered_s + self._patience_s:
                return None
            visitor = self._visitors.get()
            try:
                result = work(visitor, written)
            except Failed:
                return None
            finally:
                self._visitors.put(visitor)
            self._answered_s = boot_s()
            return result

        results: list[T | None] = []
        for result in timekeeping.at_once(attempt, writes, VISITORS):
            results.append(result)
            self._progress(f"{doing}: {len(results):,} of {counted(len(writes), 'write')}")
        return results

    def _progress(self, text: str) -> None:
        if boot_s() > self._said_s + PROGRESS_S:
            self._said_s = boot_s()
            self._say(text)


def _last_due_s(writes: Sequence[Written]) -> float:
    return max((written.due_s for written in writes), default=0.0)


class FinalUpdateReads(FinalReads):
    """The final reads of a journey whose writes replace each other. Only the last acknowledged one is looked for."""

    def run(self) -> None:
        self.acknowledged = sorted(self.acknowledged, key=attrgetter("sent_s"))[-1:]
        self._await(self.acknowledged)
        for value, blank in list(self._held_back.items()):
            # The page has had no value at all. That is a loss if it shows a new one.
            if any(self.sightings[new.value] for new in self._write_anew(1)):
                self.sightings[value] = False
                self._value_log.looked("read", value, blank.began_ns, Completion("ok", 0))

    def _read(self, writes: Sequence[Written]) -> Sightings:
        (latest,) = writes
        unanswered = {written.value for written in self.writes if written.acknowledged_s is None}
        self._held_back.pop(latest.value, None)
        began_ns = boot_ns()
        try:
            shown = read_item(self._visitors.queue[-1], latest, unanswered)
        except Failed:
            return {latest.value: None}
        if shown is Shown.NOTHING:
            self._held_back[latest.value] = ReadFacts(began_ns, saw_others=False)
            return {latest.value: None}
        return {latest.value: shown is Shown.LATEST}
