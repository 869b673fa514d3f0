"""States the outcomes of a sweep as claims, on which :func:`blackstart.claims.decide` gives the verdict.

A claim's id names a kind of finding or gap, and no test, so that its label is short and the same in every run. The
command line accepts a label for all tests, and a marker for its own.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Final

from blackstart._shared.phrases import counted, shortened
from blackstart.claims import Claim, Decision, Stop, decide
from blackstart.excuses import Excuse, Excused
from blackstart.sweep.causes import Sighting, harm_of, place_of, sighting_of
from blackstart.sweep.outcome import Finding, Gap, Outcome

TRIED: Final = "faults-tried"


def claims_of(test: str, outcome: Outcome, accepted: Collection[str] = ()) -> list[Claim]:
    """The claims about one test, weightiest first."""
    claims = [_refuted(finding, accepted) for finding in outcome.findings if not finding.is_in_doubt]
    claims += [_in_doubt(test, finding, accepted) for finding in outcome.findings if finding.is_in_doubt]
    for gap, detail in outcome.gaps.items():
        text = gap.value.format(test=test)
        if detail:
            text += f" ({detail})"
        claim = Claim(gap.id, "untested", text)
        claims.append(replace(claim, accepted=claim.label in accepted))
    if outcome.same_line:
        claims.append(left_out("repeated-calls", f"{counted(outcome.same_line, 'fault')} in {test}"))
    if outcome.tried:
        claims.append(Claim(TRIED, "held", evidence=outcome.tried))
    if outcome.excused:
        excused = [Excused(each.excuse, f"{test}: {each.what}") for each in outcome.excused]
        claims[0] = replace(claims[0], excused=(*claims[0].excused, *dict.fromkeys(excused)))
    return claims


def left_out(kind: str, text: str) -> Claim:
    """The claim for something that the user chose not to sweep."""
    return Claim(kind, "untested", text, excluded=True)


def label_of(finding: Finding) -> str:
    return f"{finding.trial.fault}:{finding.trial.call.operation}"


def is_accepted(finding: Finding, accepted: Collection[str]) -> bool:
    """Whether a finding is accepted by its label, its fault, its operation, or those two with a space between."""
    fault, operation = finding.trial.fault, finding.trial.call.operation
    names = {label_of(finding), fault, operation, f"{fault} {operation}"}
    return not names.isdisjoint(accepted)


def sightings_of(test: str, outcome: Outcome, accepted: Collection[str]) -> list[tuple[Sighting, Finding]]:
    """The findings that are neither accepted nor in doubt, worst first, and only the worst of each cause."""
    worst: dict[tuple[str, str], tuple[Sighting, Finding]] = {}
    for finding in sorted(outcome.findings, key=harm_of):
        if not is_accepted(finding, accepted) and not finding.is_in_doubt:
            sighting = sighting_of(finding, label_of(finding), test)
            worst.setdefault(sighting.cause, (sighting, finding))
    return list(worst.values())


def _refuted(finding: Finding, accepted: Collection[str]) -> Claim:
    fault, operation = finding.trial.fault, finding.trial.call.operation
    text = f"{operation} went wrong with {fault}"
    if finding.lasting:
        text = f"{fault} at {operation} left the process broken"
    return Claim(label_of(finding), "refuted", text, evidence=1, accepted=is_accepted(finding, accepted))


def _in_doubt(test: str, finding: Finding, accepted: Collection[str]) -> Claim:
    """The gap that stands for a finding in doubt. Whoever accepts the finding accepts the doubt too."""
    gap, call = Gap.SKIPPED_HANDLER, finding.trial.call
    place = place_of(call)
    what = f"check that {shortened(finding.run.handlers)} allows for a retry that fails on its own write"
    excused = Excuse.HANDLED_BY_CALLERS.of(f"{test}: with {finding.trial.fault}, {call.error} from {place}")
    claim = Claim(gap.id, "untested", f"{gap.value.format(test=test)} ({what})", excused=(excused,))
    return replace(claim, accepted=claim.label in accepted or is_accepted(finding, accepted))


def faults_tried(claims: Sequence[Claim]) -> int:
    return sum(claim.evidence for claim in claims if claim.id == TRIED)


def conclude(claims: Sequence[Claim], accepted: Collection[str] = (), stop: Stop | None = None) -> Decision:
    """The verdict on the claims about all tests."""
    proved = "nothing went wrong"
    if any(claim.state == "refuted" for claim in claims):
        proved = "nothing went wrong but what is accepted"
    worded = []
    for claim in claims:
        if claim.id == TRIED:
            claim = replace(claim, text=proved)
        worded.append(claim)
    setting = f"in a sweep of {counted(faults_tried(claims), 'fault')}"
    return decide(worded, "The application", setting, accepted, stop)
