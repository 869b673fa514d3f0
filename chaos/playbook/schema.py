"""The JSON Schema of playbooks and topologies, for completion and validation in editors."""

from __future__ import annotations

from typing import Any

from blackstart._shared.documents.check import DocumentKind
from chaos.playbook.load import KIND

VARIABLE = {"type": "string", "pattern": r"\$\{[A-Za-z_]", "description": "a value from outside: ${NAME:-default}"}
_WORDS = ("title", "description", "default")
_REFERENCE = {"$ref": "#/$defs/Variable"}


def json_schema(kind: DocumentKind[Any] = KIND) -> dict[str, Any]:
    """The JSON Schema of a kind of file, by default of playbooks (2020-12)."""
    schema: dict[str, Any] = with_variables(kind.schema.root)
    schema["$schema"] = "https://json-schema.org/draft/2020-12/schema"
    schema["title"] = f"Blackstart {kind.name}"
    schema["$defs"]["Variable"] = VARIABLE
    schema["patternProperties"] = {r"^(x-|\.|\$schema$)": {"description": "for other tools, and for merge keys"}}
    return schema


def with_variables(shape: Any) -> Any:
    """A copy of a schema in which every value except free text may be a variable, too."""
    if isinstance(shape, list):
        return [with_variables(one) for one in shape]
    if not isinstance(shape, dict):
        return shape
    if any(map(is_narrow, shape.get("anyOf", ()))):
        choices = [one if is_narrow(one) else with_variables(one) for one in shape["anyOf"]]
        return {**shape, "anyOf": [*choices, _REFERENCE]}
    if is_narrow(shape):
        told = {word: shape[word] for word in _WORDS if word in shape}
        return {"anyOf": [{key: value for key, value in shape.items() if key not in told}, _REFERENCE], **told}
    as_it_is = ("default", "propertyNames")
    return {key: value if key in as_it_is else with_variables(value) for key, value in shape.items()}


def is_narrow(shape: Any) -> bool:
    """Whether a schema is a scalar other than free text. Discriminators (``const``) are excluded."""
    if not isinstance(shape, dict) or "const" in shape:
        return False
    kind = shape.get("type")
    return kind in ("integer", "number", "boolean") or (kind == "string" and ("pattern" in shape or "enum" in shape))
