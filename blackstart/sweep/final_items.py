"""Compares the final items of runs.

Generated ids and timestamps differ in every run, also in keys. So items are not matched by key: each attribute's
values are compared across a table, and only where all undisturbed runs agree.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Any

from blackstart.sweep.runs import Run


def differences(run: Run, undisturbed: Sequence[Run]) -> set[str]:
    """How a run's final items differ from those of undisturbed runs."""
    found, (usual, *others) = _facts(run), map(_facts, undisturbed)
    return {
        f"{what}: {', '.join(found.get(what, ['none']))} instead of {', '.join(values)}"
        for what, values in usual.items()
        if found.get(what) != values and all(other.get(what) == values for other in others)
    }


def _facts(run: Run) -> dict[str, list[str]]:
    facts = defaultdict(list)
    changed = [item for item in run.items if item["before"] != item["after"]]
    for item in changed:
        for path, value in _leaves(item["table"], {"M": item["after"] or {}}):
            facts[path].append(value)
    # Not the number of changed items: whether a new timestamp changes one depends on the clock.
    added = sum((item["before"] is None) - (item["after"] is None) for item in changed)
    return {path: sorted(values) for path, values in facts.items()} | {
        "items added": [str(added)],
        "attributes": sorted(facts),
    }


def _leaves(path: str, value: dict[str, Any]) -> Iterator[tuple[str, str]]:
    ((kind, content),) = value.items()
    if isinstance(content, list):
        yield f"size({path})", str(len(content))
    if kind == "M":
        for name, each in content.items():
            yield from _leaves(f"{path}.{name}", each)
    else:
        yield path, json.dumps(sorted(content) if kind in ("SS", "NS", "BS") else content, sort_keys=True)
