"""Extracts the values that a call wrote or saw under each key, in one form for all workloads.

A call puts elements into keys, and sees elements there. A register holds one.
"""

from __future__ import annotations

from collections.abc import Hashable

from blackstart.history import Call
from reports.judges.checkers.workloads.registry import workload_named
from reports.rundir.records import Promises

Element = tuple[Hashable, Hashable]
"""A key and a value."""


def form_of(promises: Promises) -> str | None:
    """How the workload keeps each write: as a ``register``, in a ``collection`` or in a ``queue``; None if not at
    all."""
    return workload_named(promises.workload).keeps_writes_as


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


def seen_by(call: Call, form: str | None) -> dict[Hashable, set[Hashable]]:
    """The elements that a successful call of any workload read, replaced or dequeued, by key."""
    if form == "collection":
        return read_by(call)
    if call.f == "cas":
        return {call.key: {call.value[0]}}
    if call.f in ("read", "dequeue"):
        return {call.key: {call.value}}
    return {}
