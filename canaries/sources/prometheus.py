"""A data source that reads request counts from Prometheus: one query per window, evaluated at the window's end."""

from __future__ import annotations

import math
from pathlib import Path
from typing import Final
from urllib.parse import urlencode, urlsplit

import msgspec

from blackstart._shared.web.client import ExchangeFailed, TooLong, exchange
from canaries.sources.counts import RESULTS, Counts, Labels, Result, Span, UnreadableSource

WINDOW: Final = "$window"
QUERY: Final = f"increase(blackstart_requests_total[{WINDOW}])"
LIMIT_S: Final = 10.0
ANSWER_BYTES_MAX: Final = 16 << 20
_RESULTS: Final[dict[str, Result]] = {result: result for result in RESULTS}


class _Series(msgspec.Struct):
    metric: dict[str, str]
    value: tuple[float, float]


class _Data(msgspec.Struct):
    result: list[_Series]


class _Answer(msgspec.Struct):
    data: _Data | None = None
    error: str = ""


class Prometheus:
    """A data source that queries Prometheus. ``authorization`` is a file with that header, reread as tokens rotate."""

    def __init__(
        self, url: str, query: str = QUERY, authorization: str | None = None, limit_s: float | None = None
    ) -> None:
        self._limit_s = limit_s
        self._url = urlsplit(url)
        self._query = query
        self._authorization = authorization

    def count(self, span: Span) -> Counts:
        """Query Prometheus for one window's request counts. Raises :class:`UnreadableSource`."""
        counts = Counts()
        for series in self._ask(self._query.replace(WINDOW, f"{math.ceil(span.length_s * 1000)}ms"), span.end_wall):
            said = {"endpoint": series.metric.get("instance", ""), **series.metric}
            result = _RESULTS.get(said.get("outcome", ""))
            if result is None:
                raise UnreadableSource(f"has a series whose label 'outcome' is none of {', '.join(RESULTS)}")
            if 0 < series.value[1] < math.inf:
                counts.add(Labels(*(_plain(said.get(name, "")) for name in Labels._fields)), result, series.value[1])
        return counts

    def values(self, at_wall: float) -> list[float]:
        """The value of each series that the query gives. Raises :class:`UnreadableSource`."""
        return [series.value[1] for series in self._ask(self._query, at_wall)]

    def _ask(self, query: str, at_wall: float) -> list[_Series]:
        body = self._get(urlencode({"query": query, "time": f"{at_wall:.3f}"}))
        try:
            answer = msgspec.json.decode(body, type=_Answer, strict=False)
        except msgspec.DecodeError:
            raise UnreadableSource(f"answered with no instant vector, such as that of {QUERY}") from None
        if answer.data is None:
            raise UnreadableSource(f"refuses the query: {_plain(answer.error)}")
        return answer.data.result

    def _get(self, parameters: str) -> bytes:
        """Send a query to Prometheus, and return the body of its result or of its refusal."""
        url = self._url._replace(path=f"{self._url.path.rstrip('/')}/api/v1/query", query=parameters).geturl()
        limit_s = self._limit_s or LIMIT_S
        try:
            with exchange(url, timeout_s=limit_s, headers=self._headers()) as response:
                if response.status not in (200, 400, 422):
                    raise UnreadableSource(f"answered HTTP {response.status}")
                return response.read(ANSWER_BYTES_MAX)
        except TooLong:
            advice = "add them up with sum by (outcome, table, operation)"
            raise UnreadableSource(f"has too many series, more than {ANSWER_BYTES_MAX >> 20} MiB: {advice}") from None
        except TimeoutError:
            raise UnreadableSource(f"did not answer within {limit_s:g} s") from None
        except ExchangeFailed as error:
            raise UnreadableSource(f"cannot be read: {error}") from None
        except OSError as error:
            raise UnreadableSource(f"cannot be reached: {error.strerror or type(error).__name__}") from None

    def _headers(self) -> dict[str, str]:
        if self._authorization is None:
            return {}
        try:
            value = Path(self._authorization).expanduser().read_text(errors="replace").strip()
        except OSError as error:
            raise UnreadableSource(f"lacks its authorization-file: {error.strerror}") from None
        if not (value.isascii() and value.isprintable()):
            raise UnreadableSource("needs one line of ASCII in its authorization-file")
        return {"Authorization": value}


def _plain(text: str) -> str:
    """Sanitize untrusted text for a terminal."""
    return "".join(filter(str.isprintable, text[:255]))
