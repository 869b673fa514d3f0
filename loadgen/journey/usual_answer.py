"""Learns an application's answers to a successful write and read, to recognise errors with the same status. Pure.

A form is refused by a redirect back to it, or by a page with an error. Some APIs report errors with the status 200.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from urllib.parse import parse_qsl, urljoin, urlsplit

import msgspec

from loadgen.journey.answers import Answer

ANY = "*"
FORM_PAGES = ("new", "add", "create")
"""In the place of an id, these name the form."""
ERROR_NAME = re.compile(r"err(ors?)?|error[-_]?\w+|fail(ed|ure)?", re.IGNORECASE)
ERROR_ELEMENTS = (".error", ".errors", ".errorlist", ".errornote", ".alert-danger", ".alert-error", ".is-invalid")
NOT_FOUND = re.compile(r"not[-_ ]?found|no such|not exist|no (results|matches)", re.IGNORECASE)


class UsualAnswer(msgspec.Struct, frozen=True):
    """The traits of an application's answers to successful requests, by which errors are told from them."""

    redirect: tuple[str, ...] | None
    """The segments of the path that it redirects to, with :data:`ANY` for an id; None if that is not known."""
    signs_of_error: frozenset[str]
    """Those that it has although the write succeeds, such as a field ``error`` that says "none"."""
    signs_in_a_read: frozenset[str] = frozenset()
    """The same for a read that succeeds."""
    refuses_missing_items: bool = False
    """Whether a read has got an error for an item that was not there."""
    has_one_session: bool = False
    """Whether a login has ended the user's other session."""

    @classmethod
    def of(cls, first: Answer, second: Answer, read: Answer | None = None) -> UsualAnswer:
        """From the answers to two writes, and to a read that has shown one of them."""
        signs = _signs_of_error(first) | _signs_of_error(second)
        in_a_read = _signs_of_error(read) if read else frozenset()
        paths = _redirect(first), _redirect(second)
        if paths[0] is None or paths[1] is None or len(paths[0]) != len(paths[1]):
            return cls(None, signs, in_a_read)
        return cls(tuple(map(_common_segment, paths[0], paths[1])), signs, in_a_read)

    def error_in_read(self, answer: Answer) -> str:
        """Why an answer that shows no value is an error; empty if it only says that there is none."""
        signs = _signs_of_error(answer) - self.signs_in_a_read
        if not signs or NOT_FOUND.search(answer.text):
            return ""
        return f"HTTP {answer.status} with {min(signs)}"

    def deviation(self, answer: Answer) -> str:
        """Why an answer does not acknowledge its write; empty if it does. The text quotes no value of the answer."""
        if signs := _signs_of_error(answer) - self.signs_of_error:
            return f"HTTP {answer.status} with {min(signs)}"
        path = _redirect(answer)
        if self.redirect is not None and path is not None and not _matches(path, self.redirect):
            return f"HTTP {answer.status} to another page than /{'/'.join(self.redirect)}"
        return ""


def _redirect(answer: Answer) -> list[str] | None:
    if not (300 <= answer.status < 400 and answer.location):
        return None
    try:
        path = urlsplit(urljoin(answer.url, answer.location)).path
    except ValueError:
        return None
    return [segment for segment in path.split("/") if segment]


def _common_segment(first: str, second: str) -> str:
    # A number may be the same twice, and change later, as that of a page or a day does.
    if first != second or re.search(r"\d", first):
        return ANY
    return first


def _matches(path: Sequence[str], pattern: Sequence[str]) -> bool:
    if len(path) != len(pattern):
        return False
    for segment, wanted in zip(path, pattern, strict=True):
        is_id = wanted == ANY and segment not in FORM_PAGES
        if segment != wanted and not is_id:
            return False
    return True


def _signs_of_error(answer: Answer) -> frozenset[str]:
    parameters = dict(parse_qsl(answer.location.partition("?")[2]))
    signs = {f"the parameter '{name}'" for name in parameters if ERROR_NAME.fullmatch(name)}
    if isinstance(answer.json, dict):
        for name, value in answer.json.items():
            if ERROR_NAME.fullmatch(name) and value:
                signs.add(f"the field '{name}'")
            elif name in ("ok", "success") and value is False:
                signs.add(f"'{name}: false'")
    elif answer.json is None:
        for selector in ERROR_ELEMENTS:
            if any(element.text().strip() for element in answer.html.css(selector)):
                signs.add(f"an element '{selector}'")
    return frozenset(signs)
