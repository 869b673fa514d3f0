"""Makes the body of a write from an OpenAPI schema and its examples, with a place for the unique value. Pure."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from loadgen.journey.generators.cautions import PRIVILEGE
from loadgen.journey.generators.logins import PASSWORD
from loadgen.journey.generators.positions import Steps
from loadgen.journey.generators.specification import Missing, Specification
from loadgen.journey.templates import literal

SAMPLE_VALUE = "bs0a1b2c1234567890"
VALUES_MAX = 2000
"""Of one body. Aliases and references let a small file describe a huge one."""
DEPTH_MAX = 12
_FREE_TEXTS = ("title", "name", "note", "text", "content", "description", "comment", "message", "body", "summary")
_UNIQUE = re.compile(r"e-?mail|user_?name|login|slug|sku|^name$", re.IGNORECASE)
_SECRET = re.compile(r"pass|secret|token", re.IGNORECASE)
_DEADLINE = re.compile(r"due|expir|deadline|until|schedul|remind|start|end|check.?(in|out)", re.IGNORECASE)
_YEAR = re.compile(r"^(19\d\d|20[012]\d)(?=-\d\d-\d\d)")
_BY_FORMAT = {
    "date": "2030-01-01",
    "date-time": "2030-01-01T00:00:00Z",
    "time": "12:00:00",
    "uuid": "{uuid}",
    "email": "{value}@example.com",
    "uri": "https://example.com/{value}",
    "url": "https://example.com/{value}",
}

Schema = Mapping[str, Any]


class TextField(NamedTuple):
    """A text field in the body of a generated write request that can carry the journey's unique value."""

    steps: Steps
    is_present: bool
    is_described: bool = True


class Body:
    """The body of a write request, made from an OpenAPI schema and its examples.

    Raises :class:`Missing` if the schema has no field for the unique value.
    """

    def __init__(self, specification: Specification, media: Schema) -> None:
        self._specification = specification
        self._left = VALUES_MAX
        schema = self.flat(media.get("schema", {}))
        example = next(specification.suggested(media), None)
        self.value = self._made(schema, 0) if example is None else self._copied(example, 0)
        if not type_of(schema) and not isinstance(self.value, dict | list):
            schema, self.value = {"type": "object"}, {}  # the file does not say what a body has
        self._revise_examples(self.value)
        places = list(self._places(schema, self.value, ()))
        if not places:
            raise Missing("its body has no text field that could take a unique value")
        # The second write would otherwise be refused as a duplicate.
        unique = [place for place in places if place.is_present and _UNIQUE.search(str(place.steps[-1]))]
        for place in (min(places, key=_rank), *unique):
            is_address = "mail" in str(place.steps[-1]).lower()
            self.put(place.steps, _BY_FORMAT["email"] if is_address else "{value}")

    def put(self, steps: Steps, template: str) -> None:
        container = self.value
        for step in steps[:-1]:
            container = container[step]
        container[steps[-1]] = template

    def _revise_examples(self, value: Any) -> None:
        """An example's password is public, its privileges are not needed, and its deadlines have passed."""
        if isinstance(value, list):
            for part in value:
                self._revise_examples(part)
        if not isinstance(value, dict):
            return
        for name, part in value.items():
            if isinstance(part, str) and PASSWORD.search(name):
                value[name] = "{random}"
            elif part is True and PRIVILEGE.fullmatch(name):
                value[name] = False
            elif isinstance(part, str) and _DEADLINE.search(name):
                # By a multiple of four years, which keeps the order of two dates, and a 29 February.
                value[name] = _YEAR.sub(lambda year: str(int(year[0]) + 40), part)
            else:
                self._revise_examples(part)

    def flat(self, schema: Any) -> Schema:
        return flat(self._specification, schema)

    def _count(self, depth: int) -> None:
        self._left -= 1
        if self._left < 0 or depth > DEPTH_MAX:
            raise Missing(f"its body has more than {VALUES_MAX:,} values or {DEPTH_MAX} levels")

    def _copied(self, example: Any, depth: int) -> Any:
        """An example as a template."""
        self._count(depth)
        if isinstance(example, dict):
            return {literal(str(key)): self._copied(value, depth + 1) for key, value in example.items()}
        if isinstance(example, list):
            return [self._copied(value, depth + 1) for value in example]
        return literal(example) if isinstance(example, str) else example

    def _made(self, schema: Schema, depth: int) -> Any:
        """The least that a schema requires."""
        self._count(depth)
        example = next(self._specification.suggested(schema), None)
        kind = type_of(schema)
        if kind == "object":
            # An example may be that of only one part of an allOf.
            given = self._copied(example, depth) if isinstance(example, dict) else {}
            lacking = [(name, field) for name, field in self._needed(schema, depth) if name not in given]
            return given | {name: self._made(field, depth + 1) for name, field in lacking}
        if example is not None:
            return self._copied(example, depth)
        if kind == "array":
            items = self.flat(schema.get("items", {}))
            return [self._made(items, depth + 1) for _ in range(schema.get("minItems") or 1)]
        if kind in ("integer", "number"):
            return _number(schema)
        if kind == "boolean":
            return False
        filler = "blackstart".ljust(min(schema.get("minLength", 0), 1000), "x")[: schema.get("maxLength")]
        return _BY_FORMAT.get(schema.get("format", ""), filler)

    def _needed(self, schema: Schema, depth: int) -> Iterator[tuple[str, Schema]]:
        required = schema.get("required") or ()
        for name, field in self._writable(schema):
            # As in {"data": {...}}, where an envelope is all that a body has.
            is_envelope = depth == 0 and name == "data" and type_of(field) == "object"
            if name in required or is_envelope:
                yield name, field

    def _writable(self, schema: Schema) -> Iterator[tuple[str, Schema]]:
        for name, written in schema.get("properties", {}).items():
            field = self.flat(written)
            if not field.get("readOnly"):
                yield str(name), field

    def _places(self, schema: Schema, value: Any, steps: Steps) -> Iterator[TextField]:
        if isinstance(value, list) and value:
            yield from self._places(self.flat(schema.get("items", {})), value[0], (*steps, 0))
        if not isinstance(value, dict):
            return
        fields = dict(self._writable(schema))
        for name in {**value, **fields}:
            field = fields.get(name, {})
            if isinstance(value.get(name), dict | list):
                yield from self._places(field, value[name], (*steps, name))
            elif _takes_value(name, field, value.get(name)):
                yield TextField((*steps, name), name in value)
        takes_any_field = schema.get("additionalProperties", not fields and not value) in (True, {})
        if takes_any_field and type_of(schema) == "object":
            yield TextField((*steps, "note"), is_present=False, is_described=False)


def flat(specification: Specification, written: Any, outer: tuple[int, ...] = ()) -> Schema:
    """A schema without references, with all of its ``allOf`` and the first of its alternatives that is not null."""
    schema = specification.resolved(written)
    if not isinstance(schema, dict):
        return {}
    if id(schema) in specification.flattened:
        return specification.flattened[id(schema)][1]
    if id(schema) in outer:  # a parent lists its children, and each includes the parent
        return {key: value for key, value in schema.items() if key not in ("allOf", "oneOf", "anyOf")}
    if len(outer) > DEPTH_MAX // 2:
        raise Missing("its schema is nested too deeply")
    alternatives = [*schema.get("oneOf", ()), *schema.get("anyOf", ())]
    parts = [*schema.get("allOf", ()), *[part for part in alternatives if part != {"type": "null"}][:1]]
    merged: dict[str, Any] = {"properties": {}, "required": []}
    for part in [*(flat(specification, part, (*outer, id(schema))) for part in parts[:8]), schema]:
        required = part.get("required") if isinstance(part.get("required"), list) else []
        both = {
            "properties": merged["properties"] | (part.get("properties") or {}),
            "required": list(dict.fromkeys([*merged["required"], *(required or ())])),
        }
        merged |= {key: value for key, value in part.items() if key not in ("allOf", "oneOf", "anyOf")} | both
    specification.flattened[id(schema)] = (schema, merged)
    return merged


def type_of(schema: Schema) -> str:
    kind = schema.get("type") or ("object" if schema.get("properties") else "")
    if isinstance(kind, list):
        kind = next((one for one in kind if one != "null"), "")
    return kind if isinstance(kind, str) else ""


def _number(schema: Schema) -> int | float:
    exclusive = schema.get("exclusiveMinimum")
    if isinstance(exclusive, bool):  # as in OpenAPI 3.0
        exclusive = schema.get("minimum") if exclusive else None
    least = schema.get("minimum", 1) if exclusive is None else math.floor(exclusive) + 1
    number: int | float = min(max(least, 1), schema.get("maximum", math.inf))
    return number


def _takes_value(name: str, schema: Schema, present: Any) -> bool:
    if type_of(schema) != "string" and (type_of(schema) or not isinstance(present, str)):
        return False
    if _SECRET.search(name) or schema.get("writeOnly") or schema.keys() & {"enum", "const"}:
        return False
    if PASSWORD.search(name) or not _matches(schema.get("pattern", "")):
        return False
    fits = schema.get("minLength", 0) <= len(SAMPLE_VALUE) <= schema.get("maxLength", len(SAMPLE_VALUE))
    return bool(fits) and schema.get("format") in (None, "email")


def _matches(pattern: str) -> bool:
    """Whether unique values match a pattern. One that Python cannot read counts as a mismatch."""
    try:
        return re.search(pattern, SAMPLE_VALUE) is not None
    except (re.error, OverflowError):
        return False


def _rank(place: TextField) -> tuple[bool, bool, bool, bool, int]:
    """Free text is the least likely to be validated, or to refer to something else."""
    name = str(place.steps[-1]).lower()
    is_free = name.endswith(_FREE_TEXTS) or name.removesuffix("s").endswith(_FREE_TEXTS)
    return not place.is_described, not is_free, name.endswith("id"), not place.is_present, len(place.steps)
