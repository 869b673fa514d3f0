"""Amazon Ion as DynamoDB uses it: numbers are decimals, and sets are lists with an annotation. Amazon's library reads
and writes it."""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping
from decimal import Decimal
from typing import IO, Any

from cluster.wire.item_files.found import FoundItem, UnreadableFile, library, unwrapped

SETS = {"$dynamodb_SS": "SS", "$dynamodb_NS": "NS", "$dynamodb_BS": "BS"}


def _ion(module: str) -> Any:
    return library(f"amazon.ion.{module}", "Ion")


def dumps(record: Mapping[str, Any]) -> bytes:
    """Serialise a map of attribute values as one line of Ion text."""
    text: str = _ion("simpleion").dumps(_to_ion({"M": record}), binary=False)
    return text.encode()


def _to_ion(value: Mapping[str, Any]) -> Any:
    ((kind, content),) = value.items()
    match kind:
        case "N":
            return Decimal(content)
        case "B":
            return b64decode(content)
        case "NULL":
            return None
        case "L":
            return [_to_ion(one) for one in content]
        case "M":
            return {name: _to_ion(one) for name, one in content.items()}
        case "SS" | "NS" | "BS":
            members = [_to_ion({kind[0]: one}) for one in content]
            return _ion("simple_types").IonPyList.from_value(_ion("core").IonType.LIST, members, (f"$dynamodb_{kind}",))
    return content


def read(file: IO[bytes]) -> Iterator[FoundItem]:
    """Read the items of an Ion file, text or binary."""
    failure, number = _ion("exceptions").IonException, 0
    try:
        for number, value in enumerate(_ion("simpleion").load(file, single_value=False, parse_eagerly=False), 1):
            try:
                record = _from_ion(value).get("M", {})
            except ValueError as error:
                yield FoundItem(f"value {number}", {}, str(error))
            else:
                yield unwrapped(f"value {number}", {name: one.get("M") for name, one in record.items()})
    except failure as error:
        raise UnreadableFile(f"value {number + 1} is not Ion: {str(error)[:120]}") from error


def _from_ion(value: Any) -> dict[str, Any]:
    if isinstance(value, _ion("simple_types").IonPyNull):
        return {"NULL": True}
    match value.ion_type.name:
        case "BOOL":
            return {"BOOL": bool(value)}
        case "DECIMAL" | "INT":
            return {"N": str(Decimal(value))}
        case "STRING":
            return {"S": str(value)}
        case "BLOB":
            return {"B": b64encode(value).decode()}
        case "STRUCT":
            return {"M": {name: _from_ion(one) for name, one in value.items()}}
        case "LIST":
            members = [_from_ion(one) for one in value]
            kind = next((SETS[note.text] for note in value.ion_annotations if note.text in SETS), None)
            if kind is None:
                return {"L": members}
            if not all(kind[0] in one for one in members):
                raise ValueError(f"a set of type {kind} has a member of another type")
            return {kind: [one[kind[0]] for one in members]}
    raise ValueError(f"DynamoDB has no type for Ion's {value.ion_type.name.lower()}")
