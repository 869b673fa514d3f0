"""A verdict in GitHub's Markdown, for the summary of a CI job."""

from __future__ import annotations

import re
from collections.abc import Sequence

from reports.rundir import Verdict


def markdown(verdict: Verdict) -> str:
    verdict = verdict.for_display()
    headline, *reasons = verdict.why or [""]
    faults = [(it.name, it.kind, ", ".join(it.targets), it.effect, it.detail) for it in verdict.faults]
    checks = [(it.name, it.result, it.why) for it in verdict.checks]
    expectations = [(it.name, it.result, it.expected, it.measured or it.why) for it in verdict.expect]
    parts = [
        f"## {verdict.verdict.upper()}: {as_text(verdict.title or verdict.playbook)}",
        as_text(headline),
        "\n".join(f"- {as_text(reason)}" for reason in reasons if reason not in headline),
        table(("Fault", "Kind", "Targets", "Effect", "Evidence"), faults),
        table(("Check", "Result", "Why"), checks),
        table(("Expectation", "Result", "Expected", "Measured"), expectations),
        as_text(
            f"Playbook {verdict.playbook}, runtime {verdict.runtime}, seed {verdict.seed}, {verdict.seconds:.0f} s."
        ),
    ]
    return "\n\n".join(filter(None, parts))


def table(titles: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    lines = (map(as_text, titles), ["---"] * len(titles), *(map(as_text, row) for row in rows))
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines) if rows else ""


def as_text(text: str) -> str:
    """Keep a user's text on one line, and keep it from becoming markup."""
    line = "".join(character if character.isprintable() else " " for character in text).strip()
    return re.sub(r"[][\\`*_<>|&~#$]|^[-+=]", r"\\\g<0>", line)
