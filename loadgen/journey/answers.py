"""Finds values, items and the link to the next page in a response. Pure."""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from email.message import Message
from functools import cached_property
from typing import Any, NamedTuple

import jmespath
from jmespath.exceptions import JMESPathError
from selectolax.lexbor import LexborHTMLParser, LexborNode, SelectolaxError

from blackstart._shared.documents.check import shorten
from blackstart._shared.patterns import check_json_path
from loadgen.journey.templates import Value

_DEFAULT_ATTRIBUTES = {"input": "value", "meta": "content", "a": "href", "link": "href", "form": "action"}
_NEXT_IN_JSON = "[next, links.next.href, links.next, _links.next.href, next_page_url, nextLink, paging.next]"
_NEXT_IN_HTML = (
    "a[rel~=next], link[rel~=next], a.next, a.next_page, li.next > a, .this-page + a, "
    "[class*=pagina] li:has([aria-current=page]) + li > a, [class*=pagina] li.active + li > a, "
    "[class*=pagina] a.active + a"
)
_NEXT_IN_WORDS = re.compile(r"(next( page)?|older( \w+)?)\W*|[>›→]", re.IGNORECASE)
_ID_OR_TIME = re.compile(r"(?<![\w-])(?=[\w-]*?\d)[\w-]+")
_NEXT_IN_LINK = re.compile(r"<([^>]*)>[^,]*\brel=\"?next\b")


class Unreadable(Exception):
    """A response is not of the kind that the journey expects. The text never quotes it."""


def check_selector(selector: str, what: str = "not a CSS selector") -> str:
    try:
        LexborHTMLParser("").css(selector)
    except SelectolaxError:
        raise ValueError(f"{shorten(selector)} is {what}") from None
    return selector


class Item(NamedTuple):
    """One item of a list in a response."""

    text: str
    """What it shows."""
    digest: bytes
    """Of all of it, to recognise it on another page."""

    @classmethod
    def of(cls, source: str, text: str | None = None) -> Item:
        digest = hashlib.blake2b(source.encode(errors="replace"), digest_size=16).digest()
        return cls(source if text is None else text, digest)

    def is_copy_of(self, other: Item) -> bool:
        """Whether two items differ, but only in ids and times. Otherwise they may be two views of one record."""
        return self.digest != other.digest and _ID_OR_TIME.sub("", self.text) == _ID_OR_TIME.sub("", other.text)


def _shown(element: LexborNode) -> str:
    """What a reader sees of an element. Its links are left out, because those that sort or filter echo the query."""
    labelled = element.css("[title], input[value]:not([type=hidden])")
    labels = [node.attributes.get(name) or "" for node in labelled for name in ("title", "value")]
    return " ".join([element.text(), *labels])


@dataclass
class Answer:
    """The response to a request, after any redirects that were followed."""

    url: str
    status: int
    headers: Message
    text: str
    location: str = ""
    """Of its last redirect, followed or not."""
    chain: Sequence[Mapping[str, Any]] = ()
    """The server's certificates, if they were verified."""

    @cached_property
    def json(self) -> Any:
        """None if the body is no JSON."""
        try:
            return json.loads(self.text)
        except (ValueError, RecursionError):
            return None

    @cached_property
    def html(self) -> LexborHTMLParser:
        return LexborHTMLParser(self.text)

    def header(self, name: str) -> str | None:
        if name.lower() == "location":
            return self.location or None
        return self.headers.get(name)

    def in_json(self, path: str) -> Value | None:
        """The text or number at a path."""
        found = self._search(path)
        if isinstance(found, bool) or not isinstance(found, str | int | float):
            return None
        return found

    def _search(self, path: str) -> Any:
        try:
            return jmespath.search(check_json_path(path), self.json)
        except (ValueError, JMESPathError):
            raise Unreadable(f"'{path}' does not fit the JSON of the response") from None

    def in_html(self, selector: str, attribute: str | None, containing: str = "") -> str | None:
        """An attribute or the text of the first element that matches."""
        for element in self.html.css(selector):
            if containing.lower() not in element.text().lower():
                continue
            name = attribute or _DEFAULT_ATTRIBUTES.get(element.tag or "")
            if name is None:
                return element.text().strip()
            return element.attributes.get(name)
        return None

    def items(self, where: str | None, *, of_a_list: bool = False) -> list[Item]:
        """What ``where`` selects; without it, the body is the only item."""
        if where is None:
            return [Item.of(self.text)]
        if self.json is None:
            return self._html_items(where)
        found = self._search(where)
        if found is None:
            return []
        if isinstance(found, dict) and of_a_list:  # an envelope, such as {"orders": [...], "total": 7}
            found = [item for field in found.values() if isinstance(field, list) for item in field]
        elif not isinstance(found, list):
            found = [found]
        return [Item.of(json.dumps(item)) for item in found]

    def _html_items(self, selector: str) -> list[Item]:
        # Any text can be parsed as HTML, and would then seem to have no items.
        if "json" in self.headers.get_content_type() or "<" not in self.text:
            raise Unreadable("the response is neither JSON nor HTML")
        try:
            elements = self.html.css(selector)
        except SelectolaxError:
            raise Unreadable("the response is not JSON") from None
        # An element within another item, or one that two selectors match, would count twice.
        matched = {element.mem_id: element for element in elements}
        items = []
        for element in matched.values():
            outer = element.parent
            while outer is not None and outer.mem_id not in matched:
                outer = outer.parent
            if outer is None:
                items.append(Item.of(element.html or "", _shown(element)))
        return items

    def next_page(self) -> str | None:
        """The URL of the next page, if the response gives it in one of the usual ways."""
        if link := _NEXT_IN_LINK.search(", ".join(self.headers.get_all("Link", []))):
            return link[1]
        if url := self.header("Next-Page"):
            return url
        if self.json is None:
            return self._next_link()
        for candidate in self._search(_NEXT_IN_JSON):
            if isinstance(candidate, str) and candidate.startswith(("http", "/", "?")):
                return candidate
        return None

    def _next_link(self) -> str | None:
        links = self.html.css(_NEXT_IN_HTML)
        links += [link for link in self.html.css("a[href]") if _NEXT_IN_WORDS.fullmatch(link.text().strip())]
        for link in links:
            url = link.attributes.get("href")
            if url and not url.startswith(("#", "javascript:")):  # so the last page's button is disabled
                return url
        return None

    def asks_for_password(self) -> bool:
        return self.json is None and self.html.css_first("input[type=password]") is not None
