"""Field types shared by alarm rules and objectives, such as percentages and operation names."""

from __future__ import annotations

import re
from typing import Annotated, Any, Final

from pydantic import AfterValidator, BeforeValidator, WithJsonSchema

from blackstart._shared.documents.problems import suggest
from canaries.plan import ALL_OPERATIONS

NAME: Final = r"^[A-Za-z][A-Za-z0-9_-]{0,62}$"
_PERCENT: Final = re.compile(r"(\d+(?:\.\d+)?)\s*%")


def _level(value: Any) -> Any:
    """Convert a percentage string such as ``99.9 %`` to a ratio; return any other value unchanged."""
    match = _PERCENT.fullmatch(value.strip()) if isinstance(value, str) else None
    return value if match is None else round(float(match[1]) / 100, 12)


def _share(value: float) -> float:
    if not 0 < value <= 1:
        raise ValueError(f"{value:g} is not an availability: write 0.999 or 99.9%")
    return value


def _objective(value: float) -> float:
    if value >= 1:
        raise ValueError("an objective of 100 % leaves no errors to burn: write 99.9% or less")
    return value


def _operation(name: str) -> str:
    if name not in ALL_OPERATIONS:
        raise ValueError(f"canaries have no operation '{name}'{suggest(name, ALL_OPERATIONS)}")
    return name


SHARE_PATTERN: Final = r"^\d+(\.\d+)?\s*%$"
_SHARE_SCHEMA = {
    "anyOf": [{"type": "string", "pattern": SHARE_PATTERN}, {"type": "number", "minimum": 0}],
    "description": "0.999 or 99.9%",
}
Level = Annotated[float, BeforeValidator(_level), WithJsonSchema(_SHARE_SCHEMA)]
Share = Annotated[Level, AfterValidator(_share)]
Target = Annotated[Share, AfterValidator(_objective)]
Operation = Annotated[str, WithJsonSchema({"enum": list(ALL_OPERATIONS)}), AfterValidator(_operation)]
