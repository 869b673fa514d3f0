"""Exceptions for the API errors that clients receive, each with its DynamoDB error name.

It lives in ``core`` because conditions are evaluated there; how it looks on the wire is :mod:`cluster.wire.errors`.
"""

from __future__ import annotations

from typing import Any


class ApiError(Exception):
    """A DynamoDB API error that is returned to the client.

    ``kind`` is DynamoDB's short name (``ValidationException``); ``message`` is AWS's text where AWS has one;
    ``extra`` holds further members of the answer (``Item`` of a failed condition, ``CancellationReasons``).
    """

    def __init__(self, kind: str, message: str = "", extra: dict[str, Any] | None = None) -> None:
        super().__init__(kind, message)
        self.kind = kind
        self.message = message
        self.extra = extra

    def __str__(self) -> str:
        return f"{self.kind}: {self.message}" if self.message else self.kind


class RefusedValue(ApiError):
    """A validation error for an attribute value, with a message for each of DynamoDB's two validation layers.

    ``message`` is the newer layer's, which operations on one item and reads by key have; ``older`` that of
    BatchWriteItem and Scan.
    """

    def __init__(self, message: str, older: str = "") -> None:
        super().__init__("ValidationException", message)
        self.older = older or message


def in_older_words(error: ApiError) -> ApiError:
    """Convert an API error to the wording of DynamoDB's older validation layer."""
    return invalid(error.older) if isinstance(error, RefusedValue) else error


def invalid(message: str) -> ApiError:
    """A ``ValidationException``: the request can never succeed as it is."""
    return ApiError("ValidationException", message)
