"""Reads and writes EDN, the notation of Jepsen's histories.

Keywords and symbols become strings, all sequences and sets tuples, and tags are dropped, so a history means the same
as its JSON form. The library ``edn_format`` needs 26 s for 100,000 operations, and does not say where a value began.
"""

from __future__ import annotations

import json
import re
from collections.abc import Container, Iterator
from functools import lru_cache
from typing import Any

DEPTH_MAX = 64
TOO_DEEP = f"nested more than {DEPTH_MAX} levels deep, which no history needs"

_TOKEN = re.compile(
    r"""[\s,]*+(?:
        ([^][(){}";\#\\]{1,4096})(?<![^\s,](?=[^][(){}";\s,]))  # many atoms at once, which is much faster
      | \[([^][(){}";\#\\]{1,4096}+)\]                          # a whole vector of them
      | ([\[({]|\#\{)
      | ([])}])
      | ("(?:[^"\\]++|\\.)*+")
      | (\#_)
      | ((?:\#\#|\\.|[^"\#;\\])[^][(){}";\s,]*+)                # an atom with unusual characters
      | ;[^\n]* | \#[^][(){}";\s,]*+ | \Z                       # comments and tags
      | (.)
    )""",
    re.VERBOSE | re.DOTALL,
)
_ATOMS, _VECTOR, _OPEN, _CLOSE, _STRING, _DISCARD, _ATOM, _STRAY = range(1, 9)
_CLOSERS = {"[": "]", "(": ")", "{": "}", "#{": "}"}
_CONSTANTS = {"nil": None, "true": True, "false": False}
_NUMBER = re.compile(r"([-+]?\d+)N?|([-+]?\d+(?:\.\d*)?(?:[eE][-+]?\d+)?)M?")
_decode_string = json.JSONDecoder(strict=False).decode


class Map(dict[Any, Any]):
    """A map that can itself be a key or a register's value. It is never changed."""

    __slots__ = ()

    def __hash__(self) -> int:  # type: ignore[override]
        return hash(frozenset(self.items()))


class Malformed(Exception):
    """A syntax error at ``offset`` in the text of a history."""

    def __init__(self, offset: int, problem: str) -> None:
        super().__init__(problem)
        self.offset = offset


def elements(text: str) -> Iterator[tuple[int, Any]]:
    """Yield the values of a text with their offsets; of an outermost vector or list, its elements.
    Raises :class:`Malformed`."""
    outer: list[tuple[str, int, list[Any], list[int]]] = []
    items: list[Any] = []
    discards: list[int] = []  # the places in ``items`` that follow a ``#_``
    top = 0
    for token in _TOKEN.finditer(text):
        if (kind := token.lastindex) is None:
            continue
        word, offset = token[kind], token.start(kind)
        try:
            if kind == _ATOMS:
                items += map(_atom, word.replace(",", " ").split())
            elif kind == _VECTOR:
                items += [_vector(word)] if outer or discards else _vector(word)
            elif kind == _OPEN:
                if not outer:
                    top = int(word in "[(" and not discards)
                elif len(outer) >= DEPTH_MAX:
                    raise ValueError(TOO_DEEP)
                outer.append((word, offset, items, discards))
                items, discards = [], []
            elif kind == _CLOSE:
                if not outer or _CLOSERS[outer[-1][0]] != word:
                    raise ValueError(f"unexpected {word}")
                value = _map(items) if outer[-1][0] == "{" else tuple(items)
                _, offset, items, discards = outer.pop()
                if len(outer) >= top:
                    items.append(value)
            elif kind == _DISCARD:
                discards.append(len(items))
            elif kind == _STRAY:
                raise ValueError(f"this {word} is never closed; is the file cut off?")
            else:
                items.append(_decode_string(word) if kind == _STRING else _atom(word))
        except ValueError as error:
            raise Malformed(offset, getattr(error, "msg", str(error))) from None
        while discards and discards[-1] < len(items):
            del items[discards.pop()]
        if len(outer) <= top:
            for item in items:
                yield offset, item
            items.clear()
    if outer:
        raise Malformed(outer[-1][1], f"this {outer[-1][0]} is never closed; is the file cut off?")


def _map(items: list[Any]) -> Map:
    if len(items) % 2:
        raise ValueError("a map has a key without a value")
    return Map(zip(items[::2], items[1::2], strict=True))


@lru_cache(maxsize=1 << 10)
def _vector(atoms: str) -> tuple[Any, ...]:
    return tuple(map(_atom, atoms.replace(",", " ").split()))


@lru_cache(maxsize=1 << 14)
def _atom(word: str) -> Any:
    if word.isdecimal():
        return int(word)
    if number := _NUMBER.fullmatch(word):
        return int(number[1]) if number[1] else float(number[2])
    return _CONSTANTS.get(word, word.removeprefix(":"))


def dumps(value: Any, keywords: Container[str] = ()) -> str:
    """Write a value, and the strings in ``keywords`` as such. Maps are sorted, so equal ones have the same text."""
    if isinstance(value, dict):
        entries = (f"{dumps(key, keywords)} {dumps(item, keywords)}" for key, item in value.items())
        return "{" + ", ".join(sorted(entries)) + "}"
    if isinstance(value, list | tuple):
        return "[" + " ".join(dumps(item, keywords) for item in value) + "]"
    if value in keywords:
        return f":{value}"
    return "nil" if value is None else str(value) if type(value) is int else json.dumps(value)
