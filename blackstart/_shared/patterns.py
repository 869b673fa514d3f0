"""Users' regular expressions and JMESPath expressions, which are applied to answers."""

from __future__ import annotations

import re

import jmespath
import regex
from jmespath.exceptions import JMESPathError

SEARCH_S = 1.0
"""Of the process's CPU time."""

Match = regex.Match[str]


class TooSlow(Exception):
    """A search was given up."""


def check_pattern(pattern: str) -> str:
    """Raises :class:`ValueError` unless it is one of Python's regular expressions."""
    try:
        re.compile(pattern)
        regex.compile(pattern)
    except (re.error, regex.error, OverflowError) as error:
        raise ValueError(f"is not a regular expression: {error}") from None
    except RecursionError:
        raise ValueError("is nested too deeply") from None
    return pattern


def check_json_path(path: str) -> str:
    """A JMESPath expression; the ``$.`` with which JSONPath begins is left out. Raises ValueError."""
    path = re.sub(r"^\$\.?", "", path) or "@"
    try:
        jmespath.compile(path)
    except (JMESPathError, RecursionError):
        raise ValueError(
            'is not a JMESPath expression, such as data.id, items[0]."order-id" or depth < `100`'
        ) from None
    return path


def search(pattern: str, text: str, *, multiline: bool = False) -> Match | None:
    """Like :func:`re.search`, which can take hours and stops all other threads meanwhile. Raises :class:`TooSlow`."""
    flags = regex.MULTILINE if multiline else 0
    try:
        return regex.search(pattern, text, flags, timeout=SEARCH_S, concurrent=True)
    except TimeoutError:
        raise TooSlow(f"the search for a pattern was given up after {SEARCH_S:g} s: simplify the pattern") from None
