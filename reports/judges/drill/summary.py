"""Words the opening of a drill's post-mortem: what customers met, why, and how it ended. Pure."""

from __future__ import annotations

from collections.abc import Sequence

from blackstart._shared.phrases import counted, listed, sentence, shortened, span, whole_percent
from reports.judges.drill.account import Account
from reports.judges.drill.player_steps import PlayerStep
from reports.judges.drill.steps import held_up, losses
from reports.judges.harm.work import is_work
from reports.rundir.verdict import RouteImpact


def sentences(account: Account) -> list[str]:
    """Three sentences for a reader who does not know the system."""
    name = f"“{account.fault.name}”"
    if not account.was_injected:
        cause = f"The planned fault, {name}, could not be injected."
        return ["This drill did not take place.", cause, "It says nothing about the team."]
    if account.incident.harm_s is None and (work := held_up(account.incident)):
        return [sentence(work), f"The fault was {name}.", f"No request was hurt{_data(account)}."]
    if account.incident.harm_s is None and account.incident.lost_writes:
        return [sentence(losses(account.incident)), f"The fault was {name}.", "No request was hurt."]
    if account.incident.harm_s is None:
        return ["No customer was affected.", f"The fault, {name}, hurt no request.", "There was nothing to repair."]
    outcome = f"{ending(account).removesuffix('.')}{_data(account)}."
    if work := held_up(account.incident):
        outcome = f"{outcome.removesuffix('.')}; {work}."
    return [_customers(account), f"The cause was {name}.", outcome]


def _customers(account: Account) -> str:
    incident = account.incident
    assert incident.harm_s is not None
    when = f"From {account.clock_at(incident.harm_s)} until the drill ended"
    if incident.mitigated_s is not None:
        when = f"For {span(incident.mitigated_s)} from {account.clock_at(incident.harm_s)}"
    hurt = [impact for impact in incident.routes if impact.began_s is not None]
    if not hurt:
        return (
            f"{when}, {incident.failed + incident.slow:,} of {counted(incident.sent, 'request')} failed or were slow."
        )
    by_fate: dict[str, list[str]] = {}
    for impact in sorted(hurt, key=lambda impact: -(impact.failed + impact.slow) / impact.sent):
        by_fate.setdefault(_fate(impact), []).append(account.activity_of(impact.route))
    clauses = [f"{shortened(activities)} {fate}" for fate, activities in by_fate.items()]
    if spared := [account.activity_of(impact.route) for impact in incident.routes if impact not in hurt]:
        return f"{when}, {'; '.join(clauses)}, while {shortened(spared)} kept working."
    return f"{when}, {'; '.join(clauses)}."


def _fate(impact: RouteImpact) -> str:
    if is_work(impact.route):  # a share would add the late writes to those that were never finished, or lost
        return "was overdue"
    verb, count = ("failed", impact.failed) if impact.failed >= impact.slow else ("took too long", impact.slow)
    if count == impact.sent:
        return f"{verb} every time"
    if count >= 0.9 * impact.sent:
        return f"{verb} almost every time"
    return f"{verb} in {whole_percent(count / impact.sent)} of all tries"


def ending(account: Account) -> str:
    """How the incident ended, as a sentence."""
    incident = account.incident
    if incident.harm_s is None:
        return "There was nothing to repair."
    if incident.mitigated_s is None:
        return "It was not repaired in time." if incident.is_over else "The drill was cut short before any repair."
    when = account.clock_at(incident.harm_s + incident.mitigated_s)
    if repairs := account.repairs():
        return f"Service was back at {when}, after {_together(repairs)}."
    if incident.needed_no_repair:
        return f"Service was back at {when} by itself."
    return f"Service was back at {when}, after a step that was not recorded."


def _together(steps: Sequence[PlayerStep]) -> str:
    """Such as ``db and web were restarted``."""
    services = list(dict.fromkeys(step.service for step in steps))
    kinds = {step.kind for step in steps}
    if len(services) > 1 and len(kinds) == 1 and kinds <= {"restarted", "replaced", "started"}:
        return f"{shortened(services)} were {steps[0].kind}"
    return listed(list(dict.fromkeys(step.clause for step in steps)))


def _data(account: Account) -> str:
    lost = account.incident.lost_writes
    if lost is None:
        return "; whether data was lost is not known"
    if not lost:
        return ", and no acknowledged write was lost"
    writes = counted(lost, "acknowledged write")
    return f"; the repair lost {writes}" if account.losing_steps() else f"; the incident lost {writes}"
