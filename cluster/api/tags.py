"""Validation of table tags and of the resource ARNs that they are attached to."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from cluster.api.fields import Field, FieldTable
from cluster.core.errors import ApiError, invalid

TAGS_MAX = 50
RESERVED_PREFIX = "aws:"

_ARN = re.compile(r"arn:[a-z-]+:dynamodb:[a-z0-9-]+:[0-9]+:table/[a-zA-Z0-9_.-]{3,255}(/.*)?", re.DOTALL)
_SIX_PARTS = re.compile(r"(?:[^:]*:){5}[^:]*/.*", re.DOTALL)
_FORBIDDEN = re.compile(r"[^\w\s+=._:/@-]")
"""Letters of any language, white space, digits and ``+ - = . _ : / @`` are what a tag may be made of."""

ARN = Field("ResourceArn", "str", length=(1, 1283))
TAGS = Field(
    "Tags",
    "list",
    element=Field(
        "member",
        "struct",
        members=(Field("Key", "str", length=(0, 128)), Field("Value", "str", length=(0, 256))),
    ),
)


def check_fields(fields: FieldTable, body: dict[str, Any]) -> None:
    """Validate a tagging request's members, reporting a missing ``ResourceArn`` before other constraints."""
    fields.check_shapes(body)
    if body.get("ResourceArn") is None:
        raise invalid("Invalid TableArn")
    fields.check(body)


def check_arn(arn: str) -> None:
    """Reject anything but a table ARN. The router checks who owns the table (:mod:`cluster.api.accounts`)."""
    found = _ARN.fullmatch(arn)
    if found is None:
        if not arn.startswith("arn:") and not _SIX_PARTS.fullmatch(arn):
            raise invalid(f"One or more parameter values were invalid: ARNs must start with 'arn:': {arn}")
        raise invalid(f"Invalid TableArn: Invalid ResourceArn provided as input {arn}")
    if found[1] is not None:
        raise invalid(
            "One or more parameter values were invalid: Invalid resource arn provided, only table or stream is "
            f"accepted. Provided resource arn: {arn}"
        )


def not_found(arn: str) -> ApiError:
    """The error for an ARN that matches no table. (The misspelling is DynamoDB's.)"""
    return ApiError("ResourceNotFoundException", f"Requested resource not found: ResourcArn: {arn} not found")


def read_tags(tags: Sequence[dict[str, Any]]) -> dict[str, str]:
    """Parse a request's tags into a dict by key. Raises ``ValidationException`` for the first invalid tag."""
    read: dict[str, str] = {}
    for tag in tags:
        key, value = tag.get("Key"), tag.get("Value")
        check_key(key)
        if value is None or _FORBIDDEN.search(value):
            raise invalid(f"The Tag Value provided is invalid, Value: {'null' if value is None else value}")
        assert key is not None
        if key in read:
            raise invalid(f"Duplicate Tag Keys provided as input: Duplicate Tag Key found {key}")
        read[key] = value
    if len(read) > TAGS_MAX:
        raise too_many()
    return read


def check_key(key: str | None) -> None:
    """Reject a tag key that is empty, has forbidden characters or starts with the reserved prefix."""
    if not key or _FORBIDDEN.search(key):
        raise invalid(f"The Tag Key provided is invalid, Key: {'null' if key is None else key}")
    if key.startswith(RESERVED_PREFIX):
        raise invalid(f"Tag Key cannot be prefixed with {RESERVED_PREFIX}, Key: {key}")


def too_many() -> ApiError:
    """The error for exceeding the maximum number of tags on a table."""
    return invalid("Number of Tags exceed the current limit for the provided ResourceArn")


def tagged(before: dict[str, str], more: dict[str, str]) -> dict[str, str]:
    """A table's tags after TagResource."""
    after = {**before, **more}
    if len(after) > TAGS_MAX:
        raise too_many()
    return after
