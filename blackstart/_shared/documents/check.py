"""Validates YAML or JSON text against a model, giving either the validated object or all errors at once.

YAML and pydantic are imported once a file is read: see :mod:`blackstart._shared.documents.plain`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from itertools import takewhile
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from blackstart._shared.documents.problems import DocumentError, Path, dotted, suggest
from blackstart._shared.documents.schema import Schema
from blackstart._shared.documents.source import VALUES_MAX
from blackstart._shared.documents.units import DURATION_PATTERN, SIZE_PATTERN, format_duration, format_size
from blackstart._shared.masking.position import is_secret
from blackstart._shared.masking.refusals import Masker

if TYPE_CHECKING:
    from pydantic import TypeAdapter

    from blackstart._shared.documents.tree import Document
    from blackstart._shared.documents.variables import Variables

M = TypeVar("M")
_BOUNDS = {
    "greater_than": "greater than",
    "greater_than_equal": "greater than or equal to",
    "less_than": "less than",
    "less_than_equal": "less than or equal to",
}


@dataclass(frozen=True)
class DocumentKind(Generic[M]):
    """A kind of file: its model, and what is known about the mistakes that people make in it."""

    name: str
    model: type[M]
    about: str
    """What such a file is, for one that is something else."""
    hints: Mapping[str, str] = field(default_factory=dict)
    """What a sentence says of a wrong value, by the field's name or its last two, where a pattern would say little."""
    elsewhere: Mapping[str, str] = field(default_factory=dict)
    """Fields that people look for in the wrong place, by their last two names, and how to write what they mean."""
    others: Mapping[str, str] = field(default_factory=dict)
    """Top-level fields that only another kind of file has, and what that is."""
    masks_its_secrets: bool = False
    """Whether its reader masks them where they are used, in place of the whole process."""

    @cached_property
    def _checker(self) -> TypeAdapter[M]:
        from pydantic import TypeAdapter

        return TypeAdapter(self.model)

    @cached_property
    def schema(self) -> Schema:
        """The JSON Schema of this kind of file."""
        return Schema(self._checker.json_schema(by_alias=True, mode="validation"))

    def read(
        self, text: str, name: str, variables: Variables | None = None, *, values_max: int = VALUES_MAX
    ) -> tuple[M | None, Document]:
        """Parse and check ``text``; what is wrong is in the document's ``problems``.

        Raises :class:`DocumentError` for what cannot be read as such a file at all.
        """
        from pydantic import ValidationError

        from blackstart._shared.documents.tree import read_tree
        from blackstart._shared.masking.files import learn

        document = read_tree(text, name, self.schema, variables, values_max)
        if not isinstance(document.value, dict):
            raise DocumentError(name, [f"line {document.line_of(())}: {self.about}"])
        if not self.masks_its_secrets:
            learn(document.value, document.with_variables, variables)
        for key, what in self.others.items():
            if key in document.value:
                raise DocumentError(name, [f"line {document.line_of((key,))}: this is {what}, not a {self.name}"])
        try:
            return self._checker.validate_python(document.value), document
        except ValidationError as error:
            secrets = variables.secrets if variables else {}
            around_lost = {lost[:depth] for lost in document.lost for depth in range(len(lost))}
            for item in error.errors(include_url=False):
                place = document.known(tuple(item["loc"]))
                # It may only follow from an unreadable value: in this field, or in one of those that a rule is about.
                if place in document.lost or (item["type"] == "value_error" and place in around_lost):
                    continue
                document.problems.append(self.describe(document, _masked(item, place, secrets)))
        return None, document

    def describe(self, document: Document, error: Any) -> str:
        """One validation error as a person wants to read it."""
        location: Path = tuple(error["loc"])
        known = document.known(location)
        kind, context, value = error["type"], error.get("ctx", {}), error["input"]
        if kind == "missing":
            return f"line {document.line_of(location)}: {dotted((*known, location[-1]))}: is required"
        if kind in ("extra_forbidden", "unexpected_keyword_argument"):
            if value is None and _is_rest_of_secret(document, known):
                return f"{document.where(known[:-1])}: a value with a comma in it needs quotation marks"
            near = suggest(str(location[-1]), self.schema.fields(location[:-1]))
            meant = self.elsewhere.get(".".join([part for part in known if isinstance(part, str)][-2:]))
            return f"{document.where(known)}: unknown field{near}" + (f"; {meant}" if meant else "")
        where = document.where(known)
        if value is None:
            return f"{where}: has no value: give it one, or leave the field out"
        if kind == "union_tag_not_found":
            return f"{where}: 'action' is required: {self.hints.get('action', '')}"
        if kind == "union_tag_invalid":
            return f"{where}: unknown action '{context['tag']}'{suggest(context['tag'], _tags(context).split(', '))}"
        if kind == "value_error":
            return _broken_rule(document, known, str(context["error"]))
        names = [part for part in known if isinstance(part, str)]
        hint = self.hints.get(".".join(names[-2:]), self.hints.get(names[-1]) if names else None)
        if hint is not None and (kind == "string_pattern_mismatch" or kind.endswith("_type")):
            return f"{where}: {shorten(value)} {hint}"
        if kind == "string_pattern_mismatch":
            return f"{where}: {shorten(value)} is not understood: letters, digits, - and _, starting with a letter"
        if kind in _BOUNDS and isinstance(value, int | float) and (show := self._with_unit(location)):
            (limit,) = context.values()
            return f"{where}: should be {_BOUNDS[kind]} {show(limit)}, not {show(value)}"
        return f"{where}: {self._should(kind, str(error['msg']), location)}, not {shorten(value)}"

    def _with_unit(self, location: Path) -> Callable[[Any], str] | None:
        """The formatter of a field that is a size or a duration."""
        patterns = {shape.get("pattern") for shape in self.schema.at(location)}
        return _size if SIZE_PATTERN in patterns else format_duration if DURATION_PATTERN in patterns else None

    def _should(self, kind: str, message: str, location: Path) -> str:
        if kind in ("model_type", "dataclass_type", "dict_type", "model_attributes_type"):
            fields = ", ".join(self.schema.fields(location))
            return "should be a mapping" + (f" with {fields}" if fields else "")
        plain = {"list_type": "a list", "string_type": "a text", "bool_parsing": "true or false"}
        numbers = {"int_type", "int_parsing", "int_from_float"}
        if kind in plain:
            return f"should be {plain[kind]}"
        if kind in numbers:
            return "should be a whole number"
        if kind in ("float_type", "float_parsing"):
            return "should be a number"
        return re.sub(r"^(Input|String|List) should|( after validation, not \d+)$", _verb, message)


def _size(size: int) -> str:
    shown = format_size(size)
    return f"{size:,} bytes" if shown == str(size) else shown


def _broken_rule(document: Document, place: Path, message: str) -> str:
    """Prefix a validator's message with its line; a whole-file rule uses the field its message begins with."""
    named = tuple(message.partition(": ")[0].split("."))
    if not place and document.known(named) == named:
        return f"line {document.line_of(named)}: {message}"
    return f"{document.where(place)}: {message}"


def _masked(error: Any, place: Path, variables: Mapping[str, str]) -> dict[str, Any]:
    """A validation error without credentials. They must go before a value is shortened, or a part would remain."""
    masker = Masker(variables)
    value = masker.value(error["input"], place)
    context = dict(error.get("ctx", {}))
    for quoting in context.keys() & {"error", "tag"}:
        context[quoting] = masker.sentence(str(context[quoting]))
    return {**error, "input": value, "ctx": context}


def _is_rest_of_secret(document: Document, place: Path) -> bool:
    """Whether a field without a value follows a credential on its line, as ``b`` does in ``{password: a,b}``."""
    mapping, above = document.value, place[:-1]
    for part in above:
        mapping = mapping[part]
    before = takewhile(lambda name: name != place[-1], mapping)
    with_values = [(*above, name) for name in before if mapping[name] is not None]
    if not with_values:
        return False
    return is_secret(with_values[-1]) and document.lines[with_values[-1]] == document.lines[place]


def _verb(match: re.Match[str]) -> str:
    return "should" if match[1] else ""


def _tags(context: Mapping[str, Any]) -> str:
    return str(context.get("expected_tags", "")).replace("'", "")


def shorten(value: Any) -> str:
    """The ``repr`` of a value, truncated for use in an error message."""
    text = repr(value)
    return text if len(text) <= 60 else f"{text[:57]}..."
