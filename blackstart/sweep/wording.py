"""Words a sweep's findings and its closing summary for the user."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterator, Sequence
from textwrap import indent, shorten
from typing import Final

from blackstart.claims import Decision, excused_by
from blackstart.sweep.causes import Harm, Sighting, by_cause, remedy_for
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
VALUE_WIDTH: Final = 80
SUMMARY_WIDTH: Final = 240


def describe(finding: Finding, repeat: str) -> str:
    """A finding, ending with the instructions to ``repeat`` it."""
    fault, call, nth = finding.trial
    lines = [f"at {line}" for line in call.origin.lines]
    lines.append(f"request: {call.request}")
    lines += finding.symptoms[:SHOWN]
    changes = list(_changes(finding))
    lines += changes[:SHOWN]
    if changes[SHOWN:]:
        lines.append(f"and {len(changes) - SHOWN} more items")
    lines.append(f"usual remedy: {remedy_for(finding)}")
    lines.append(f"label: {label_of(finding)}")
    details = "\n".join([*(shorten(line, WIDTH) for line in lines), repeat])
    return f"{call.operation} number {nth}: {FAULTS[fault]} ({fault})\n{indent(details, '  ')}"


def _changes(finding: Finding) -> Iterator[str]:
    """What the disturbed call did to each item, in all its attempts."""
    for item in finding.run.items:
        changed = item.get("changes", {}).get(finding.trial.call.id)
        if not changed:
            continue
        key, parts = item["key"], []
        if key and changed.keys() >= key.keys():
            was_absent = changed[min(key)][0] is None
            parts.append("created" if was_absent else "deleted")
            changed = changed if was_absent else {}
        for name, (before, after) in changed.items():
            if name not in key:
                parts.append(f"{name}: {_value(after)}" if before is None else f"{name}: {_change(before, after)}")
        yield f"{item['table']} {json.dumps(key)}: {', '.join(parts)}"


def _change(before: object, after: object) -> str:
    return f"{_value(before)} became {_value(after)}"


def _value(value: object) -> str:
    text = "nothing" if value is None else json.dumps(value)
    return text if len(text) <= VALUE_WIDTH else f"{text[:VALUE_WIDTH]}..."


def list_of_causes(causes: Sequence[Sequence[Sighting]], limit: int | None = None) -> Iterator[str]:
    """One entry for each cause, with at most ``limit`` of its tests."""
    for number, sightings in enumerate(causes, 1):
        worst = sightings[0]
        labels = ", ".join(dict.fromkeys(sighting.label for sighting in sightings))
        yield f"{number}. {Harm(worst.harm).in_words.capitalize()}: {worst.place} [{labels}]"
        yield f"   {worst.remedy}"
        tests = list(dict.fromkeys(sighting.test for sighting in sightings if sighting.test))
        yield from (f"   in {test}" for test in tests[:limit])
        if limit is not None and tests[limit:]:
            yield f"   and in {len(tests) - limit} more, which -v lists"


def summary(
    decision: Decision, sightings: Sequence[Sighting], inapplicable: int, how_to_accept: str, limit: int | None = None
) -> Iterator[str]:
    """The lines that end a sweep: what was not tested or was excused, the causes of the ``sightings`` that are not
    accepted, the counts, and the verdict.

    At most ``limit`` cases are listed under each heading.
    """
    for heading, cases in _reservations(decision).items():
        yield f"{heading}:"
        shown = cases[:limit]
        for case in shown:
            yield f"  {shorten(case, SUMMARY_WIDTH)}"
        if len(shown) < len(cases):
            yield f"  and {len(cases) - len(shown)} more, which -v lists"
    causes = by_cause(sightings)
    if causes:
        yield "Findings, worst first:"
        yield from list_of_causes(causes, limit)
    if any(claim.blocks and not claim.stopped for claim in decision.claims):
        yield how_to_accept
    accepted = sum(claim.accepted for claim in decision.claims if claim.state == "refuted")
    if accepted:
        yield f"Accepted findings: {accepted}."
    if inapplicable:
        yield f"Faults that cannot happen to their call: {inapplicable}."
    if tried := faults_tried(decision.claims):
        yield f"Faults tried: {tried}. Findings: {len(causes)}."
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
