"""The headline of a game day's report: one short sentence without labels.

The verdict's own first sentence is complete, and scripts rely on it. This one is for people, and says only the most
important thing. All that it leaves out stands right below it.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from blackstart._shared.phrases import capitalised, counted, every, listed, truncated
from blackstart.claims import Claim, as_id
from blackstart.excuses import Excuse
from reports.judges.checkers import application_writes
from reports.judges.checkers.corruption import DamageCounts
from reports.judges.checkers.registry import checks
from reports.judges.expectations import STEADY_STATE
from reports.judges.lost_writes import known_lost
from reports.judges.run_claims import fault_claim_id
from reports.judges.system_report import traits_of
from reports.judges.words import wording
from reports.judges.words.first_violation import Circumstances, Violation, circumstances
from reports.rundir import CheckResult, FaultRecord, Plan, Verdict

CHARACTERS_MAX = 125
"""What fits into two lines of a page that is 1,400 pixels wide."""
FAULTS_NAMED_MAX = 2
STALE_READ = "a read returned stale data"
BEFORE_FAULTS = "before any fault"
GAPS = {
    "platform": "the platform failed",
    "playbook": "the playbook cannot work as it is written",
    "steady-state": "there was no steady state to begin with",
    "timeline": "part of the timeline cannot be read",
    "alerts": "the alerts were not watched throughout",
    "load:sent": "most of the load was never sent",
    "faults": "every fault was skipped",
    "system": "nothing about the system was checked",
}
"""The gaps of a run as a whole, by the ids of their claims, without the details that those have."""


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
        return _no_verdict(verdict)
    stop = f"the run was {verdict.verdict}"
    return fitting(f"{stop}: {verdict.stop_reason}" if verdict.stop_reason else stop)


def clauses(claims: Sequence[Claim], state: str) -> list[str]:
    """What was proved or refuted, the weightiest first."""
    texts = [claim.text for claim in claims if claim.state == state and claim.text and not claim.accepted]
    return list(dict.fromkeys(texts))


def _failure(verdict: Verdict, plan: Plan, violation: Violation | None) -> str:
    outcome = next(iter(clauses(verdict.claims, "refuted")), "the system failed")
    if violation is not None and violation.is_stale_read:
        outcome = STALE_READ
    settings = _settings(circumstances(violation, verdict), verdict, plan)
    if settings == [BEFORE_FAULTS] and (known_lost(verdict.checks) or 0) > 1:  # that is known only of the first
        return fitting(f"{outcome}, beginning {BEFORE_FAULTS}", outcome)
    return fitting(*(_joined(outcome, setting) for setting in settings), outcome)


def _pass(verdict: Verdict, plan: Plan) -> str:
    outcome = _main_proof(verdict, plan)
    settings = _settings(circumstances(None, verdict), verdict, plan)
    candidates = [*(_joined(outcome, setting) for setting in settings), outcome]
    tally = DamageCounts.of(verdict.damage)
    if tally.damaged and verdict.scrub is not None:  # otherwise nothing says what became of the damage
        candidates = [f"{candidate}; {tally.briefly()}" for candidate in candidates] + candidates
    return fitting(*candidates)


def _main_proof(verdict: Verdict, plan: Plan) -> str:
    """The weightiest thing that a run has proved, without the reservations that stand below the headline."""
    claim = next((claim for claim in verdict.claims if claim.state == "held" and claim.text), None)
    if claim is None:
        return "everything held"
    check = next((check for check in verdict.checks if as_id(check.name) == claim.id), None)
    if check is None:
        return claim.text
    if check.name == application_writes.NAME and not traits_of(plan).sums_writes:
        return _journeys_proof(check)
    if check.name == "durability" and check.found:
        return f"{wording.failed_check(check)} within the allowed window"
    return claim.text


def _journeys_proof(check: CheckResult) -> str:
    if check.counts.get(application_writes.AFTER_THE_BACKUP):
        return "the backup has every earlier write"
    there = f"{every(check.looked_at, 'acknowledged write is', 'acknowledged writes are')} there"
    were_all_listed = check.counts.get(application_writes.UNLISTED) == 0
    if were_all_listed and not check.counts.get(application_writes.REPLACED):
        return f"{there} exactly once"
    return there


def _joined(outcome: str, setting: str) -> str:
    """At the end of an outcome of several clauses, the faults would seem to belong to the last."""
    if any(mark in outcome for mark in (": ", "; ", ", ")):
        return f"{setting}, {outcome}"
    return f"{outcome} {setting}"


def _no_verdict(verdict: Verdict) -> str:
    gap = next((claim for claim in verdict.claims if claim.state == "untested" and claim.blocks), None)
    if gap is None:
        return "No verdict, because nothing was checked"
    if any(use.excuse == Excuse.BUSY_HOST.id for use in gap.excused):
        return "No verdict, because other work kept the machine too busy to judge the timing"
    return fitting(f"No verdict, because {_cause_of(gap, verdict)}")


def _cause_of(gap: Claim, verdict: Verdict) -> str:
    """Why a claim is untested, in a few words."""
    if gap.id in checks():
        title = checks()[gap.id].title
        return f"there is no proof that {title[0].lower()}{title[1:]}"
    names = [check.name for check in verdict.checks] + [expectation.name for expectation in verdict.expect]
    for name in names:
        if as_id(name) == gap.id:
            return f"{name.removeprefix(STEADY_STATE)} could not be judged"
    for fault in verdict.faults:
        if fault_claim_id(fault) == gap.id:
            return wording.unconfirmed(fault)
    return GAPS.get(gap.id, gap.text)


def _settings(around: Circumstances, verdict: Verdict, plan: Plan) -> list[str]:
    """The faults as the end of a sentence, in ever fewer words."""
    if not around.faults:
        was_injected = any(fault.injected_s is not None for fault in verdict.faults)
        return [BEFORE_FAULTS] if was_injected else ["without any fault"]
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
