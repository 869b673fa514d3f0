"""The headline of a game day's report: one short sentence without labels.

The verdict's own first sentence is complete, and scripts rely on it. This one is for people, and says only the most
important thing. All that it leaves out stands right below it.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from blackstart.claims import Claim
from blackstart.excuses import Excuse
from reports import wording
from reports.checkers.corruption import Tally
from reports.checkers.registry import checks
from reports.expectations import STEADY_STATE
from reports.first_violation import Circumstances, Violation, circumstances
from reports.phrases import capitalised, counted, listed, truncated
from reports.rundir import FaultRecord, Plan, Verdict

CHARACTERS_MAX = 125
"""What fits into two lines of a page that is 1,400 pixels wide."""
FAULTS_NAMED_MAX = 2
STALE_READ = "a read returned stale data"


def fitting(*candidates: str, names: Collection[str] = ()) -> str:
    """The first candidate that is short enough, as a headline; or else the beginning of the last."""
    text = next((text for text in candidates if len(text) <= CHARACTERS_MAX), candidates[-1])
    return capitalised(truncated(text.rstrip("."), CHARACTERS_MAX), names)


def headline(verdict: Verdict, plan: Plan, violation: Violation | None) -> str:
    if verdict.verdict == "failed":
        return _failure(verdict, plan, violation)
    if verdict.verdict == "passed":
        return _pass(verdict, plan)
    if verdict.verdict == "invalid":
        return _no_verdict(verdict.claims)
    stop = f"the run was {verdict.verdict}"
    explained = next((why for why in verdict.why if why.startswith(f"{stop}: ")), stop)
    return fitting(explained)


def clauses(claims: Sequence[Claim], state: str) -> list[str]:
    """What was proved or refuted, the weightiest first."""
    texts = [claim.text for claim in claims if claim.state == state and claim.text and not claim.accepted]
    return list(dict.fromkeys(texts))


def _failure(verdict: Verdict, plan: Plan, violation: Violation | None) -> str:
    outcome = next(iter(clauses(verdict.claims, "refuted")), "the system failed")
    if violation is not None and violation.is_stale_read:
        outcome = STALE_READ
    settings = _settings(circumstances(violation, verdict), verdict, plan)
    return fitting(*(_joined(outcome, setting) for setting in settings), outcome)


def _pass(verdict: Verdict, plan: Plan) -> str:
    proofs = clauses(verdict.claims, "held")
    # The rest of a proof is its reservations, which stand below the headline.
    outcome = next((proof.partition(" (")[0].partition(", ")[0] for proof in proofs), "everything held")
    settings = _settings(circumstances(None, verdict), verdict, plan)
    candidates = [*(_joined(outcome, setting) for setting in settings), outcome]
    tally = Tally.of(verdict.damage)
    if tally.damaged and not plan.foreign:  # only our database says what it has found
        candidates = [f"{candidate}; {tally.briefly()}" for candidate in candidates] + candidates
    return fitting(*candidates)


def _joined(outcome: str, setting: str) -> str:
    """At the end of an outcome of several clauses, the faults would seem to belong to the last."""
    if ": " in outcome or "; " in outcome:
        return f"{setting}, {outcome}"
    return f"{outcome} {setting}"


def _no_verdict(claims: Sequence[Claim]) -> str:
    gap = next((claim for claim in claims if claim.state == "untested" and claim.blocks), None)
    if gap is None:
        return "No verdict, because nothing was checked"
    if any(use.excuse == Excuse.BUSY_HOST.id for use in gap.excused):
        return "No verdict, because other work kept the machine too busy to judge the timing"
    if gap.id in checks():
        title = checks()[gap.id].title
        return fitting(f"No verdict, because there is no proof that {title[0].lower()}{title[1:]}")
    reason = gap.text.removeprefix(STEADY_STATE).partition(": ")[0]
    if " " not in reason or gap.text.startswith(STEADY_STATE) or gap.id.startswith("alarm-"):
        reason = f"{reason} could not be judged"  # the name of a check or an expectation
    return fitting(f"No verdict, because {reason}")


def _settings(around: Circumstances, verdict: Verdict, plan: Plan) -> list[str]:
    """The faults as the end of a sentence, in ever fewer words."""
    if not around.faults:
        was_injected = any(fault.injected_s is not None for fault in verdict.faults)
        return ["before any fault"] if was_injected else ["without any fault"]
    conjunction, preposition = "when", "under"
    if around.after:
        conjunction, preposition = "after", "after"
    by_words: dict[str, list[FaultRecord]] = {}
    for fault in around.faults:
        by_words.setdefault(wording.fault_in_words(fault, plan), []).append(fault)
    settings = []
    if len(by_words) <= FAULTS_NAMED_MAX:
        told = [_with_extent(words, faults) for words, faults in by_words.items()]
        settings.append(f"{conjunction} {listed(told)}")
    count = counted(len(around.faults), "fault")
    kinds = list(dict.fromkeys(fault.kind for fault in around.faults))
    return [*settings, f"{preposition} {count} ({listed(kinds)})", f"{preposition} {count}"]


def _with_extent(words: str, faults: Sequence[FaultRecord]) -> str:
    if len(faults) > 1:
        return f"{words} {len(faults)} times"
    return f"{words} {wording.duration_in_words(faults[0])}".rstrip()
