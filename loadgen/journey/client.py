"""The load client that plays journeys: it writes unique values to an application over HTTP, and reads them back."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from blackstart.client import Client, Invocation
from loadgen.journey.answers import Answer, Item, Unreadable
from loadgen.journey.file import PAGE_INDEX, Journey, JourneyFile, Lookup, Request
from loadgen.journey.session import Listener, Names, NotCaptured, Session, SessionLost, SharedLogin
from loadgen.journey.site import Denied, Failed, NotLookedUp, Refused, Site
from loadgen.journey.templates import Value
from loadgen.journey.usual_answer import UsualAnswer
from loadgen.workloads.journey import Terms, Written, has_several_writes, ids_of, values_in
from reports.judges.checkers.workloads.journey import NOT_LOOKED_UP
from reports.rundir.clock import boot_s

PAGES_MAX = 10_000
WAIT_MAX_S = 10.0
"""For a job whose result a write needs. The end of the load waits for its writers."""
ABSENT = (404, 410)
MAY_MEAN_ABSENT = (400, 403, 422, 500)

Captured = Mapping[str, Mapping[str, Value]]
"""By journey, the values that its setup has captured."""


def terms_of(source: str, file: JourneyFile) -> Terms:
    journey = file.journey
    lookups = {"read": journey.read, "list": journey.list_}
    return Terms(
        source=source,
        request=journey.write_label,
        read=journey.read.label,
        within_s=journey.read.within,
        listed=journey.list_ is not None,
        list_needs_details=bool(journey.list_ and journey.list_.names() & journey.captured_by_write()),
        deleted=bool(journey.delete),
        updates=journey.is_update,
        shared=tuple(name for name, lookup in lookups.items() if lookup and not journey.names_the_write(lookup)),
    )


class AnswerLog:
    """Learns what an application's successful responses look like, while a journey is tried before any fault."""

    def __init__(self, journey: Journey, listener: Listener = lambda *_: None) -> None:
        self._write = journey.parts_of_write().changing[-1]
        self._read = journey.read
        self._listener = listener
        self._to_latest_write: Answer | None = None
        self._to_writes: list[Answer] = []
        """Those that a read has followed. Another may only have asked for a login."""
        self._to_read: Answer | None = None
        self._was_refused = False

    def hear(self, request: Request, answer: Answer) -> None:
        self._listener(request, answer)
        if request is self._read and self._to_latest_write is not None:
            self._to_writes.append(self._to_latest_write)
            self._to_latest_write = None
        if request is self._write:
            self._to_latest_write = answer
        elif request is self._read and values_in(answer.text):
            self._to_read = answer
        elif request is self._read:
            self._was_refused |= answer.status in MAY_MEAN_ABSENT

    def usual(self, *, has_one_session: bool) -> UsualAnswer:
        first, second = self._to_writes[-2:]
        usual = UsualAnswer.of(first, second, self._to_read)
        return replace(usual, refuses_missing_items=self._was_refused, has_one_session=has_one_session)


class JourneyClient(Client):
    """A load client that acts as one user of an application, and performs the writes and reads of some journeys.

    The journeys are known by their sources. An operation's value is a :class:`Written`.

    It writes in one session and reads in another, because a session may show what was never stored, as in the message
    "your order was saved". Where a login ends the user's other sessions, it has to do both in the same.
    """

    functions = ("write", "look-up", "read", "list", "items", "delete")

    def __init__(
        self,
        files: Mapping[str, JourneyFile],
        site: Site,
        captured: Captured,
        listener: Listener = lambda *_: None,
        logins: Mapping[str, SharedLogin] | None = None,
        usual: Mapping[str, UsualAnswer] | None = None,
    ) -> None:
        """By source, ``logins`` has the one that the clients of a process share for reading, and ``usual`` the answers
        of the proof."""
        self.usual = dict(usual or {})
        self._writers: dict[str, Session] = {}
        self._readers: dict[str, Session] = {}
        for source, file in files.items():
            login = (logins or {}).get(source) or SharedLogin()
            writers_login = login if login.is_the_only_one else None
            self._writers[source] = Session(file, site, captured.get(source, {}), listener, writers_login)
            self._readers[source] = Session(file, site, captured.get(source, {}), listener, login)

    def has_one_session(self, source: str) -> bool:
        """After a proof, in which writer and reader take turns: whether each login has ended the other's session."""
        return self._writers[source].logins > 1 and self._readers[source].logins > 1

    def get(self, source: str, path: str) -> None:
        """Request a page as the user of a journey, who logs in again if need be. Raises :class:`Failed`."""
        _despite_expiry(partial(self.get_once, source, path))

    def get_once(self, source: str, path: str) -> None:
        session, page = self._readers[source], Request(get="/")
        session.sign_in()
        answer = session.send(page, {}, session.site.origin() + path)
        session.require_success(page, answer, {}, redirect_succeeds=False)

    def sign_in(self) -> None:
        """Log in ahead of the first operation, which tries again if this fails."""
        for session in (*self._writers.values(), *self._readers.values()):
            with suppress(Failed):
                session.sign_in()

    def invoke(self, operation: Invocation) -> object:
        """A write returns what it has captured; a read or a list, how many items show each value that it has met;
        ``items``, all those of the list, or without one those of the read."""
        written: Written = operation.value
        names: Names = {"value": operation.key, **ids_of(written.value)}
        for name, captured in written.details.items():
            # A control must differ wherever the value stands, as in a captured URL, or an echo would go unnoticed.
            is_affected = isinstance(captured, str) and operation.key not in ("", written.value)
            names[name] = re.sub(written.value, operation.key, captured, flags=re.I) if is_affected else captured
        writer, reader = self._writers[written.terms.source], self._readers[written.terms.source]
        usual = self.usual.get(written.terms.source)
        if operation.function == "write":
            return _write(writer, names, usual)
        is_early = written.acknowledged_s is not None and boot_s() < written.due_s
        try:
            return _despite_expiry(partial(_repeatable, operation, names, writer, reader, usual))
        except Refused:
            if operation.function == "read" and is_early and (usual is None or usual.refuses_missing_items):
                return Counter()  # the work in the background has not made the item yet
            raise


def _despite_expiry(requests: Callable[[], object]) -> object:
    with suppress(SessionLost):
        return requests()
    try:
        return requests()
    except SessionLost as error:  # right after a login, so it is about the item
        raise Denied(str(error)) from None


def _repeatable(
    operation: Invocation, names: Names, writer: Session, reader: Session, usual: UsualAnswer | None
) -> object:
    if operation.function == "look-up":
        return _look_up(reader, names)
    if operation.function == "delete":
        writer.sign_in()
        writer.play(writer.journey.delete, names)
        return None
    return _look(reader, operation, names, usual)


def _write(session: Session, names: Names, usual: UsualAnswer | None) -> Names:
    journey = session.journey
    parts = journey.parts_of_write()
    wait_s = min(journey.read.within, WAIT_MAX_S)
    _play_signed_in(session, partial(session.play, parts.preparing, names))
    # These are never repeated: behind a proxy that retries, even a refusal may follow work that was done.
    *_, answer = session.play(parts.changing, names, redirect_succeeds=False, wait_s=wait_s)
    # With a 'body', the journey itself says what acknowledges a write.
    if usual is not None and parts.changing[-1].body is None and (why := usual.deviation(answer)):
        raise Failed(f"{parts.changing[-1].label}: {why}")
    try:
        _play_signed_in(session, partial(session.play, parts.finding, names, redirect_succeeds=False, wait_s=wait_s))
    except Failed as error:
        details = _details(journey, names)
        if not journey.kept_names() <= details.keys():
            details[NOT_LOOKED_UP] = 1
        raise NotLookedUp(str(error), details) from None
    return _details(journey, names)


def _play_signed_in(session: Session, play: Callable[[], object]) -> None:
    """Send requests that change nothing; once more, if the session has expired."""
    try:
        session.sign_in()
        play()
    except SessionLost:
        session.sign_in()
        play()


def _details(journey: Journey, names: Names) -> Names:
    """What is recorded of a write."""
    recorded = journey.kept_names() | journey.names_to_find_by()
    return {name: names[name] for name in sorted(recorded & names.keys())}


def _look_up(session: Session, names: Names) -> Names | None:
    """A write's details, from its finding requests again. None if they succeed, and do not show it."""
    session.sign_in()
    try:
        session.play(session.journey.parts_of_write().finding, names, redirect_succeeds=False)
    except NotCaptured:
        return None
    return _details(session.journey, names)


def _look(session: Session, operation: Invocation, names: Names, usual: UsualAnswer | None) -> object:
    lookup: Lookup = session.journey.read
    if operation.function != "read":
        lookup = session.journey.list_ or lookup
    session.sign_in()
    try:
        pages = _new_items(_pages(session, lookup, names, usual))
        if operation.function == "items":
            return [item for page in pages for item in page.new]
        return _find(pages, operation.key) if operation.function == "read" else _count(pages)
    except Unreadable as error:
        raise Failed(f"{lookup.label}: {error}") from None
    except Failed as error:
        raise type(error)(f"{lookup.label}: {error}") from None


class _Page(NamedTuple):
    new: list[Item]
    repeated: list[Item]
    """Those that an earlier page had too."""


def _new_items(pages: Iterator[list[Item]]) -> Iterator[_Page]:
    """The pages up to one that has nothing new: some applications repeat their last page for any higher number."""
    known: set[bytes] = set()
    for items in pages:
        page = _Page([], [])
        for item in items:
            if item.digest in known:
                page.repeated.append(item)
            else:
                page.new.append(item)
        if not page.new:
            return
        known.update(item.digest for item in items)
        yield page


def _find(pages: Iterator[_Page], wanted: str) -> Counter[str]:
    """The values on all pages, or up to the one that has ``wanted``."""
    found: set[str] = set()
    for page in pages:
        for item in page.new:
            found |= values_in(item.text)
        if wanted in found:
            break
    return Counter(found)


def _count(pages: Iterator[_Page]) -> Counter[str]:
    """How many items show each value. One whose copies cannot be counted has the count 0, and so stays untested."""
    counts: Counter[str] = Counter()
    doubtful: set[str] = set()
    has_groups = False
    for page in pages:
        for item in page.new:
            values = values_in(item.text)
            counts.update(values)
            has_groups |= has_several_writes(values)
        for item in page.repeated:  # a copy without an id; or the item is pinned, or the order is not stable
            doubtful |= values_in(item.text)
    if has_groups:  # the items are whole groups of rows, within which copies go unseen
        doubtful.update(counts)
    for value in doubtful:
        if counts[value] == 1:
            counts[value] = 0
    return counts


def _pages(session: Session, lookup: Lookup, names: Names, usual: UsualAnswer | None) -> Iterator[list[Item]]:
    """The items of each page."""
    paging = lookup.sent_names()
    is_counted = not paging.isdisjoint({"page", "offset", *({PAGE_INDEX} - names.keys())})
    # A page about one write may link to the next one's, and has no pages.
    follows_links = lookup.items is not None or not session.journey.names_the_write(lookup)
    url, offset, cursor = "", 0, ""
    for page in range(1, PAGES_MAX + 1):
        position: Names = {PAGE_INDEX: page - 1, **names, "page": page, "offset": offset, "next": cursor}
        answer = session.send(lookup, position, url)
        if _is_absent(session, lookup, answer, is_past_the_end=is_counted and page > 1):
            return
        _require_success(session, lookup, answer, position)
        items = answer.items(lookup.items, of_a_list=lookup is session.journey.list_)
        _refuse_login_page(session, answer, items)
        if usual is not None and lookup.body is None and not (is_counted and page > 1):
            _refuse_error_page(usual, answer, items)
        yield items
        offset += len(items)
        if is_counted:
            continue
        following = None
        if lookup.next is not None:
            following = session.find(lookup.next, answer, position)
        elif follows_links:
            following = answer.next_page()
        if not following:
            return
        if "next" in paging:
            cursor = str(following)
        else:
            url = session.site.at_home(str(following), answer.url)
    raise Failed(f"it has more than {PAGES_MAX:,} pages")


def _require_success(session: Session, lookup: Lookup, answer: Answer, names: Names) -> None:
    try:
        session.require_success(lookup, answer, names, redirect_succeeds=False)
    except Failed as error:
        if answer.status in MAY_MEAN_ABSENT and session.journey.names_the_write(lookup):
            kind = Denied if answer.status < 500 else Refused
            raise kind(str(error)) from None
        raise


def _refuse_error_page(usual: UsualAnswer, answer: Answer, items: list[Item]) -> None:
    """Some applications report errors with the status 200."""
    if not any(values_in(item.text) for item in items) and (why := usual.error_in_read(answer)):
        raise Refused(why)


def _is_absent(session: Session, lookup: Lookup, answer: Answer, *, is_past_the_end: bool) -> bool:
    """Whether the answer says that there is nothing. A page that all writes share must exist."""
    if answer.status not in ABSENT or answer.status in lookup.status:
        return False
    return is_past_the_end or session.journey.names_the_write(lookup)


def _refuse_login_page(session: Session, answer: Answer, items: list[Item]) -> None:
    """Some applications answer a lost session with their login form, and the status 200."""
    if session.journey.login and not any(values_in(item.text) for item in items) and answer.asks_for_password():
        session.lose()
        raise SessionLost("the page asks for a password")
