"""Sets and lists seen alike: as keys to which elements are added."""

from __future__ import annotations

from collections.abc import Hashable

from reports.histories.calls import Call

COLLECTIONS = ("set", "list-append")


def added_by(call: Call) -> list[tuple[Hashable, Hashable]]:
    """The keys and elements that a successful call added."""
    if call.f == "txn":
        return [(key, element) for kind, key, element in call.value if kind == "append"]
    return [(call.key, call.value)] if call.f == "add" else []


def read_by(call: Call) -> dict[Hashable, set[Hashable]]:
    """The elements that a successful call read, by key."""
    if call.f == "txn":
        return {key: set(elements) for kind, key, elements in call.value if kind == "r"}
    return {call.key: set(call.value)} if call.f == "read" else {}
