"""A game day's results as claims, and the verdict that :func:`blackstart.claims.decide` gives on them.

Each check and expectation is a claim. So is each condition without which they prove nothing: that the load was offered,
that the faults had their effect, and that anything about the system was checked.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

import msgspec

from blackstart.claims import Claim, Stop, as_id, decide
from blackstart.excuses import Excuse, Excused
from reports.judges.drill.secrecy import is_drill
from reports.judges.words import wording
from reports.rundir import CheckResult, Expectation, FaultRecord, Plan, Verdict
from reports.rundir.verdict import STATES

SKIPPED_SHARE_MAX = 0.5
"""If more of the arrivals than this were never sent, the load generator did not offer what it claims."""

OF_THE_PLATFORM = ("canaries", "alarms", "leftovers")
"""Checks of Blackstart's own work, which say nothing about the system under test."""


def decided(
    draft: Verdict, plan: Plan, reason: str = "", gaps: Sequence[Claim] = (), accepted: Sequence[str] = ()
) -> Verdict:
    """``draft`` with its claims, its word, and in ``why`` the headline and the reasons against a pass.

    ``reason`` is why the run ended early. ``gaps`` are untested claims about the run as a whole. ``accepted`` adds
    to the labels that the plan accepts.
    """
    stop = _stop(draft.ended, reason)
    if unworkable := plan.extra.get("unworkable"):
        claims = [Claim("playbook", "untested", why) for why in unworkable]
        stop = None
    else:
        claims = list(_claims(draft, plan, reason, gaps))
    subject, setting = wording.subject(draft, plan), wording.story(draft, plan)
    decision = decide(claims, subject, setting, [*plan.extra.get("accepted", ()), *accepted], stop)
    stop_reason = stop.reason if stop else ""
    verdict = msgspec.structs.replace(draft, verdict=decision.word, claims=decision.claims, stop_reason=stop_reason)
    why = [wording.headline(decision.sentence, verdict, plan)]
    why += [_explained(result) for result in _results(verdict) if result.result == "failed"]
    why += [claim.text for claim in decision.claims if claim.state == "untested" and claim.blocks and not claim.stopped]
    if stop is not None and draft.ended != "error":
        why.append(f"the run was {stop.word}: {stop.reason}")
    return msgspec.structs.replace(verdict, why=why)


def fault_claim_id(fault: FaultRecord) -> str:
    """The id of the claim that a fault has had its effect."""
    return as_id(f"fault:{fault.name}")


def _stop(ended: str, reason: str) -> Stop | None:
    if ended == "completed":
        return None
    if ended == "interrupted":
        return Stop("interrupted", reason or "no reason was given")
    return Stop("aborted", reason or "no reason was given")


def _claims(draft: Verdict, plan: Plan, reason: str, gaps: Sequence[Claim]) -> Iterator[Claim]:
    # First, because all other gaps follow from these.
    if draft.ended == "error":
        yield Claim("platform", "untested", f"the platform failed: {reason}")
    yield from gaps
    for claim in _of_results(draft, plan):
        if is_drill(plan) and claim.id in OF_THE_PLATFORM and claim.state == "refuted":
            claim = replace(claim, state="untested")  # a drill's verdict is on the team
        yield claim
    for name in plan.extra.get("left_out", ()):
        yield Claim(name, "untested", "the playbook or a flag leaves it out", excluded=True)
    for claim in (*_of_load(plan, draft), *_of_faults(draft.faults), *_of_system(draft)):
        if claim.state == "untested" and draft.ended != "completed":
            claim = replace(claim, stopped=True)
        yield claim


def _results(verdict: Verdict) -> list[CheckResult | Expectation]:
    return [*verdict.checks, *verdict.expect]


def _explained(result: CheckResult | Expectation) -> str:
    return f"{result.name}: {result.why}"


def _of_results(draft: Verdict, plan: Plan) -> Iterator[Claim]:
    proved, broken = wording.proved(draft, plan), wording.broken(draft, plan)
    for result in _results(draft):
        if result.result == "skipped":
            if result.excused:
                yield Claim(as_id(result.name), "untested", result.why, excused=tuple(result.excused), excluded=True)
            continue
        texts = {"ok": proved.get(result.name, ""), "failed": broken.get(result.name, "")}
        text = texts.get(result.result, _explained(result))
        # An expectation rests on one measurement.
        evidence = result.looked_at if isinstance(result, CheckResult) else int(result.result != "unknown")
        yield Claim(as_id(result.name), STATES[result.result], text, evidence, tuple(result.excused))


def _of_load(plan: Plan, draft: Verdict) -> Iterator[Claim]:
    load = draft.load
    # The floor and the skipped arrivals are the open loop's: a locustfile beside it must not make up for them.
    arrivals = load.operations - load.of_locustfile + load.skipped
    locustfile_share = load.of_locustfile / max(1, load.operations + load.skipped)
    offered = round((load.offered_per_second or 0.0) * (1 - locustfile_share), 1)
    if offered < plan.load.floor:
        why = f"the load offered {offered:g} operations/s, below its floor of {plan.load.floor:g}"
        yield Claim("load:offered", "untested", why, load.operations)
    elif load.operations:
        yield Claim("load:offered", "held", evidence=load.operations)
    # What a drill's incident has kept from being sent is part of its impact.
    unexplained = load.skipped - (draft.incident.unsent if draft.incident else 0)
    # A ramp to saturation is meant to end with more arrivals than the system takes.
    unexplained -= sum(check.counts.get("unsent-at-saturation", 0) for check in draft.checks)
    if unexplained > SKIPPED_SHARE_MAX * arrivals:
        why = f"{load.skipped} of {arrivals} arrivals were never sent: the system stalled, or the load needs more users"
        yield Claim("load:sent", "untested", why, load.operations)


def _of_faults(faults: Sequence[FaultRecord]) -> Iterator[Claim]:
    if faults and all(fault.effect == "skipped" for fault in faults):
        yield Claim("faults", "untested", "every fault was skipped: it exceeded the budget or had no targets")
    for fault in faults:
        name = fault_claim_id(fault)
        if fault.effect == "confirmed":
            yield Claim(name, "held", evidence=fault.hits or 1, excused=_without_a_hit(fault))
        elif fault.effect == "skipped":
            # The playbook's own budget, or its 'on-empty: skip', left it out.
            yield Claim(name, "untested", fault.detail, excluded=True)
        elif fault.effect == "planned":
            yield Claim(name, "untested", wording.unconfirmed(fault))
        else:
            yield Claim(name, "untested", f"{wording.unconfirmed(fault)}: {fault.detail or 'no detail'}")


def _without_a_hit(fault: FaultRecord) -> tuple[Excused, ...]:
    if not fault.was_idle:
        return ()
    return (Excuse.IDLE_TARGETS.of(f"the fault '{fault.name}' hit none of the application's traffic"),)


def _of_system(draft: Verdict) -> Iterator[Claim]:
    results = {result.result for result in _results(draft) if result.name not in OF_THE_PLATFORM}
    if results.isdisjoint({"ok", "failed"}):
        why = "nothing about the system was checked: add a probe, a health check or a load with a client"
        yield Claim("system", "untested", why)
