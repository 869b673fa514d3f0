"""Markdown tables of the fields of each file format, for ``blackstart schema --fields`` and ``docs/reference``."""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterator
from typing import Any

from blackstart._shared.documents.schema import Schema, Shape, key_of
from blackstart._shared.documents.units import (
    DURATION_PATTERN,
    DURATION_TEXT,
    SIZE_PATTERN,
    SIZE_TEXT,
    format_duration,
    format_size,
)
from canaries.rules.values import SHARE_PATTERN
from chaos.playbook.actions import FAULT_ACTIONS
from chaos.playbook.load import KIND

_PLAIN = {
    "integer": "whole number", "number": "number", "boolean": "true or false", "string": "text", "array": "list",
    "object": "mapping",
}  # fmt: skip
_WRITTEN: dict[str, tuple[str, Callable[[Any], str]]] = {
    DURATION_PATTERN: ("duration", format_duration),
    SIZE_PATTERN: ("size", format_size),
    SHARE_PATTERN: ("share", str),
}
"""The type name and the formatter of defaults for each known pattern."""
_CONTAINERS = {"": "", "[]": "one or a list of: ", ".NAME": "by name: "}
_FIELDS = ["| Field | Takes | Default | |", "| --- | --- | --- | --- |"]
_ACTIONS = ["| Action | Field | Takes | Default | |", "| --- | --- | --- | --- | --- |"]
_Listed = dict[int, str]
"""Where a table has listed the fields of a block, by the block's ``id``: two blocks may have the same title."""


def table_of(schema: Schema, without: Collection[str] = ()) -> list[str]:
    return _FIELDS + [f"| {row}" for row in _rows(schema, schema.root, "", without, {})]


def tables() -> dict[str, list[str]]:
    """Build the Markdown tables of the playbook reference: the fields outside ``method``, and those of actions."""
    schema = KIND.schema
    shapes = schema.alternatives([schema.root["properties"]["method"]["items"]])
    actions = {shape["properties"]["action"]["const"]: shape for shape in shapes}
    rows = {name: list(_rows(schema, shape, "", {"action"}, {})) for name, shape in actions.items()}
    of_all = [row for row in rows["crash"] if all(row in others for others in rows.values())]
    of_faults = [row for row in rows["crash"] if row not in of_all]  # a crash has no options of its own
    shared = [*(f"| all | {row}" for row in of_all), *(f"| all under Faults | {row}" for row in of_faults)]
    result = {"Fields": table_of(schema, {"method"}), "Actions": _ACTIONS + shared}
    for name, shape in actions.items():
        is_fault = name in FAULT_ACTIONS
        about = " ".join(shape["description"].replace("``", "`").split())
        if is_fault and (lacking := [row.partition(" |")[0] for row in of_faults if row not in rows[name]]):
            about += f" It takes no {' or '.join(lacking)}."
        own = [row for row in rows[name] if row not in of_all and not (is_fault and row in of_faults)]
        table = result.setdefault("Faults" if is_fault else "Other actions", [*_ACTIONS])
        table += [f"| `{name}` | | | | {about} |", *(f"| `{name}` | {row}" for row in own)]
    return result


def tables_by_block(schema: Schema, title: str, base: str) -> dict[str, list[str]]:
    """A table for each block of a format in which many blocks extend a ``base``, which dotted names would repeat."""
    blocks = {title: schema.root, **schema.root["$defs"]}
    common = blocks[base]["properties"].keys()
    tables = {}
    for name, block in blocks.items():
        inherited = common if name != base and common <= block["properties"].keys() else ()
        rows = _rows(schema, block, "", inherited, None)
        tables[f"{name}: the fields of a {base}, and" if inherited else name] = _FIELDS + [f"| {row}" for row in rows]
    return tables


def _rows(
    schema: Schema, shape: Shape, above: str, without: Collection[str], listed: _Listed | None, variant: str = ""
) -> Iterator[str]:
    """Yield a Markdown table row for each field of the JSON Schema ``shape``.

    A block's fields get dotted names the first time, and later the block refers to those. Without ``listed``, a block
    is only named by its title.
    """
    for name, field in shape["properties"].items():
        if name in without:
            continue
        shapes = schema.alternatives([field])
        block, mark = _block(schema, shapes)
        path = f"{above}{name}{mark}"
        if block is None or "const" in block["properties"].get("action", {}):  # actions have their own tables
            path, takes = f"{above}{name}", _takes(shapes)
        elif listed is None:
            path, takes = f"{above}{name}", f"{_CONTAINERS[mark]}{block['title']}"
        elif key_of(block):
            yield from _variant_rows(schema, schema.alternatives([shapes[0]["items"]]), f"{path}.", listed)
            continue
        elif id(block) in listed:
            yield f"`{path}`{variant} | the fields of {listed[id(block)]} | | |"
            continue
        else:
            listed[id(block)] = f"`{path}`{variant}"
            yield from _rows(schema, block, f"{path}.", (), listed, variant)
            continue
        default = "required" if name in shape.get("required", ()) else _default(field, shapes)
        about = field.get("description", "")
        cells = (f"`{path}`{variant}", takes, default, "" if about in (DURATION_TEXT, SIZE_TEXT) else about)
        yield " ".join(f"{cell} |" if cell else "|" for cell in cells)


def _variant_rows(schema: Schema, variants: list[Shape], above: str, listed: _Listed) -> Iterator[str]:
    """The fields that all variants have, and then each one's key with its own fields."""
    common = set.intersection(*(set(shape["properties"]) for shape in variants))
    yield from _rows(schema, variants[0], above, set(variants[0]["properties"]) - common, listed)
    for shape in variants:
        key = key_of(shape)
        for row in _rows(schema, shape, above, set(shape["properties"]) - {key}, listed):
            yield row.replace("| required |", "| one kind |")
        yield from _rows(schema, shape, above, {*common, key}, listed, f" with `{key}`")


def _block(schema: Schema, shapes: list[Shape]) -> tuple[Shape | None, str]:
    """A field's nested schema, and the suffix for its name: ``[]`` for a list, ``.NAME`` for a mapping."""
    for shape in shapes:
        if "properties" in shape:
            return shape, ""
        named = [*shape.get("patternProperties", {}).values()]
        for inner, mark in ((shape.get("items"), "[]"), *((one, ".NAME") for one in named)):
            for found in schema.alternatives([inner] if isinstance(inner, dict) else []):
                if "properties" in found:
                    return found, mark
    return None, ""


def _default(field: Shape, shapes: list[Shape]) -> str:
    value = field.get("default")
    if value in (None, "", [], {}):
        return ""
    if (written := _written(shapes)) is not None:
        return f"`{written[1](value)}`"
    return f"`{value if isinstance(value, str) else json.dumps(value)}`"


def _takes(shapes: list[Shape]) -> str:
    if (written := _written(shapes)) is not None:
        return written[0]
    found: list[str] = []
    for shape in shapes:
        words: list[Any] = shape.get("enum", [shape["const"]] if "const" in shape else [])
        found += [f"`{word}`" for word in words] or [_PLAIN.get(str(shape.get("type")), "")]
    return ", ".join(filter(None, found))


def _written(shapes: list[Shape]) -> tuple[str, Callable[[Any], str]] | None:
    return next((_WRITTEN[pattern] for shape in shapes if (pattern := shape.get("pattern")) in _WRITTEN), None)
