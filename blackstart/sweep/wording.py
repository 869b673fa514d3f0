"""The text of findings and of a sweep's result."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator
from textwrap import indent, shorten
from typing import Final

from blackstart.claims import Decision, excused_by
from blackstart.sweep.outcome import Finding
from blackstart.sweep.results import faults_tried, label_of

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
SUMMARY_WIDTH: Final = 240


def describe(finding: Finding, repeat: str) -> str:
    """A finding, ending with the instructions to ``repeat`` it."""
    fault, call, nth = finding.trial
    items = finding.run.items
    lines = [f"at {line}" for line in call.origin.lines]
    lines.append(f"request: {call.request}")
    lines += finding.symptoms[:SHOWN]
    for item in items[:SHOWN]:
        for when in ("before", "after"):
            content = json.dumps(item[when]) if item[when] else "(no item)"
            lines.append(f"{item['table']}, {when}: {content}")
    if items[SHOWN:]:
        lines.append(f"and {len(items) - SHOWN} more items")
    lines.append(f"label: {label_of(finding)}")
    details = "\n".join([*(shorten(line, WIDTH) for line in lines), repeat])
    return f"{call.operation} number {nth}: {FAULTS[fault]} ({fault})\n{indent(details, '  ')}"


def summary(decision: Decision, inapplicable: int, how_to_accept: str, limit: int | None = None) -> Iterator[str]:
    """The lines that end a sweep: what was not tested or was excused, the counts, and the verdict.

    At most ``limit`` cases are listed under each heading.
    """
    for heading, cases in _reservations(decision).items():
        yield f"{heading}:"
        shown = cases[:limit]
        for case in shown:
            yield f"  {shorten(case, SUMMARY_WIDTH)}"
        if len(shown) < len(cases):
            yield f"  and {len(cases) - len(shown)} more, which -v lists"
    if any(claim.blocks and not claim.stopped for claim in decision.claims):
        yield how_to_accept
    findings = [claim for claim in decision.claims if claim.state == "refuted"]
    accepted = sum(claim.accepted for claim in findings)
    if accepted:
        yield f"Accepted findings: {accepted}."
    if inapplicable:
        yield f"Faults that cannot happen to their call: {inapplicable}."
    if tried := faults_tried(decision.claims):
        yield f"Faults tried: {tried}. Findings: {len(findings) - accepted}."
    else:
        yield "Nothing could be tried, so this proves nothing."
        if all(claim.excluded for claim in decision.claims):
            yield "No swept test made a call that these faults apply to: do your clients set an endpoint of their own?"
    yield decision.sentence


def _reservations(decision: Decision) -> dict[str, list[str]]:
    cases = defaultdict(list)
    for excused in excused_by(decision.claims):
        cases[f"Excused as {excused.excuse}"].append(excused.what)
    for claim in decision.claims:
        if claim.excluded:
            cases[f"Left out as {claim.id}"].append(claim.text)
        elif claim.state == "untested" and claim.accepted:
            cases[f"Accepted as {claim.label}"].append(claim.text)
        elif claim.state == "untested":
            cases[f"Not fully swept [{claim.label}]"].append(claim.text)
    return cases
