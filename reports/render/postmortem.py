"""A drill's ``postmortem.md``: a draft that holds only what was measured or written down.

It names nobody, except as the author of an action item: a review is about the system and its runbooks.
"""

from __future__ import annotations

import time

from reports.drill.account import Account
from reports.drill.steps import STEPS, impact, losses
from reports.drill.timeline import zone_at
from reports.phrases import counted, sentence, span
from reports.render.markdown import as_text, bullets, code_block, table
from reports.wording import BUSY_HOST


def postmortem(account: Account) -> str:
    verdict, incident = account.verdict, account.incident
    day = time.strftime("%Y-%m-%d", time.localtime(incident.zero_wall))
    parts = [
        f"# Post-mortem draft: {as_text(verdict.title or verdict.playbook)}",
        f"A drill on {day}, with the verdict **{verdict.verdict}**. Times are in {zone_at(incident.zero_wall)}.",
        "Copy this file before you edit it: each new entry writes it again.",
        "## Impact",
        *_impact(account),
        "## Timeline",
        table(("Time", "What", "Details"), [(row.clock, row.label, row.text) for row in account.timeline()]),
        "## Cause",
        *_cause(account),
        *_diagnosis(account),
        "## Alerts",
        bullets(account.alerts()),
        "## Action items",
        _action_items(account),
    ]
    return "\n\n".join(parts) + "\n"


def _impact(account: Account) -> list[str]:
    incident = account.incident
    if incident.harm_s is None:
        return [bullets(["The fault never hurt the load.", sentence(losses(incident))])]
    rows = []
    for step in STEPS:
        took_s = step.took_s(incident)
        rows.append((step.title, step.clause(incident) if took_s is None else span(took_s)))
    facts = [sentence(impact(incident)), sentence(losses(incident))]
    facts += [why for why in account.verdict.why if why.startswith(BUSY_HOST)]
    if incident.hints:
        facts.append(f"The facilitator gave {counted(incident.hints, 'hint')}.")
    return [bullets(facts), table(("From the first harm", "Measured"), rows)]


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
    return ["The team's diagnosis:", bullets([f"{row.clock}: {row.text}" for row in causes])]


def _action_items(account: Account) -> str:
    items = [f"- [ ] {as_text(row.text)} (raised by {as_text(row.who)})" for row in account.marked("action-item")]
    return "\n".join(items) or "None has been written down."
