"""Parses the lines of an access log: the common and combined formats, and JSON. Pure.

This runs for every request of a busy site, so it splits lines rather than matching them, and returns plain tuples.
"""

from __future__ import annotations

import re
from datetime import datetime
from functools import lru_cache
from typing import Any, Final

import msgspec

Entry = tuple[int | None, str, str, int, Any, float | None]
"""A request's time in Unix seconds, method, target, status, user agent, and the seconds that it took."""
NO_REQUEST: Final[Entry] = (None, "", "", -1, "", None)
"""Stands for a line that is understood but is not about a request, such as Caddy's notice that it has started."""
GAVE_UP: Final = (499, 0)
"""The statuses with which nginx and Caddy record that the client left before the answer."""
FORMATS: Final = "the common or combined format, or JSON lines with a status and a path"

_BOM = "\xef\xbb\xbf"
_TIME_MAX = 1e10
_STATUSES: dict[Any, int] = {form: code for code in range(1000) for form in (code, str(code), f"{code:03}")}
_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
_COMMON_TIME = re.compile(r"(\d\d)/(\w{3})/(\d{4}):([\d:.]+) ?([+-]\d{4})?")
_NAMED_SECONDS = re.compile(r'\b(?:rt|request_time)[=:]"?(\d+(?:\.\d+)?)')
_BARE_SECONDS = re.compile(r'(?<!\S)(?:(\d{1,5}\.\d+)|"(\d{1,5}\.\d{3})")(?!\S)')
_MICROSECONDS = re.compile(r'\s*(?:"[^"]*" )*(\d{1,12})\s*')
_ESCAPE_OR_CONTROL = re.compile(r'(\\["\\])|[\\\x00-\x1f]')


def lines_of(chunk: bytes) -> list[str]:
    """The lines in some bytes of a log. Routes are ASCII, so Latin-1 will do, which takes any bytes."""
    text = chunk.decode("latin-1").replace(_BOM, "").replace("\0", "").replace("\r", "")
    return [line for line in text.split("\n") if line]


def is_json(line: str) -> bool:
    return line.lstrip().startswith("{")


def parse(line: str, timed: bool = False) -> Entry | None:
    """The request in a line, or None for junk. Its seconds are read only if ``timed``, or if its client gave up."""
    if line[0] in "{ \t" and is_json(line):
        return _parse_json(line, timed)
    if "\\" in line:
        line = line.replace("\\\\", "%5C").replace('\\"', "%22")
    parts = line.split('"', 6)
    if len(parts) < 3:
        return None
    at = _seconds_since_1970(parts[0].rpartition("[")[2])
    if at is None:
        # Apache writes an empty name of a user in quotes.
        return parse(line.replace(' "" [', " - ["), timed) if ' "" [' in line else None
    status = _STATUSES.get(parts[2][1:5].partition(" ")[0])
    if status is None:
        return None
    method, _, rest = parts[1].partition(" ")
    is_combined = len(parts) == 7
    took_s = None
    if timed or status in GAVE_UP:
        further_fields = parts[6] if is_combined else " ".join('"'.join(parts[2:]).split()[2:])
        took_s = _request_time_in(further_fields)
    return at, method, rest.partition(" ")[0], status, parts[5] if is_combined else "", took_s


def _request_time_in(fields: str) -> float | None:
    """The request time in seconds among the further fields at the end of a line."""
    if match := _NAMED_SECONDS.search(fields):
        return float(match[1])
    if match := _BARE_SECONDS.search(fields):
        return float(match[1] or match[2])
    if match := _MICROSECONDS.fullmatch(fields):
        return int(match[1]) / 1e6
    return None


class _CaddyHeaders(msgspec.Struct, gc=False):
    agents: tuple[str, ...] = msgspec.field(default=(), name="User-Agent")


class _CaddyRequest(msgspec.Struct, gc=False):
    method: str = ""
    uri: str | None = None
    headers: _CaddyHeaders | None = None


class _Json(msgspec.Struct, gc=False):
    """The fields that we need of a JSON line, under each of their usual names."""

    status: str | int | None = None
    status_code: str | int | None = None
    response_status: str | int | None = None
    request: str | _CaddyRequest | None = None
    request_uri: str | None = None
    uri: str | None = None
    path: str | None = None
    url: str | None = None
    request_method: str | None = None
    method: str | None = None
    http_user_agent: Any = None
    user_agent: Any = None
    useragent: Any = None
    camel_user_agent: Any = msgspec.field(default=None, name="userAgent")
    dashed_user_agent: Any = msgspec.field(default=None, name="user-agent")
    agent: Any = None
    ts: str | float | None = None
    time_iso8601: str | None = None
    time_local: str | None = None
    msec: str | float | None = None
    time: str | float | None = None
    timestamp: str | float | None = None
    at_timestamp: str | float | None = msgspec.field(default=None, name="@timestamp")
    request_time: Any = None
    duration: Any = None
    duration_ms: Any = None
    duration_us: Any = None
    logger: str | None = None
    msg: Any = None


_decode = msgspec.json.Decoder(_Json).decode


def _parse_json(line: str, timed: bool) -> Entry | None:
    fields = _fields_of(line)
    if fields is None:
        return None
    method, target, agent = _request_of(fields)
    status = _STATUSES.get(fields.status if fields.status is not None else fields.status_code or fields.response_status)
    if status is None or target is None:
        return None if fields.msg is None else NO_REQUEST
    # Caddy reports a failed request a second time, in its error log, which may go to the same file.
    if fields.logger and fields.logger.startswith(("http.log.error", "http.handlers")):
        return NO_REQUEST
    stamp = fields.ts or fields.time_iso8601 or fields.time_local or fields.msec
    stamp = stamp or fields.time or fields.timestamp or fields.at_timestamp or ""
    at = _seconds_since_1970(stamp) if isinstance(stamp, str) else _whole_seconds(stamp)
    took_s = _request_time_of(fields) if timed or status in GAVE_UP else None
    return at, method, target, status, agent, took_s


def _fields_of(line: str) -> _Json | None:
    try:
        return _decode(line)
    except (ValueError, RecursionError, msgspec.DecodeError):
        pass
    try:
        # Apache, and nginx without escape=json, write escapes that JSON does not have, such as \xc3.
        return _decode(_ESCAPE_OR_CONTROL.sub(lambda match: match[1] or "%", line.strip()))
    except (ValueError, RecursionError, msgspec.DecodeError):
        return None


def _request_of(fields: _Json) -> tuple[str, str | None, Any]:
    """The method, target and user agent in a JSON line. The target is None if no field holds one."""
    request = fields.request
    if isinstance(request, _CaddyRequest):
        agents = request.headers.agents if request.headers else ()
        return request.method, request.uri, agents[0] if agents else ""
    agent = fields.http_user_agent or fields.user_agent or fields.useragent
    agent = agent or fields.camel_user_agent or fields.dashed_user_agent or fields.agent
    method = fields.request_method or fields.method or ""
    # The request line goes first, since nginx's $uri is the path after rewriting, such as /index.php.
    if request and " " in request and not request.startswith("/"):
        method, target, *_ = request.split(" ", 2)
        return method, target, agent
    for name in (fields.request_uri, request, fields.uri, fields.path, fields.url):
        if name is not None:
            return method, name, agent
    return method, None, agent


def _request_time_of(fields: _Json) -> float | None:
    units = ((fields.request_time, 1), (fields.duration, 1), (fields.duration_ms, 1e3), (fields.duration_us, 1e6))
    for value, per_second in units:
        try:
            return float(value) / per_second
        except (TypeError, ValueError, OverflowError):
            continue
    return None


def _seconds_since_1970(stamp: str) -> int | None:
    """The time in a text: as in the common format, in ISO 8601, or as a number. Without a zone it is local."""
    return _parse_time(stamp) if len(stamp) < 50 else None


@lru_cache(maxsize=512)
def _parse_time(stamp: str) -> int | None:
    stamp = stamp.strip("[] ")
    try:
        if stamp.replace(".", "").isdigit():
            return _whole_seconds(float(stamp))
        if match := _COMMON_TIME.fullmatch(stamp):
            day, month, year, clock, zone = match.groups("")
            stamp = f"{year}-{_MONTHS.index(month) + 1:02}-{day}T{clock}{zone}"
        return _whole_seconds(datetime.fromisoformat(stamp).timestamp())
    except (ValueError, OverflowError, OSError):
        return None


def _whole_seconds(time: float) -> int | None:
    """A Unix time that may be in seconds, or in milli-, micro- or nanoseconds, in seconds."""
    if not 0 < time < _TIME_MAX * 1e9:
        return None
    while time >= _TIME_MAX:
        time /= 1000
    return int(time)
