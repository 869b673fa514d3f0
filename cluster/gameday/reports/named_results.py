"""The two named results of a game day on our database: logical validation, and the scrub. Pure.

Each sums up the checks that declare themselves part of it, with ``validates`` or ``scrubs`` of their ``Check``. All
that a locustfile states belongs to the first. They decide nothing: the verdict rests on the checks themselves.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from blackstart._shared.phrases import counted, listed, named, shortened
from reports.judges.checkers import corruption
from reports.judges.checkers.registry import checks
from reports.judges.words import wording
from reports.rundir import CheckResult, Plan, Verdict
from reports.rundir.verdict import NamedResult, Outcome, ScrubResult

ENDED_EARLY = "the run ended early"


def with_named_results(verdict: Verdict, plan: Plan) -> Verdict:
    """The verdict with both results, unless it has them already."""
    if verdict.logical_validation is not None:
        return verdict
    return replace(verdict, logical_validation=_logical_validation(verdict, plan), scrub=_scrub(verdict, plan))


def _logical_validation(verdict: Verdict, plan: Plan) -> NamedResult:
    units = {name: check.validates for name, check in checks().items() if check.validates}
    stated = _that_ran(verdict, [check.name for check in verdict.checks if check.title])
    ours = _that_ran(verdict, list(units))
    members = [*ours, *stated]
    gaps = _gaps(verdict, members)
    if left_out := [name for name in plan.extra.get("left_out", ()) if name in units]:
        gaps.append(f"the playbook leaves out {listed(left_out)}")
    elif not members:
        gaps.append("no operation of a client was checked")
    outcome, clauses = _outcome(verdict, plan, members, gaps)
    if figures := _figures(ours, units):
        clauses.append(f"no violation in {figures}")
    if held := [check for check in stated if _has_held(check)]:
        clauses.append(_covered_by(held))
    if unvalidated := wording.unvalidated(verdict):
        clauses.append(unvalidated)
    return NamedResult(result=outcome, why="; ".join(clauses), checks=[check.name for check in members])


def _covered_by(held: Sequence[CheckResult]) -> str:
    clause = f"the locustfile's {named('check', [check.name for check in held])} held"
    tables = sorted({table for check in held for table in check.tables})
    return f"{clause} on the {named('table', tables)}" if tables else clause


def _scrub(verdict: Verdict, plan: Plan) -> ScrubResult:
    units = {name: check.scrubs for name, check in checks().items() if check.scrubs}
    comparisons = _that_ran(verdict, list(units))
    members = [*_that_ran(verdict, [corruption.NAME]), *comparisons]
    gaps = _gaps(verdict, members)
    if not comparisons:
        gaps.append("no replicas were compared")
    outcome, clauses = _outcome(verdict, plan, members, gaps)
    tally = corruption.DamageCounts.of(verdict.damage)
    # An empty ledger may be one that was lost.
    if verdict.damage or outcome == "passed":
        clauses.append(tally.in_words())
    if figures := _figures(comparisons, units):
        clauses.append(f"at the end, no difference in {figures}")
    return ScrubResult(result=outcome, why="; ".join(clauses), checks=[it.name for it in members], **tally._asdict())


def _that_ran(verdict: Verdict, names: Sequence[str]) -> list[CheckResult]:
    return [check for check in verdict.checks if check.name in names and check.result != "skipped"]


def _has_held(check: CheckResult) -> bool:
    return check.result == "ok" and check.looked_at > 0


def _gaps(verdict: Verdict, members: Sequence[CheckResult]) -> list[str]:
    """Why these checks prove less than they should."""
    gaps = []
    if verdict.ended != "completed":  # its undecided checks are listed as skipped
        gaps.append(ENDED_EARLY)
    if undecided := [check.name for check in members if check.result != "failed" and not _has_held(check)]:
        gaps.append(f"{shortened(undecided)} could not be decided")
    return gaps


def _outcome(
    verdict: Verdict, plan: Plan, members: Sequence[CheckResult], gaps: Sequence[str]
) -> tuple[Outcome, list[str]]:
    """The result, and a clause for each reason against a pass."""
    clauses = wording.failed_checks(verdict, plan)
    failures = [clauses[check.name] for check in members if check.result == "failed"]
    if failures:
        return "failed", [*dict.fromkeys(failures), *gaps]
    if gaps:
        return "untested", list(gaps)
    return "passed", []


def _figures(members: Sequence[CheckResult], units: Mapping[str, str]) -> str:
    """What the checks that held have looked at: ``12 replicas and 32 archived segments``."""
    counts: Counter[str] = Counter()
    for check in filter(_has_held, members):
        counts[units[check.name]] += check.looked_at
    for check in members:
        if not _has_held(check):  # a part of them would be taken for the total
            del counts[units[check.name]]
    return listed([counted(count, unit) for unit, count in counts.items()])
