"""Blocks of a file as plain dataclasses, for a program that needs their values and reads no file.

They say all that pydantic must know to check a file, and import it only when it asks: loading it takes a third of the
time and a fifth of the memory in which an embedded cluster starts.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from dataclasses import MISSING, asdict, field
from typing import Annotated, Any, ClassVar, Self

import msgspec

from cluster.documents.units import (
    DURATION_PATTERN,
    DURATION_TEXT,
    SIZE_PATTERN,
    SIZE_TEXT,
    as_schema,
    parse_duration,
    parse_size,
)


def _describe(schema: dict[str, Any], block: type) -> None:
    """Not every release of pydantic takes a dataclass's docstring."""
    schema["description"] = inspect.cleandoc(block.__doc__ or "")


class Block:
    """Refuses unknown fields. Rules about several fields stand in ``__post_init__``, and raise ValueError."""

    __dataclass_fields__: ClassVar[dict[str, Any]]
    __pydantic_config__: ClassVar[dict[str, Any]] = {"extra": "forbid", "json_schema_extra": _describe}

    def as_data(self) -> dict[str, Any]:
        """What is stored of it, as JSON can hold it."""
        return asdict(self)

    @classmethod
    def from_data(cls, data: object) -> Self:
        """What :meth:`as_data` gave; its limits were checked when it was read. Raises ValueError."""
        try:
            return msgspec.convert(data, cls)
        except msgspec.ValidationError as error:
            raise ValueError(str(error)) from None


def setting(default: Any = MISSING, **told: Any) -> Any:
    """A field; ``told`` is its ``description`` and its limits, in the words of pydantic's ``Field``."""
    if isinstance(default, dict | list):
        return field(default_factory=default.copy, metadata={**told, "json_schema_extra": {"default": default}})
    return field(default=default, metadata=told)


class Annotation:
    """Stands for the annotations that ``make`` takes from the module pydantic."""

    def __init__(self, make: Callable[[Any], tuple[object, ...]]) -> None:
        self._make = make

    def __get_pydantic_core_schema__(self, source: Any, handler: Any) -> Any:
        import pydantic

        return handler.generate_schema(Annotated[source, *self._make(pydantic)])


def limited(**limits: Any) -> Annotation:
    """As :func:`setting`, for the keys and values of a mapping."""
    return Annotation(lambda pydantic: (pydantic.Field(**limits),))


def held_to(rule: Callable[..., Any]) -> Annotation:
    """A rule about one field, so that a mistake is told with that field's line."""
    return Annotation(lambda pydantic: (pydantic.AfterValidator(rule),))


def _written(parse: Callable[[Any], object], schema: dict[str, Any]) -> Annotation:
    return Annotation(lambda pydantic: (pydantic.BeforeValidator(parse), pydantic.WithJsonSchema(schema)))


Seconds = Annotated[float, _written(parse_duration, as_schema(DURATION_PATTERN, DURATION_TEXT))]
Bytes = Annotated[int, _written(parse_size, as_schema(SIZE_PATTERN, SIZE_TEXT))]
