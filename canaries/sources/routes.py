"""Turns the paths of requests into a bounded number of routes, which say nothing about any one customer. Pure.

A segment that looks like an id becomes ``{id}``. The others are words, and a tree remembers which words were seen at
which position. A position that shows too many, such as the names of users, is folded: all its words become ``{id}``.
"""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

ROUTES_MAX: Final = 200
OTHER_ROUTES: Final = "others"
ID: Final = "{id}"
KEPT_FOR_FAILING: Final = 40
"""Of :data:`ROUTES_MAX`, the room that only routes with server errors get."""
WORDS_MAX: Final = 30
FIRST_WORDS_MAX: Final = 100
ESTABLISHED_USES: Final = 3
"""A first segment that was used so often outlasts a fold, since some sites answer whatever a scanner asks for."""
NODES_MAX: Final = 5000
DEPTH_MAX: Final = 8
LENGTH_MAX: Final = 200
WORD_LENGTH_MAX: Final = 35
"""One less than a UUID has."""
UNUSED_S: Final = 86400.0
RECOVERED_S: Final = 3600.0
SWEEP_S: Final = 600.0

_PATH = re.compile(r"(?:[A-Za-z]+://[^/?#]*)?([^?#;]{0,2000})")
_VERSION_OR_ABBREVIATION = re.compile(r"v\d{1,2}(?:\.\d{1,2})?|\d[a-z]{2}")
_SIGN_OF_ID = re.compile(
    r"""
      [^A-Za-z0-9._$-]                                        # a mail address, IPv6, or something encoded
    | \d\D*\d\D*\d                                            # three digits
    | (?<![A-Za-z0-9])
      (?: \d                                                  # a part that starts with a digit
        | (?=[A-Za-z]*\d)[A-Fa-f0-9]{6} | [A-Fa-f]{8}         # hex
        | (?=[a-z0-9]*[A-Z])[A-Za-z]+\d+[A-Za-z][A-Za-z0-9]{3}  # a short token
        | (?![A-Za-z][a-z]{1,19}(?:[A-Z][a-z]+)*\d?(?![A-Za-z0-9]))[A-Za-z0-9]{14}  # long, and not in camel case
      )
    """,
    re.VERBOSE | re.ASCII,
)


def is_id(segment: str) -> bool:
    """Whether a segment of a path looks like an id, rather than like a word that a programmer chose."""
    if segment.isdigit() or len(segment) > WORD_LENGTH_MAX:
        return True
    return bool(_SIGN_OF_ID.search(segment)) and not _VERSION_OR_ABBREVIATION.fullmatch(segment)


@dataclass(slots=True)
class _Node:
    """The start of some routes, and the segments that have followed it."""

    route: str
    used_s: float = 0.0
    uses: int = 0
    folded_s: float | None = None
    children: dict[str, _Node] = field(default_factory=dict)

    def descendants(self) -> list[_Node]:
        return [node for child in self.children.values() for node in (child, *child.descendants())]


class Routes:
    """Names the route of each path. ``patterns`` are the user's, such as ``/users/{name}`` or ``/blog/*``."""

    def __init__(self, patterns: Sequence[str] = ()) -> None:
        self._patterns = patterns
        self._any_pattern = re.compile("|".join(f"({_regex_of(pattern)})" for pattern in patterns))
        room = max(0, ROUTES_MAX - len(patterns))
        self._failing_max = min(KEPT_FOR_FAILING, room // 2)
        self._used_max = room - self._failing_max
        self._used_s: dict[str, float] = {}
        self._failed_s: dict[str, float] = {}
        """The routes that have room only because they fail."""
        self._root = _Node("")
        self._nodes = 0
        self._next_sweep_s = -math.inf

    def of_path(self, path: str, *, exists: bool, now_s: float, failing: bool = False) -> str:
        """The route of a request's target. One that is not known to ``exist``, as after a 404, takes up no room.

        One that is ``failing``, as after a 500, gets room even when healthy routes have used up theirs.
        """
        if now_s >= self._next_sweep_s:
            self._sweep(now_s)
        path = _path_of(path)
        if not path.startswith("/"):
            return OTHER_ROUTES
        if self._patterns and (pattern := self._pattern_of(path)):
            return pattern
        segments = path[1:].split("/", DEPTH_MAX)
        if len(segments) > DEPTH_MAX:
            segments[DEPTH_MAX] = "*"
        node = self._root
        for segment in segments:
            child = node.children.get(segment) or self._child_for(node, segment, exists, now_s)
            if child is None:
                return OTHER_ROUTES
            node = child
            if exists:
                node.used_s = now_s
                node.uses += 1
        return self._admit(node.route, exists, failing, now_s)

    def of_template(self, template: str, *, exists: bool, now_s: float, failing: bool = False) -> str:
        """The same for a route that a framework has named, such as ``/users/:id`` or ``shop.views.cart``."""
        if now_s >= self._next_sweep_s:
            self._sweep(now_s)
        route = "".join(filter(str.isprintable, template[:LENGTH_MAX]))
        if not route:
            return OTHER_ROUTES
        if route in self._patterns:
            return route
        return self._pattern_of(route) or self._admit(route, exists, failing, now_s)

    def renamed(self, route: str, *, now_s: float, failing: bool = False) -> str:
        """The present name of a route that :meth:`of_path` has returned, which differs if it was folded since."""
        if route in self._used_s or route in self._failed_s or route in self._patterns:
            return route
        return self.of_path(route, exists=True, now_s=now_s, failing=failing)

    def _pattern_of(self, path: str) -> str | None:
        match = self._any_pattern.fullmatch(path)
        if match is None or match.lastindex is None:
            return None
        return self._patterns[match.lastindex - 1]

    def _child_for(self, node: _Node, segment: str, exists: bool, now_s: float) -> _Node | None:
        """The child for a segment that is not a known word. None if there is none, and none may be added."""
        if node.folded_s is not None or (segment != "*" and is_id(segment)):
            segment = ID
        if segment in node.children or not exists:
            return node.children.get(segment)
        words_max = FIRST_WORDS_MAX if node is self._root else WORDS_MAX
        if segment != ID and len(node.children) >= words_max:
            self._fold(node, now_s)
            return self._child_for(node, ID, exists, now_s)
        if self._nodes >= NODES_MAX:
            return None
        self._nodes += 1
        node.children[segment] = _Node(f"{node.route}/{segment}"[:LENGTH_MAX])
        return node.children[segment]

    def _fold(self, node: _Node, now_s: float) -> None:
        node.folded_s = now_s
        for word, child in list(node.children.items()):
            is_established = node is self._root and child.uses >= ESTABLISHED_USES
            if word not in (ID, "") and not is_established:
                self._drop(node, word)

    def _drop(self, node: _Node, segment: str) -> None:
        child = node.children.pop(segment)
        for dropped in (child, *child.descendants()):
            self._nodes -= 1
            self._used_s.pop(dropped.route, None)
            self._failed_s.pop(dropped.route, None)

    def _admit(self, route: str, exists: bool, failing: bool, now_s: float) -> str:
        """The route if it has room or gets some, and otherwise :data:`OTHER_ROUTES`."""
        if not exists:
            return route if route in self._used_s or route in self._failed_s else OTHER_ROUTES
        if route in self._used_s:
            self._used_s[route] = now_s
        elif len(self._used_s) < self._used_max:
            self._used_s[route] = now_s
            self._failed_s.pop(route, None)
        elif failing and (route in self._failed_s or len(self._failed_s) < self._failing_max):
            self._failed_s[route] = now_s
        elif route not in self._failed_s:
            return OTHER_ROUTES
        return route

    def _sweep(self, now_s: float) -> None:
        """Take back the room of what is no longer used."""
        self._next_sweep_s = now_s + SWEEP_S
        self._used_s = {route: at_s for route, at_s in self._used_s.items() if now_s - at_s < UNUSED_S}
        self._failed_s = {route: at_s for route, at_s in self._failed_s.items() if now_s - at_s < RECOVERED_S}
        self._drop_unused(self._root, now_s)
        # Otherwise one scanner would hide every first segment that is deployed after it.
        if self._root.folded_s is not None and now_s - self._root.folded_s >= UNUSED_S:
            self._root.folded_s = None

    def _drop_unused(self, node: _Node, now_s: float) -> None:
        for segment, child in list(node.children.items()):
            if now_s - child.used_s >= UNUSED_S:
                self._drop(node, segment)
            else:
                self._drop_unused(child, now_s)


def _path_of(target: str) -> str:
    """A request's target without scheme, host, parameters, query and fragment."""
    match = _PATH.match(target)
    assert match is not None  # all its parts are optional
    if "://" in target and not target.startswith("/"):
        return match[1] or "/"
    return match[1]


def _regex_of(pattern: str) -> str:
    """The regular expression for a user's pattern, in which a slash at the end makes no difference."""
    regex = ""
    for part in re.split(r"(\{[^/{}]*\}|\*)", pattern.rstrip("/")):
        if part == "*":
            regex += ".*"
        elif part.startswith("{") and part.endswith("}"):
            regex += "[^/]+"
        else:
            regex += re.escape(part)
    return regex + "/?"
