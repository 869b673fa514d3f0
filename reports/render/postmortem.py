"""A drill's ``postmortem.md``: a draft that holds only what was measured or written down, in clock times.

It names nobody, except as the author of an action item: a review is about the system and its runbooks.
"""

from __future__ import annotations

import time

from blackstart._shared.phrases import counted, sentence, span
from reports.judges.drill import summary
from reports.judges.drill.account import Account
from reports.judges.drill.player_steps import UNSEEN, PlayerStep
from reports.judges.drill.steps import GRADE_WORDS, STEPS, losses
from reports.judges.drill.timeline import clock_of, zone_at
from reports.judges.harm.work import is_work
from reports.render.markdown import as_text, bullets, code_block, table
from reports.rundir.verdict import RouteImpact

CHART = "postmortem.svg"
"""The file beside the draft."""


def postmortem(account: Account) -> str:
    verdict, incident = account.verdict, account.incident
    day = time.strftime("%Y-%m-%d", time.localtime(account.injected_wall))
    zone = zone_at(incident.zero_wall)
    parts = [
        f"# Post-mortem draft: {as_text(verdict.title or verdict.playbook)}",
        as_text(" ".join(summary.sentences(account))),
        f"This was a drill on {day}, with the verdict **{verdict.verdict}**. Times are in {zone}.",
        "## Impact",
        *_impact(account),
        "## Response",
        *_response(account),
        "## Cause",
        *_cause(account),
        *_diagnosis(account),
        "## Repair",
        *_repair(account),
        "## Timeline",
        table(("Time", "What", "Details"), [(row.clock, row.label, row.text) for row in account.timeline()]),
        UNSEEN if account.plan.on_copy else "",
        "## Alerts",
        bullets(account.alerts()),
        "## Action items",
        _action_items(account),
        *_earlier_items(account),
        "*Copy this file before you edit it: each new entry writes it again.*",
    ]
    return "\n\n".join(filter(None, parts)) + "\n"


def _impact(account: Account) -> list[str]:
    incident = account.incident
    facts = [sentence(losses(incident))]
    if incident.harm_s is None:
        return [bullets(["No request of the load was hurt.", *facts])]
    if incident.unsent:
        facts.append(f"{counted(incident.unsent, 'more request was', 'more requests were')} never sent, since all "
                     "simulated customers were waiting for an answer.")  # fmt: skip
    if incident.was_host_busy:
        facts.append("The machine was busy with other work, which may have made requests slower.")
    # Earlier releases have not stored the routes.
    whole = RouteImpact(route="anything", sent=incident.sent, failed=incident.failed, slow=incident.slow)
    rows = [_impact_row(account, route) for route in incident.routes or [whole]]
    return [
        table(("What customers do", "Tried", "Failed", "Slow", "From", "Until"), rows),
        f"![The share of requests that succeeded, were slow or failed]({CHART})",
        bullets(facts),
    ]


def _impact_row(account: Account, impact: RouteImpact) -> tuple[str, ...]:
    failed = "all" if impact.failed == impact.sent else f"{impact.failed:,}"
    counts = (f"{impact.sent:,}", failed, f"{impact.slow:,}")
    if is_work(impact.route):  # its writes are counted below the table, each end by itself
        counts = ("–", "–", "–")
    period = ("–", "–")
    if impact.began_s is not None and impact.ended_s is not None:
        period = (account.clock_at(impact.began_s), account.clock_at(impact.ended_s))
    return account.activity_of(impact.route), *counts, *period


def _response(account: Account) -> list[str]:
    incident = account.incident
    if incident.harm_s is None:
        return ["There was nothing to respond to."]
    rows = []
    for step in STEPS:
        if (took_s := step.took_s(incident)) is None:
            rows.append((step.title, "–", step.clause(incident)))
        else:
            rows.append((step.title, account.clock_at(incident.harm_s + took_s), span(took_s)))
    hints = f"The facilitator gave {counted(incident.hints, 'hint')}." if incident.hints else ""
    return [table(("Step", "At", "After the first harm"), rows), hints]


def _cause(account: Account) -> list[str]:
    truth = account.truth()
    parts = [bullets([truth.sentence])]
    if truth.command:
        parts += ["The command was:", code_block(truth.command)]
    return parts


def _diagnosis(account: Account) -> list[str]:
    causes = account.marked("cause-found")
    if not causes:
        return ["The team wrote down no diagnosis."]
    lines = [f"{row.clock}: {row.text}" for row in causes]
    parts = ["The team's diagnosis:", bullets(lines)]
    if account.incident.cause_s is not None:
        parts.append(sentence(GRADE_WORDS[account.incident.cause_grade]))
    return parts


def _repair(account: Account) -> list[str]:
    parts = []
    if repairs := account.repairs():
        parts += ["Things got better after:", _listed(repairs)]
    else:
        parts.append(as_text(summary.ending(account)))
    if suspects := account.losing_steps():
        which = "this step" if len(suspects) == 1 else "one of these steps"
        parts += [f"The writes were lost by the repair, with {which}:", _listed(suspects)]
    return parts


def _listed(steps: list[PlayerStep]) -> str:
    return bullets([f"{clock_of(step.began_wall)}: {step.clause}" for step in steps])


def _action_items(account: Account) -> str:
    lines = []
    for row in account.marked("action-item"):
        lines.append(f"{_item(account, row.text)} (raised by {as_text(row.who)})")
    return "\n".join(lines) or "None has been written down."


def _earlier_items(account: Account) -> list[str]:
    earlier = account.settings.get("open_items", ())
    if not earlier:
        return []
    return ["### Left open by earlier drills", "\n".join(_item(account, text) for text in earlier)]


def _item(account: Account, text: str) -> str:
    box = " " if text in account.open_items() else "x"
    return f"- [{box}] {as_text(text)}"
