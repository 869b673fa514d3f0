"""Looks for routes by asking the application: its redirects, its links and its OpenAPI file."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path
from urllib.parse import urljoin, urlsplit

from blackstart._shared.documents.problems import DocumentError
from blackstart.errors import InputError
from loadgen.journey.answers import Answer
from loadgen.journey.generators.specification import Specification
from loadgen.journey.session import REDIRECTS, REDIRECTS_MAX
from loadgen.journey.site import Failed, Outgoing
from loadgen.journey.transport import Transport
from loadgen.ports import is_localhost
from loadgen.recorder import Orders

PAGES_MAX = 10
SPECIFICATIONS = (
    "/openapi.json", "/openapi.yaml", "/swagger.json", "/api/openapi.json", "/api/v1/openapi.json", "/api/swagger.json",
    "/api/schema/", "/api-docs", "/api-json", "/v3/api-docs", "/swagger/v1/swagger.json", "/q/openapi",
)  # fmt: skip
"""Where frameworks serve an OpenAPI file."""
FILE = re.compile(r"\.(?!(php|html?|aspx?|jsp)$)\w{1,5}$", re.IGNORECASE)
COMMAND = re.compile(
    r"(log|sign)[-_]?(out|off)|delete|remove|reset|restart|shutdown|clear|purge|backup|export|download", re.IGNORECASE
)
RANDOM = re.compile(r"(?=[a-z]*\d)[0-9a-f]{8}|(?=\w*\d)(?=\w*[A-Z])\w{12}")
"""An id that another copy of the project would not have."""


def without_query(url: str) -> str:
    """A URL for messages: its query may hold a token."""
    return urlsplit(url)._replace(query="", fragment="").geturl()


def origin_of(url: str) -> str:
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.netloc}"


def is_repeatable(url: str) -> bool:
    """Whether a URL that the user has not named can be requested thousands of times, and on any copy."""
    path = urlsplit(url).path
    return not (COMMAND.search(path) or RANDOM.search(path))


class Browser:
    """Requests pages of an audit's private copy, without cookies, to find routes by their redirects and links.

    ``own_names`` are what the copy's services call themselves.
    """

    def __init__(self, transport: Transport, orders: Orders, own_names: Collection[str]) -> None:
        self._site = transport.site(lambda: orders)
        self._ports = orders.ports.keys()
        self._own_names = {name.lower() for name in (*own_names, *orders.aliases)}
        self._answers: dict[str, Answer | None] = {}
        self.broken_links: list[str] = []
        """Those of :meth:`linked_from` that have got a server error, or no answer."""

    def get(self, url: str) -> Answer | None:
        """The response, if it is no error."""
        answer = self._response_to(url)
        return answer if answer is not None and answer.status < 400 else None

    def _response_to(self, url: str) -> Answer | None:
        if url not in self._answers:
            self._answers[url] = None
            with suppress(Failed):
                self._answers[url] = self._site.send(Outgoing("GET", url, {}))
        return self._answers[url]

    def answers(self, url: str) -> bool:
        """Whether a URL works without leading elsewhere."""
        answer = self.get(url)
        return answer is not None and answer.status < 300

    def end_of_redirects(self, url: str) -> str:
        """The page that a URL leads to within the copy, and that works; the URL itself if there is none."""
        current = url
        for _ in range(REDIRECTS_MAX + 1):
            answer = self.get(current)
            if answer is None:
                break
            if answer.status not in REDIRECTS:
                return current if is_repeatable(current) else url
            following = self._within_the_copy(answer.location, current)
            if following is None:
                break
            # URLs are stored with the report, and a query may hold a token.
            current = following.partition("?")[0]
        return url

    def linked_from(self, urls: Collection[str]) -> list[str]:
        """Some pages that work, the nearest to these first."""
        pages = list(urls)
        tried = set(urls)
        for page in pages:  # it grows
            for link in self._links_in(page):
                if len(tried) >= len(urls) + PAGES_MAX:
                    return pages[len(urls) :]
                if link in tried:
                    continue
                tried.add(link)
                target = self.end_of_redirects(link)
                answer = self._response_to(target)
                if answer is None or answer.status >= 500:
                    self.broken_links.append(target)
                elif answer.status < 400 and target not in pages:
                    pages.append(target)
        return pages[len(urls) :]

    def _links_in(self, url: str) -> Iterator[str]:
        answer = self.get(url)
        if answer is None or answer.headers.get_content_type() != "text/html":
            return
        for anchor in answer.html.css("a[href]"):
            link = self._within_the_copy(anchor.attributes["href"] or "", url)
            if link is None or origin_of(link) != origin_of(url) or "?" in link:
                continue
            if is_repeatable(link) and not FILE.search(urlsplit(link).path):
                yield link

    def _within_the_copy(self, reference: str, page: str) -> str | None:
        """What a page refers to, as the load can request it; None if that lies outside."""
        try:
            parts = urlsplit(urljoin(page, reference.strip()))
            host, port = parts.hostname or "", parts.port
        except ValueError:
            return None
        if parts.scheme not in ("http", "https") or not (is_localhost(host) or host in self._own_names):
            return None
        origin = origin_of(page)
        if is_localhost(host) and port in self._ports:
            origin = f"{parts.scheme}://{host}:{port}"
        # Otherwise a proxy has dropped the port, or the application has named itself.
        return f"{origin}{parts.path or '/'}?{parts.query}".removesuffix("?")

    def specification(self, origin: str) -> Specification | None:
        """The OpenAPI file that an origin serves at a usual path."""
        for path in SPECIFICATIONS:
            answer = self.get(origin + path)
            # A single-page application answers every path with its page.
            if answer is not None and answer.status == 200 and answer.headers.get_content_type() != "text/html":
                with suppress(InputError, DocumentError):
                    return Specification(Path(path), answer.text)
        return None
