"""The workloads seen alike: a call puts elements into keys, and sees elements there. A register holds one element."""

from __future__ import annotations

from collections.abc import Hashable

from reports.histories.calls import Call

COLLECTIONS = ("set", "list-append")

Element = tuple[Hashable, Hashable]
"""A key and a value."""


def added_by(call: Call) -> list[Element]:
    """The elements that a call writes if it takes effect."""
    if call.f == "txn":
        return [(key, element) for kind, key, element in call.value if kind == "append"]
    if call.f == "cas":
        return [(call.key, call.value[1])]
    if call.f in ("add", "enqueue", "write"):
        return [(call.key, call.value)]
    return []


def read_by(call: Call) -> dict[Hashable, set[Hashable]]:
    """The elements of sets or lists that a successful call read, by key."""
    if call.f == "txn":
        return {key: set(elements) for kind, key, elements in call.value if kind == "r"}
    return {call.key: set(call.value)} if call.f == "read" else {}


def seen_by(call: Call, workload: str) -> dict[Hashable, set[Hashable]]:
    """The elements that a successful call of any workload read, replaced or dequeued, by key."""
    if workload in COLLECTIONS:
        return read_by(call)
    if call.f == "cas":
        return {call.key: {call.value[0]}}
    if call.f in ("read", "dequeue"):
        return {call.key: {call.value}}
    return {}
