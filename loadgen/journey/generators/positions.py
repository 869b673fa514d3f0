"""Finds where in a recorded response a value stands, as a journey would describe that place. Pure."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from typing import Any
from urllib.parse import parse_qsl, unquote

from selectolax.lexbor import LexborNode

from loadgen.journey.answers import Answer
from loadgen.journey.generators.draft import Document

DISTINCTIVE = 8
"""A value of so many characters does not stand somewhere by chance."""
DEPTH_MAX = 24
_ID = re.compile(r"(^|[_-])(id|uuid|pk|key|slug|number|code|ref)$|[a-z](Id|ID|Uuid)$")
ID_IN_TEXT = re.compile(r"""(?:\b(?:id|pk|key|uuid)|[a-z]Id|_id)"?\s*:\s*"?(?P<id>[\w=-]+)""")
"""As in a query of GraphQL, or in JSON within a URL."""
_ITEMS = ("tr", "li", "article", "dt")
_ITEM_CLASS = re.compile(r"\.([\w-]*[-_])?(item|card|entry|result|post)$")
_NO_ITEM = re.compile(r"messagelist|\b(alert|flash|toast|notice|notification|breadcrumbs?|success)\b", re.IGNORECASE)

Steps = tuple[str | int, ...]


def is_id(name: str) -> bool:
    return _ID.search(name) is not None


def leaves(value: Any, steps: Steps = ()) -> Iterator[tuple[Steps, Any]]:
    """The texts and numbers within a JSON value, each with the keys and indexes that lead to it."""
    if len(steps) > DEPTH_MAX:
        return
    if isinstance(value, dict):
        for key, part in value.items():
            yield from leaves(part, (*steps, key))
    elif isinstance(value, list):
        for index, part in enumerate(value):
            yield from leaves(part, (*steps, index))
    elif value is not None and not isinstance(value, bool):
        yield steps, value


def field_names(value: Any, depth: int = 0) -> Iterator[str]:
    """The keys within a JSON value."""
    if depth > DEPTH_MAX or not isinstance(value, dict | list):
        return
    if isinstance(value, dict):
        yield from value
    for part in value.values() if isinstance(value, dict) else value:
        yield from field_names(part, depth + 1)


def json_path(steps: Sequence[str | int]) -> str:
    """The JMESPath expression for them."""
    path = ""
    for step in steps:
        if isinstance(step, int):
            path += f"[{step}]"
        else:
            path += "." + (step if re.fullmatch(r"[A-Za-z_]\w*", step, re.ASCII) else json.dumps(step))
    return path.removeprefix(".") or "@"


def named(tag: str, name: str) -> str:
    """The CSS selector for the elements with that name."""
    return f"{tag}[name={json.dumps(name, ensure_ascii=False)}]"


def capture_of(value: str, answer: Answer) -> Document | None:
    """How to capture a value from such a response."""
    for steps, leaf in leaves(answer.json):
        if steps == ("id",) and "jsonrpc" in answer.json:
            continue  # that of the call
        has_id_name = steps in ((), ("result",)) or is_id(str(steps[-1]))
        if str(leaf) == value and (has_id_name or len(value) >= DISTINCTIVE):
            return {"json": json_path(steps)}
    if len(value) < DISTINCTIVE:
        return None
    if answer.json is None and (capture := _in_page(value, answer)):
        return capture
    for name, parameter in parse_qsl(re.split("[?#]", answer.location, maxsplit=1)[-1]):
        if parameter == value:
            return {"header": "Location", "pattern": rf"[?&#]{re.escape(name)}=([^&#]+)"}
    for name, header in answer.headers.items():
        if name.lower() == "set-cookie":
            cookie, _, content = header.partition(";")[0].partition("=")
            if value in (content, unquote(content)):
                return {"cookie": cookie}
        elif header == value or header.partition(" ")[2] == value:
            return {"header": name, "pattern": r"\S+$"}
    return None


def _in_page(value: str, answer: Answer) -> Document | None:
    if value not in answer.text and value.isalnum():
        return None
    for tag, attribute in (("input", "value"), ("meta", "content")):
        for element in answer.html.css(f"{tag}[name]"):
            if element.attributes.get(attribute) == value:
                return {"html": named(tag, element.attributes["name"] or "")}
    # As in a script: csrfToken: "..."
    before, found, _ = answer.text.partition(value)
    if found and (assigned := re.search(r"""([A-Za-z][\w-]+)["']?\s*[:=]\s*["']$""", before[-80:])):
        return {"pattern": rf"""{re.escape(assigned[1])}["']?\s*[:=]\s*["']([^"']+)"""}
    return None


def items_of(marker: str, answer: Answer) -> str | None:
    """Where the items of a list are, of which one has the marker; None if the response shows it in no list."""
    if answer.json is not None:
        for steps, leaf in leaves(answer.json):
            indexes = [position for position, step in enumerate(steps) if isinstance(step, int)]
            if indexes and marker.lower() in str(leaf).lower():
                return json_path(steps[: indexes[0]])
        return None
    for element in answer.html.css("body *"):
        if marker.lower() in element.text(deep=False).lower() and (selector := _item_around(element)):
            return selector
    return None


def _item_around(element: LexborNode) -> str | None:
    lineage = []
    node: LexborNode | None = element
    while node is not None and node.tag != "body":
        lineage.append(node)
        node = node.parent
    # A message that the value was saved shows it too, but only once.
    if any(_NO_ITEM.search(f"{node.attributes.get('class')} {node.attributes.get('role')}") for node in lineage):
        return None
    item = next((node for node in lineage if node.tag in _ITEMS), None) or next(filter(_is_repeated, lineage), None)
    if item is None:
        return None
    own = item.tag if item.tag in _ITEMS else _selector(item, by_id=False)
    for outer in lineage[lineage.index(item) + 1 :]:
        if (selector := _selector(outer)) != outer.tag:
            return f"{selector} {own}"
    return own


def _is_repeated(node: LexborNode) -> bool:
    """Whether it has a class that a sibling has too, or that says so: a recorded list often has one item."""
    selector = _selector(node, by_id=False)
    if node.parent is None or selector == node.tag:
        return False
    if _ITEM_CLASS.search(selector):
        return True
    return sum(_selector(sibling, by_id=False) == selector for sibling in node.parent.iter()) > 1


def _selector(node: LexborNode, *, by_id: bool = True) -> str:
    """A selector by a name that is the same in each response. One with a digit is probably generated."""
    stable = re.compile(r"[A-Za-z][A-Za-z_-]*")
    identifier = node.attributes.get("id") or ""
    if by_id and stable.fullmatch(identifier):
        return f"#{identifier}"
    classes = filter(stable.fullmatch, (node.attributes.get("class") or "").split())
    return f"{node.tag}.{first}" if (first := next(classes, "")) else str(node.tag)
