"""The text of findings and of a sweep's result."""

from __future__ import annotations

import json
from textwrap import indent, shorten
from typing import Final

from blackstart.sweep.search import Finding

FAULTS: Final = {
    "cut-after": "its answer was lost after the work was done",
    "error-before": "it got status 500 before any work was done",
    "throttled": "it was throttled",
    "unprocessed": "some of its items were left unprocessed",
    "conflict": "it conflicted with a transaction",
    "stale": "it read stale data",
}
SHOWN: Final = 5
WIDTH: Final = 700


def describe(finding: Finding, repeat: str) -> str:
    """A finding, ending with the instructions to ``repeat`` it."""
    (fault, call, nth), items = finding.trial, finding.run.items
    lines = [f"at {line}" for line in call.origin.lines] + [f"request: {call.request}", *finding.symptoms[:SHOWN]]
    for item in items[:SHOWN]:
        for when in ("before", "after"):
            lines.append(f"{item['table']}, {when}: {json.dumps(item[when]) if item[when] else '(no item)'}")
    if items[SHOWN:]:
        lines.append(f"and {len(items) - SHOWN} more items")
    details = "\n".join([*(shorten(line, WIDTH) for line in lines), repeat])
    return f"{call.operation} number {nth}: {FAULTS[fault]} ({fault})\n{indent(details, '  ')}"


def verdict(tried: int, findings: int, complete: bool) -> str:
    if not tried:
        why = " No passing test made a call that these faults apply to: do your clients set an endpoint of their own?"
        return f"Nothing could be tried, so this proves nothing.{why if complete else ''}"
    return f"Faults tried: {tried}. Findings: {findings}.{'' if complete else ' The sweep is incomplete.'}"
