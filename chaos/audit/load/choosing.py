"""Chooses among the routes that an audit has found, and a rate that the application can bear. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import accumulate
from typing import Literal, NamedTuple

from chaos.audit.load.browsing import origin_of
from chaos.audit.load.reach import Use
from chaos.audit.model.layout import ROUTE_RATE, WRITE_RATE_MAX, Link

PAGES_MORE = 2
"""Beyond those that reach a link which no other route does."""
PAGE_MAX_S = 0.5
BUSY_SHARE, BUSY_SHARE_WRITING = 0.3, 0.6
"""Of its time, a single worker would spend so much on the load. It can then work off the backlog of a fault."""


class Candidate(NamedTuple):
    """A working URL that an audit has found by itself, and may add to the routes that the user has named."""

    url: str
    source: Literal["entry", "page", "health"]
    """An entry is where a port's root, or a URL of the user's, leads."""


def chosen(
    candidates: Sequence[Candidate], uses: Mapping[str, Use], reached: set[Link], served: set[str]
) -> list[Candidate]:
    """The candidates worth adding to a load which has ``reached`` some links and ``served`` some origins."""
    reached, served = set(reached), set(served)
    taken: dict[str, Candidate] = {}
    pages = [page for page in candidates if page.source == "page" and uses[page.url].took_s <= PAGE_MAX_S]
    pages.sort(key=lambda page: -len(uses[page.url].links))
    # Health checks last: in production nobody asks them five times a second.
    in_order = [*_of(candidates, "entry"), *pages, *_of(candidates, "health")]
    for candidate in in_order:
        url = candidate.url
        opens_an_origin = origin_of(url) not in served and (candidate.source != "health" or not served)
        if candidate.source == "entry" or opens_an_origin or uses[url].links - reached:
            taken.setdefault(url, candidate)
            reached |= uses[url].links
            served.add(origin_of(url))
    more = [page for page in pages if page.url not in taken]
    return [*taken.values(), *more[:PAGES_MORE]]


def spare(urls: Sequence[str], uses: Mapping[str, Use], rate: float) -> list[str]:
    """The quickest of some URLs, as far as the application can bear them at a rate beside the chosen ones."""
    quickest = sorted(urls, key=lambda url: uses[url].took_s)
    rounds_s = accumulate(uses[url].took_s for url in quickest)
    return [url for url, round_s in zip(quickest, rounds_s, strict=True) if round_s * rate <= BUSY_SHARE]


def _of(candidates: Sequence[Candidate], source: str) -> list[Candidate]:
    return [candidate for candidate in candidates if candidate.source == source]


def route_rate(round_s: float, *, has_journeys: bool) -> float:
    """Requests a second for each route and journey, if one request for each of them takes ``round_s`` in all."""
    # A journey's writes come at random, and some must fall into the last seconds of a play.
    least = 2.0 if has_journeys else 1.0
    return _bearable(BUSY_SHARE, round_s, least, ROUTE_RATE)


def write_rate(round_s: float) -> float:
    """Writes a second for each journey. Only many find a store that syncs ten times a second."""
    return _bearable(BUSY_SHARE_WRITING, round_s, 2.0, WRITE_RATE_MAX)


def _bearable(share: float, round_s: float, least: float, most: float) -> float:
    if round_s * most <= share:
        return most
    return max(least, round(share / round_s, 1))
