"""A verdict in GitHub's Markdown, for the summary of a CI job."""

from __future__ import annotations

import re
from collections.abc import Sequence

from blackstart._shared.phrases import printable, sentence
from reports.rundir import Verdict

_MARKUP = re.compile(r"[][\\`*_<>|&~#$]|^[-+=]")


def markdown(verdict: Verdict) -> str:
    headline, *reasons = verdict.why or [""]
    named = [(name, it.result, sentence(it.why)) for name, it in verdict.named_results().items()]
    faults = [
        (fault.name, fault.kind, ", ".join(fault.targets), fault.effect, fault.detail) for fault in verdict.faults
    ]
    checks = [(check.name, check.result, check.why) for check in verdict.checks]
    expectations = [(goal.name, goal.result, goal.expected, goal.measured or goal.why) for goal in verdict.expect]
    setting = f"Playbook {verdict.playbook}, runtime {verdict.runtime}, seed {verdict.seed}, {verdict.seconds:.0f} s."
    parts = [
        f"## {verdict.verdict.upper()}: {as_text(verdict.title or verdict.playbook)}",
        as_text(headline),
        table(("Summary", "Result", "Why"), named),
        bullets([reason for reason in reasons if reason not in headline]),
        table(("Fault", "Kind", "Targets", "Effect", "Evidence"), faults),
        table(("Check", "Result", "Why"), checks),
        table(("Expectation", "Result", "Expected", "Measured"), expectations),
        as_text(setting),
    ]
    return "\n\n".join(filter(None, parts))


def bullets(lines: Sequence[str]) -> str:
    return "\n".join(f"- {as_text(line)}" for line in lines)


def table(titles: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    """Empty without rows."""
    if not rows:
        return ""
    rule = "|" + " --- |" * len(titles)
    return "\n".join([_row(titles), rule, *map(_row, rows)])


def _row(cells: Sequence[str]) -> str:
    return f"| {' | '.join(map(as_text, cells))} |"


def code_block(text: str) -> str:
    """A user's text as it is. The fence is longer than any run of backticks in it, which therefore cannot end it."""
    longest_run = max(map(len, re.findall("`+", text)), default=0)
    fence = "`" * max(3, longest_run + 1)
    return "\n".join([fence, *map(printable, text.split("\n")), fence])


def as_text(text: str) -> str:
    """Keep a user's text on one line, and keep it from becoming markup."""
    return _MARKUP.sub(r"\\\g<0>", printable(text).strip())
