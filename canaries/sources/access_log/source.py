"""The source that counts customers' requests in an access log, by route and method."""

from __future__ import annotations

import math
import time
from collections import Counter
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Final, Literal, NamedTuple

import msgspec

from canaries.history.series import COARSE_S, block_of
from canaries.sources.access_log.files import open_log, refusal
from canaries.sources.access_log.follower import Follower, Place
from canaries.sources.access_log.lines import FORMATS, GAVE_UP, NO_REQUEST, Entry, is_json, lines_of, parse
from canaries.sources.counts import Counts, Labels, Result, Source, Span, UnreadableSource, result_of_status
from canaries.sources.routes import OTHER_ROUTES, Routes

PROBES_AGENT: Final = "blackstart"
METHODS: Final = frozenset(("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE"))
OTHER_METHODS: Final = "others"
LATE_S: Final = 300.0
PROBES_FORGOTTEN_S: Final = 3600.0
FOLLOW_S: Final = 0.5
COUNT_S: Final = 2.0
"""How long :meth:`AccessLog.follow` and :meth:`AccessLog.count` go on reading a backlog."""
CELLS_MAX: Final = 50_000
"""The size of the tally at which reading waits for the next count."""
HELD_BLOCKS_MAX: Final = 288
STRAY_MAX: Final = 2
"""Lines of junk in a row that a quiet log may have, once it has shown that it can be parsed."""
TRIAL_LINES: Final = 200
UNPARSED: Final = f"has lines that cannot be parsed: have the server write {FORMATS}"

_Outcome = Result | Literal["unanswered", "probe"]
# A status below 100 is nginx's for a request that is not HTTP/1 or later.
_RESULTS: Final[list[Result]] = [
    result_of_status(status) if status >= 100 else "client_error" for status in range(1000)
]
_FAILURES: Final = ("server_error", "unanswered")
_MOVED: Final = (301, 308)
"""Servers redirect any path to HTTPS, so these do not show that a route exists."""


class _Position(NamedTuple):
    """What a restart must remember."""

    place: Place
    shows_probes: bool
    unprobed_since: float | None


class AccessLog(Source):
    """Follows the log at ``path`` from its present end, or from the ``position`` of earlier counts."""

    def __init__(self, path: Path, *, routes: Sequence[str] = (), patience_s: float = 1.0, position: str = "") -> None:
        self._path = path
        self._patterns = routes
        self._routes = Routes(routes)
        self._patience_s = patience_s
        stored = _position_in(position)
        self._follower = Follower(path, stored.place if stored else None)
        self._shows_probes = stored.shows_probes if stored else False
        self._unprobed_since = stored.unprobed_since if stored else None
        self._is_unparsed = False
        self._tally = Counter[tuple[float, str, str, _Outcome]]()
        """The requests since the last count, by time, route, method and outcome."""
        self._late_before = -math.inf
        self._is_catching_up = stored is not None
        self._held: dict[float, Counts] = {}
        """The requests that the next counts will have as ``earlier``."""
        self._parsed = self._junk = 0
        self._stray_max = STRAY_MAX if stored else 0

    def follow(self) -> None:
        self._read(FOLLOW_S)

    def count(self, span: Span) -> Counts:
        # What was logged while nobody watched is history: alarms would take it for the present.
        oldest_s = min(span.length_s + 1, LATE_S) if self._is_catching_up else LATE_S
        self._late_before = span.end_wall - oldest_s
        is_up_to_date = self._read(COUNT_S)
        self._is_catching_up &= not is_up_to_date
        counts, probes = self._take_tally(span.end_wall)
        if problem := self._judge():
            self._hold(counts, span.end_wall)
            raise UnreadableSource(problem)
        # In a backlog, the probes of this span are not missing: they have not been reached.
        counts.probes = probes if self._shows_probes and (is_up_to_date or probes) else None
        counts.earlier, self._held = self._held, {}
        position = _Position(self._follower.place, self._shows_probes, self._unprobed_since)
        counts.position = msgspec.json.encode(position).decode()
        return counts

    def close(self) -> None:
        self._follower.close()

    def trial(self) -> str:
        """A clause about the log's last lines, for ``--test``. Changes nothing. Raises :class:`UnreadableSource`."""
        lines = self._last_lines()
        if not lines:
            return "it is empty so far"
        parsed = [(line, entry) for line in lines if (entry := parse(line, timed=True))]
        requests = [(line, entry) for line, entry in parsed if entry is not NO_REQUEST]
        if len(parsed) * 2 < len(lines):
            raise UnreadableSource(UNPARSED)
        subject = "its only line is" if len(lines) == 1 else f"its last {len(lines)} lines are"
        if not requests:
            return f"{subject} in JSON, but not about requests: check that this is the access log"
        entries = [entry for _, entry in requests]
        routes = self._number_of_routes(entries)
        clause = f"{subject} in {_format_of(*requests[-1])}, with {routes} route{'' if routes == 1 else 's'}"
        if any(took_s is not None for *_, took_s in entries):
            return f"{clause}, and with request times"
        return f"{clause}, and without request times, so a client that has given up (499) counts as an error"

    def _last_lines(self) -> list[str]:
        try:
            with closing(open_log(self._path)) as file:
                start, data = file.end()
        except OSError as error:
            raise refusal(self._path, error) from None
        if start and b"\n" not in data:
            raise UnreadableSource(UNPARSED)
        first = data.find(b"\n") + 1 if start and data[0] else 0
        return lines_of(data[first : data.rfind(b"\n") + 1])[-TRIAL_LINES:]

    def _number_of_routes(self, entries: list[Entry]) -> int:
        routes = Routes(self._patterns)
        names = {
            routes.of_path(target, exists=_exists(status, self._outcome_of(status, took_s)), now_s=0)
            for _, _, target, status, agent, took_s in entries
            if agent != PROBES_AGENT
        }
        return len({routes.renamed(name, now_s=0) for name in names} - {OTHER_ROUTES})

    def _read(self, limit_s: float) -> bool:
        """Tally new lines for about ``limit_s`` at most. Returns whether that was all of them."""
        deadline = time.monotonic() + limit_s
        if len(self._tally) >= CELLS_MAX:
            return False
        for chunk in self._follower.chunks():
            self._add(lines_of(chunk))
            if time.monotonic() >= deadline or len(self._tally) >= CELLS_MAX:
                return False
        return True

    def _add(self, lines: list[str]) -> None:
        now_s, route_of, late_before = time.monotonic(), self._routes.of_path, self._late_before
        entries = [entry for line in lines if (entry := parse(line))]
        self._parsed += len(entries)
        self._junk += len(lines) - len(entries)
        cells: list[tuple[float, str, str, _Outcome]] = []
        for entry in entries:
            if entry is NO_REQUEST:
                continue
            second, method, target, status, agent, took_s = entry
            at = math.inf if second is None else second
            if at < late_before:
                at -= at % COARSE_S  # a backlog takes one cell for five minutes
            if agent == PROBES_AGENT:
                cells.append((at, "", "", "probe"))
                continue
            outcome = self._outcome_of(status, took_s)
            route = route_of(target, exists=_exists(status, outcome), now_s=now_s, failing=outcome in _FAILURES)
            cells.append((at, route, method if method in METHODS else OTHER_METHODS, outcome))
        self._tally.update(cells)

    def _outcome_of(self, status: int, took_s: float | None) -> _Outcome:
        if status not in GAVE_UP:
            return _RESULTS[status]
        # A client that waits for one second is logged with 0.999 as often as with 1.001.
        has_waited = took_s is None or round(took_s, 1) >= self._patience_s
        return "unanswered" if has_waited else "client_error"

    def _take_tally(self, end_wall: float) -> tuple[Counts, int]:
        """Empty the tally. Returns the requests and the probes that are not late, and holds the late requests."""
        tally, self._tally = self._tally, Counter()
        counts, probes, has_probes, now_s = Counts(), 0, False, time.monotonic()
        for (at, route, method, outcome), number in tally.items():
            is_late = at < self._late_before
            if outcome == "probe":
                has_probes = True
                probes += 0 if is_late else number
                continue
            into = self._held_at(at) if is_late else counts
            # The words that led to a fold, such as the names of users, are then never stored.
            route = self._routes.renamed(route, now_s=now_s, failing=outcome in _FAILURES)
            if outcome == "unanswered":
                into.unanswered += number
                outcome = "server_error"
            into.add(Labels(route=route, operation=method), outcome, number)
        self._remember_probes(has_probes, bool(counts), end_wall)
        return counts, probes

    def _remember_probes(self, has_probes: bool, has_customers: bool, end_wall: float) -> None:
        if has_probes:
            self._shows_probes, self._unprobed_since = True, None
        elif not has_customers:
            return
        elif self._unprobed_since is None:
            self._unprobed_since = end_wall
        elif end_wall - self._unprobed_since >= PROBES_FORGOTTEN_S:
            self._shows_probes = False

    def _judge(self) -> str:
        """Why the lines since the last count give no true picture; empty if they do."""
        parsed, junk = self._parsed, self._junk
        if junk > max(parsed, self._stray_max):
            self._is_unparsed = True
        elif parsed:
            self._is_unparsed, self._stray_max = False, STRAY_MAX
        # Junk adds up until a line can be parsed, or a quiet log in a new format would pass as stray lines.
        if parsed or self._is_unparsed:
            self._parsed = self._junk = 0
        # As long as the server writes to a file that we have open, it does not matter what is at the path.
        if self._follower.problem and not parsed:
            return self._follower.problem
        return UNPARSED if self._is_unparsed else ""

    def _hold(self, counts: Counts, end_wall: float) -> None:
        """Keep the requests of a span that has no counts, since the next position will be past them."""
        if counts:
            self._held_at(end_wall).add_all(counts)
        for block in sorted(self._held)[:-HELD_BLOCKS_MAX]:
            del self._held[block]

    def _held_at(self, wall: float) -> Counts:
        block = block_of(wall)
        if block not in self._held:
            self._held[block] = Counts()
        return self._held[block]


def _exists(status: int, outcome: _Outcome) -> bool:
    """Whether a request shows that its path is one of the site's."""
    return status not in _MOVED if outcome == "ok" else outcome in _FAILURES


def _format_of(line: str, entry: Entry) -> str:
    if is_json(line):
        return "JSON"
    *_, agent, _ = entry
    return "the combined format" if agent else "the common format (in which probes look like customers)"


def _position_in(text: str) -> _Position | None:
    """The position in a text. None if it is empty, or of another kind of source."""
    try:
        return msgspec.json.decode(text, type=_Position)
    except msgspec.DecodeError:
        return None
