"""Reads items from JSON: exports, the AWS CLI's output and request files, arrays, and bare items, typed or plain.

The partition key tells the forms apart: an object that has it is an item, and is typed if its value is an object.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from decimal import Decimal
from typing import Any

from cluster.wire.item_files.found import FoundItem, UnreadableFile, unwrapped

_DECODER = json.JSONDecoder(parse_float=Decimal, parse_int=Decimal, parse_constant=Decimal)
_VALUE = re.compile(r"\S")


def read(lines: Iterator[str], table: str, key: str) -> Iterator[FoundItem]:
    """Read a value from each line or, if the first value goes on after its line, from the text as a whole."""
    filled = ((number, line) for number, line in enumerate(lines, 1) if line.strip())
    for count, (number, line) in enumerate(filled):
        try:
            yield from _items(f"line {number}", _DECODER.decode(line), table, key)
        except json.JSONDecodeError as error:
            if count == 0 and error.pos == len(line):
                yield from _documents("\n" * (number - 1) + line + "".join(lines), table, key)
            else:
                yield FoundItem(f"line {number}", {}, f"it is not JSON: {error.msg}, column {error.pos + 1}")


def _documents(text: str, table: str, key: str) -> Iterator[FoundItem]:
    end = number = 0
    while start := _VALUE.search(text, end):
        try:
            value, end = _DECODER.raw_decode(text, start.start())
        except json.JSONDecodeError as error:
            raise UnreadableFile(f"it is not JSON: {error}") from error
        number += 1
        yield from _items(f"value {number}", value, table, key)


def _items(where: str, value: Any, table: str, key: str) -> Iterator[FoundItem]:
    match value:
        case list():
            for number, each in enumerate(value, 1):
                yield from _items(f"{where}, item {number}", each, table, key)
        case {"Item": dict(item)} if key not in value or key in item:
            yield _item(where, item, key)
        case dict() if key in value:
            yield _item(where, value, key)
        case {"Items": inner} | {"PutRequest": inner} | {"RequestItems": inner} | {"Responses": inner}:
            yield from _items(where, inner, table, key)
        case {"DeleteRequest": _}:
            yield FoundItem(where, {}, "a DeleteRequest is not an item")
        case dict() if value and all(isinstance(each, list) for each in value.values()):
            if table not in value and len(value) > 1:
                raise UnreadableFile(f"it has items for the tables {', '.join(value)}: import into one of these")
            yield from _items(where, value.get(table, next(iter(value.values()))), table, key)
        case dict() if "Metadata" not in value:
            yield _item(where, value, key)
        case _:
            yield unwrapped(where, value)


def _item(where: str, item: dict[str, Any], key: str) -> FoundItem:
    return FoundItem(where, item if isinstance(item.get(key), dict) else _typed(item)["M"])


def _typed(value: Any) -> dict[str, Any]:
    match value:
        case dict():
            return {"M": {name: _typed(each) for name, each in value.items()}}
        case list():
            return {"L": [_typed(each) for each in value]}
        case bool():
            return {"BOOL": value}
        case None:
            return {"NULL": True}
    return {"S" if isinstance(value, str) else "N": str(value)}
