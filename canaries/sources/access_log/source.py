"""The source that counts customers' requests in an access log, by route, as reads and writes."""

from __future__ import annotations

import math
import time
from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import suppress
from itertools import accumulate
from pathlib import Path
from typing import Final, Literal, NamedTuple

import msgspec

from blackstart._shared.phrases import counted
from canaries.model.counts import (
    ACCESS,
    Counts,
    Labels,
    Requests,
    Result,
    Source,
    Span,
    UnreadableSource,
    least_s,
    result_of_status,
)
from canaries.model.timing import COARSE_S, block_of
from canaries.sources.access_log.cancels import Cancels
from canaries.sources.access_log.containers import Containers, ContainersPlace, filters_of
from canaries.sources.access_log.follower import Bookmark, Follower
from canaries.sources.access_log.lines import (
    GAVE_UP,
    PROBES_AGENT,
    UPGRADED,
    Entry,
    Parser,
    lines_of,
    parse,
    resembles_request,
)
from canaries.sources.routes import OTHER_ROUTES, Routes

LATE_S: Final = 300.0
PROBES_FORGOTTEN_S: Final = 3600.0
FOLLOW_S: Final = 0.5
COUNT_S: Final = 2.0
"""How long :meth:`AccessLog.follow` and :meth:`AccessLog.count` go on reading."""
CELLS_MAX: Final = 50_000
"""The size of the tally at which a backlog waits for the next count."""
HELD_BLOCKS_MAX: Final = 288
STRAY_MAX: Final = 2
"""Requests in a row that may be misread in a quiet log, once one has been understood."""
NOTICES_MAX: Final = 50
BURST: Final = 10
"""The same for other lines, of which one count adds only so many: a server that starts may write hundreds."""
TRIAL_LINES: Final = 200
_NAME_THE_FORMAT: Final = "paste nginx's line into 'log-format', or name the 'json-fields'"
UNPARSED: Final = f"has requests that cannot be parsed: {_NAME_THE_FORMAT}"
NO_REQUESTS: Final = f"has lines, but no request among them: check that it is the access log; if so, {_NAME_THE_FORMAT}"
NGINX_TIMED: Final = (
    """log_format timed '$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent"""
    """ "$http_referer" "$http_user_agent" $request_time';"""
)
APACHE_TIMED: Final = r'LogFormat "%h %l %u %t \"%r\" %>s %O \"%{Referer}i\" \"%{User-Agent}i\" %D" combined'

_Outcome = Result | Literal["unanswered", "cancelled", "probe"]
"""A client has ``cancelled`` if it gave up, and the log does not say after how long."""
_Cell = tuple[float, str, str, _Outcome, int, float | None]
"""A time, a route, an operation, an outcome, a status, and a step of :attr:`Requests.times`."""
# A status below 100 is nginx's for a request that is not HTTP/1 or later.
_RESULTS: Final[list[Result]] = [
    result_of_status(status) if status >= 100 else "client_error" for status in range(1000)
]
_FAILURES: Final = ("server_error", "unanswered")
_MOVED: Final = (301, 308)
"""Servers redirect any path to HTTPS, so these do not show that a route exists."""
_PRESENT: Final = math.inf


class _Position(NamedTuple):
    """What a restart must remember."""

    place: Bookmark | ContainersPlace
    shows_probes: bool
    unprobed_since: float | None


class AccessLog(Source):
    """Follows a file or containers from the present end of their log, or from the ``position`` of earlier counts."""

    def __init__(
        self,
        log: str | Path,
        parser: Parser = parse,
        *,
        routes: Sequence[str] = (),
        patience_s: float = 1.0,
        position: str = "",
    ) -> None:
        self._parse = parser
        self._patterns = routes
        self._routes = Routes(routes)
        self._patience_s = patience_s
        stored = _position_in(position)
        self._log = _followed(str(log), stored.place if stored else None)
        self._shows_probes = stored.shows_probes if stored else False
        self._unprobed_since = stored.unprobed_since if stored else None
        self._tally = Counter[_Cell]()
        """The requests since the last count."""
        self._cancels, self._past_cancels = Cancels(), Cancels()
        self._span: Span | None = None
        """That of the last count."""
        self._held: dict[float, Counts] = {}
        """The requests that the next counts will have as ``earlier``."""
        self._parsed = self._skipped = self._late = 0
        """Lines since the last count."""
        self._misread = self._notices = 0
        """Skipped lines since the last count that had a request."""
        self._has_understood = False
        self._fault = ""

    def follow(self) -> None:
        self._read(FOLLOW_S)

    def count(self, span: Span) -> Counts:
        self._span = span
        is_up_to_date = self._read(min(COUNT_S, span.length_s / 2))  # or the next counts would pile up
        counts, probes = self._take_tally(span)
        problem = self._judge()
        counts.skipped, counts.late = self._skipped, self._late
        self._parsed = self._skipped = self._late = 0
        if problem:
            self._hold(counts, span.end_wall)
            raise UnreadableSource(problem)
        # Behind the log's end, the probes of this span are not missing: they have not been reached.
        counts.probes = probes if self._shows_probes and (is_up_to_date or probes) else None
        counts.earlier, self._held = self._held, {}
        counts.is_catching_up = self._log.has_backlog
        position = _Position(self._log.place, self._shows_probes, self._unprobed_since)
        counts.position = msgspec.json.encode(position).decode()
        return counts

    def close(self) -> None:
        self._log.close()

    def trial(self) -> str:
        """What the log's last lines show, for ``--test``. Changes nothing. Raises :class:`UnreadableSource`."""
        lines = lines_of(self._log.last_lines())[-TRIAL_LINES:]
        if not lines:
            return "it is empty so far"
        entries, skipped = self._sorted(lines)
        if sum(map(resembles_request, skipped)) > len(entries):
            raise UnreadableSource(UNPARSED)
        if not entries:
            raise UnreadableSource(NO_REQUESTS)
        clauses = [
            f"its last {counted(len(lines), 'line')} had {counted(len(entries), 'request')}"
            f" on {counted(self._number_of_routes(entries), 'route')}",
            f"{len(skipped)} skipped, {_number_of_late(entries)} late",
        ]
        if all(agent in (None, "", "-") for *_, agent, _ in entries):
            clauses.append("it has no user agents, so probes look like customers")
        if any(took_s is not None for *_, took_s in entries):
            return "; ".join([*clauses, "latency is watched"])
        clauses.append("latency is unwatched, since it has no request times. To add them:")
        if self._parse is not parse:
            return "; ".join(clauses) + " log $request_time, and have it in 'log-format' or 'json-fields'"
        advice = (f"nginx:  {NGINX_TIMED} and end the access_log line with: timed;", f"Apache: {APACHE_TIMED}")
        return "\n          ".join(["; ".join(clauses), *advice])

    def _sorted(self, lines: list[str]) -> tuple[list[Entry], list[str]]:
        """The requests in some lines, and the other lines."""
        parsed = list(map(self._parse, lines))
        entries = list(filter(None, parsed))
        if len(entries) == len(lines):
            return entries, []
        return entries, [line for line, entry in zip(lines, parsed, strict=True) if entry is None]

    def _number_of_routes(self, entries: list[Entry]) -> int:
        routes = Routes(self._patterns)
        names = {
            routes.of_path(target, exists=_exists(status, self._outcome_of(status, took_s)), now_s=0)
            for _, _, target, status, agent, took_s in entries
            if agent != PROBES_AGENT
        }
        return len({routes.renamed(name, now_s=0) for name in names} - {OTHER_ROUTES})

    def _read(self, limit_s: float) -> bool:
        """Tally new lines, then older ones, for about ``limit_s`` at most. Returns whether no new ones are left."""
        deadline = time.monotonic() + limit_s
        for chunk in self._log.chunks():
            self._add(chunk)
            if chunk and time.monotonic() >= deadline:
                return False
        # What was logged while nobody watched is history: alarms would take it for the present.
        if (span := self._span) and len(self._tally) < CELLS_MAX:
            for chunk in self._log.backlog():
                self._add(chunk, history_before=_begin_of(span))
                if time.monotonic() >= deadline or len(self._tally) >= CELLS_MAX:
                    break
        return True

    def _add(self, chunk: bytes, history_before: float | None = None) -> None:
        """A line that was just appended is of the present, whatever time it bears: Apache's is that of the start."""
        entries, skipped = self._sorted(lines_of(chunk))
        self._parsed += len(entries)
        self._skipped += len(skipped)
        self._misread += sum(map(resembles_request, skipped))
        now_s, route_of, at = time.monotonic(), self._routes.of_path, _PRESENT
        late_before = self._span.end_wall - LATE_S if self._span else -math.inf
        cells: list[_Cell] = []
        for second, method, target, status, agent, took_s in entries:
            if history_before is not None:
                at = _time_in_backlog(second, history_before)
            if second is not None and second < late_before:
                self._late += 1
            if agent == PROBES_AGENT:
                cells.append((at, "", "", "probe", status, None))
                continue
            outcome = self._outcome_of(status, took_s)
            route = route_of(target, exists=_exists(status, outcome), now_s=now_s, failing=outcome in _FAILURES)
            step_s = least_s(took_s) if took_s is not None and outcome == "ok" and status != UPGRADED else None
            cells.append((at, route, ACCESS.get(method, ""), outcome, status, step_s))
        self._tally.update(cells)

    def _outcome_of(self, status: int, took_s: float | None) -> _Outcome:
        if status not in GAVE_UP:
            return _RESULTS[status]
        if took_s is None:
            return "cancelled"
        # A client that waits for one second is logged with 0.999 as often as with 1.001.
        return "unanswered" if round(took_s, 1) >= self._patience_s else "client_error"

    def _take_tally(self, span: Span) -> tuple[Counts, int]:
        """Empty the tally. Returns the requests and the probes of the present, and holds the older requests."""
        tally, self._tally = self._tally, Counter()
        counts, probes, has_probes, now_s = Counts(), 0, False, time.monotonic()
        cancelled: dict[float, Counter[Labels]] = defaultdict(Counter)
        for (at, route, operation, outcome, status, step_s), number in tally.items():
            block = block_of(at) if at < _begin_of(span) else _PRESENT
            if outcome == "probe":
                has_probes = True
                probes += number if block == _PRESENT else 0
                continue
            into = counts if block == _PRESENT else self._held_in(block)
            # The words that led to a fold, such as the names of users, are then never stored.
            route = self._routes.renamed(route, now_s=now_s, failing=outcome in _FAILURES)
            labels = Labels(route=route, operation=operation)
            statuses: dict[int, float] = {status: number} if status >= 400 else {}
            if outcome == "cancelled":
                cancelled[block][labels] += number
            elif outcome == "unanswered":
                into.unanswered += number
                into.add_requests(labels, Requests(server_error=number, given_up=number, statuses=statuses))
            elif step_s is None:
                requests = Requests(statuses=statuses)
                setattr(requests, outcome, number)
                into.add_requests(labels, requests)
            else:
                into.add_requests(labels, Requests(ok=number, times={step_s: number}))
        self._cancels.add_to(counts, cancelled.pop(_PRESENT, {}))
        for block in sorted(cancelled):
            self._past_cancels.add_to(self._held[block], cancelled[block])
        self._remember_probes(has_probes, bool(counts), span.end_wall)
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
        # Skipped lines add up until a request is understood, or a quiet log in a new format would pass.
        self._notices += min(self._skipped, BURST)
        if self._skipped and not self._has_understood and not self._parsed:
            with suppress(UnreadableSource):
                self._has_understood = any(map(self._parse, lines_of(self._log.last_lines())[-TRIAL_LINES:]))
        if self._misread > max(self._parsed, STRAY_MAX if self._has_understood else 0):
            self._fault = UNPARSED
        elif self._parsed:
            self._fault, self._has_understood = "", True
        elif self._notices > (NOTICES_MAX if self._has_understood else 0):
            self._fault = self._fault or NO_REQUESTS
        if self._parsed or self._fault:
            self._misread = self._notices = 0
        # As long as the server writes to a file that we have open, it does not matter what is at the path.
        return self._log.problem if self._log.problem and not self._parsed else self._fault

    def _hold(self, counts: Counts, end_wall: float) -> None:
        """Keep the requests of a span that has no counts, since the next position will be past them."""
        if counts:
            self._held_in(block_of(end_wall)).add_all(counts)
        for block in sorted(self._held)[:-HELD_BLOCKS_MAX]:
            del self._held[block]

    def _held_in(self, block: float) -> Counts:
        if block not in self._held:
            self._held[block] = Counts()
        return self._held[block]


def _exists(status: int, outcome: _Outcome) -> bool:
    """Whether a request shows that its path is one of the site's."""
    return status not in _MOVED if outcome == "ok" else outcome in _FAILURES or outcome == "cancelled"


def _followed(log: str, place: Bookmark | ContainersPlace | None) -> Follower | Containers:
    if filters_of(log):
        return Containers(log, place if isinstance(place, ContainersPlace) else None)
    return Follower(Path(log).expanduser(), place if isinstance(place, Bookmark) else None)


def _begin_of(span: Span) -> float:
    """In Unix seconds, and a second early, since the times in logs are rounded down."""
    return span.end_wall - min(span.length_s, LATE_S) - 1


def _time_in_backlog(second: int | None, history_before: float) -> float:
    """A line without a time, or with one in the future, is not known to be of the present."""
    if second is None or second > history_before + 2 * LATE_S:
        return history_before - 1
    return second if second >= history_before else second - second % COARSE_S  # one cell for five minutes


def _number_of_late(entries: list[Entry]) -> int:
    """How many bear a time long before that of a line above them."""
    seconds = [second for second, *_ in entries if second is not None]
    return sum(second < newest - LATE_S for second, newest in zip(seconds, accumulate(seconds, max), strict=True))


def _position_in(text: str) -> _Position | None:
    """The position in a text. None if it is empty, or of another kind of source."""
    try:
        return msgspec.json.decode(text, type=_Position)
    except msgspec.DecodeError:
        return None
