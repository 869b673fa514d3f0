"""Compares the DynamoDB items that a test leaves under a fault with those that it leaves in undisturbed runs.

Generated ids and timestamps differ in every run, also in keys. So items are not matched by key: each attribute's
values are compared across a table, and only as far as all undisturbed runs agree.
"""

from __future__ import annotations

import json
import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any, Final

from blackstart.sweep.runs import Run

TIME: Final = re.compile(r"\d{4}-\d\d-\d\d(T\d\d)?|\d?\d?(:\d\d){1,2}(\.\d+)?|\d{9,}(\.\d+)?")
"""A date, a time of day, or a number as large as the seconds since 1970."""


def differences(run: Run, undisturbed: Sequence[Run]) -> list[str]:
    """How a run's final items differ from those of undisturbed runs."""
    facts = _facts(run)
    usual, *others = map(_facts, undisturbed)
    found = []
    for what, values in sorted(usual.items()):
        seen = facts.get(what, ["none"])
        if all(other.get(what) == values for other in others):
            if seen != values:
                found.append(f"{what}: {', '.join(seen)} instead of {', '.join(values)}")
            continue
        # One item's generated value must not hide another item's wrong one.
        constant = Counter(values)
        for other in others:
            constant &= Counter(other.get(what, ()))
        if missing := constant - Counter(seen):
            found.append(f"{what}: {', '.join(missing)} is missing")
    return found


def varying(undisturbed: Sequence[Run]) -> list[str]:
    """The attributes on whose values undisturbed runs disagree."""
    usual, *others = map(_facts, undisturbed)
    found: set[str] = set()
    for other in others:
        found.update(what for what in usual | other if usual.get(what) != other.get(what))
    return sorted(found)


def without_times(run: Run) -> Run:
    """A run in whose items all timestamps are the same."""
    return replace(run, items=json.loads(TIME.sub("0", json.dumps(run.items))))


def _facts(run: Run) -> dict[str, list[str]]:
    facts = defaultdict(list)
    # Not the number of changed items: whether a new timestamp changes one depends on the clock.
    added = 0
    for item in run.items:
        if item["before"] == item["after"]:
            continue
        if item["before"] is None:
            added += 1
        elif item["after"] is None:
            added -= 1
        for path, value in _leaves(item["table"], {"M": item["after"] or {}}):
            facts[path].append(value)
    by_attribute = {path: sorted(values) for path, values in facts.items()}
    return by_attribute | {"items added": [str(added)], "attributes": sorted(facts)}


def _leaves(path: str, value: dict[str, Any]) -> Iterator[tuple[str, str]]:
    ((kind, content),) = value.items()
    if isinstance(content, list):
        yield f"size({path})", str(len(content))
    if kind == "M":
        for name, each in content.items():
            yield from _leaves(f"{path}.{name}", each)
        return
    if kind in ("SS", "NS", "BS"):  # a set has no order
        content = sorted(content)
    yield path, json.dumps(content, sort_keys=True)
