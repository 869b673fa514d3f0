"""An audit's files: ``audit.json``, ``report.html``, ``junit.xml`` and ``summary.md``."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import msgspec

from blackstart.excuses import Excused
from reports.audit.result import KINDS, AlertOutcome, Audit, Dependency, Finding, Outcome
from reports.checkers.journey import all_there, fates_in_words
from reports.phrases import counted, listed, shortened
from reports.render import markdown
from reports.render.alerts import WORDS
from reports.render.junit import junit
from reports.render.suite import plain_page
from reports.rundir import CheckResult, Verdict

RESULT, SUMMARY, PAGE = "audit.json", "summary.md", "report.html"
ALERTS = "Your alerts"
REASONS_MAX = 3
COLUMN, ROW = 140, 104


def publish(audit: Audit, directory: Path) -> None:
    (directory / RESULT).write_bytes(msgspec.json.encode(audit) + b"\n")
    (directory / "junit.xml").write_bytes(junit(_as_verdict(audit)))
    (directory / SUMMARY).write_text(_markdown(audit) + "\n", encoding="utf-8")
    page = plain_page(
        "audit.html.j2",
        audit=audit,
        kinds=KINDS,
        notes={title: lines for title, lines in notes(audit) if title != ALERTS},
        grades=WORDS,
        rows=under_routes(audit),
        graph=_graph(audit),
    )
    (directory / PAGE).write_text(page, encoding="utf-8")


def matrix(audit: Audit) -> tuple[list[str], list[list[str]]]:
    """The titles and rows of the table of routes by fault."""
    rows = []
    for outcome in under_routes(audit):
        rows.append([outcome.name, *(outcome.routes[route].text for route in audit.routes), outcome.recovery])
    return ["Experiment", *audit.routes, "Recovery"], rows


def under_routes(audit: Audit) -> list[Outcome]:
    """The experiments that were played under the HTTP load."""
    return [outcome for outcome in audit.experiments if outcome.routes.keys() == audit.routes.keys()]


def notes(audit: Audit) -> Iterator[tuple[str, list[str]]]:
    """The sections after the matrix that have content."""
    sections = {
        "Would a loss have been seen?": _controls(audit),
        "Data stores": _stores(audit),
        "Volumes": _volumes(audit),
        "Journeys": _journeys(audit),
        ALERTS: list(map(_alerts, audit.alerts)),
        "Dependencies": list(map(_dependency, audit.links)),
        "Retries": [line for outcome in audit.experiments for line in outcome.retries],
        "No restart policy": _restart_policies(audit),
        "Not tested": _not_tested(audit),
        "Excused": [f"{use.what.rstrip('.')} [{use.excuse}]" for use in _excused(audit)],
    }
    return ((title, lines) for title, lines in sections.items() if lines)


def _controls(audit: Audit) -> list[str]:
    lines = [f"{'Yes' if control.noticed_by else 'No'}: {control.clause}." for control in audit.controls]
    if lines:
        lines.append("To plant a loss, the audit puts a volume of its private copy back to an earlier state.")
    return lines


def _stores(audit: Audit) -> list[str]:
    lines = []
    for outcome in audit.experiments:
        if outcome.writes is not None:
            settings = f" with {listed(outcome.settings)}" if outcome.settings else ""
            lines.append(f"When {outcome.title}{settings}, {outcome.writes.summary}.")
    if lines:
        lines.append("These are the audit's own writes, to a table, keys or a queue of its own.")
    for service in audit.services:
        if service.cache:
            advice = "It may lose data; if it must not, label it blackstart.cache=false."
            lines.append(f"{service.name} counts as {service.purpose or 'a cache'}. {advice}")
        elif service.purpose:
            lines.append(f"{service.name} counts as {service.purpose}.")
    return lines


def _volumes(audit: Audit) -> list[str]:
    lines = []
    checks = Counter(path for outcome in audit.experiments for path in outcome.intact)
    for path, count in checks.items():
        lines.append(f"{path} passed SQLite's integrity check after {counted(count, 'fault')} of its disk.")
    for outcome in audit.experiments:
        if outcome.writes is None and (proof := audit.proof_of(outcome)):
            lines.append(f"In {outcome.name}, {proof}.")
    return lines


def _alerts(outcome: AlertOutcome) -> str:
    return " ".join([outcome.sentence, *(f"{reason}." for reason in outcome.grade.reasons[:REASONS_MAX])])


def _dependency(link: Dependency) -> str:
    uses = {
        "load": f"used by {shortened(link.by) or 'the load'}",
        "jobs": "takes its jobs from there",
        "background": f"only background traffic; {link.advice}",
        "none": f"not used; {link.advice}",
    }
    return f"{link.caller} -> {link.service}: {uses[link.use]}."


def _restart_policies(audit: Audit) -> list[str]:
    manual = [service.name for service in audit.services if not service.restart_policy]
    if not manual:
        return []
    return [f"Docker would not start {listed(manual)} after a crash; the audit does."]


def _journeys(audit: Audit) -> list[str]:
    counts: Counter[str] = Counter()
    for outcome in audit.experiments:
        counts.update(outcome.journey)
    if not counts["acknowledged"]:
        return []
    source = listed(audit.journeys) or "the locustfile"
    if fates := fates_in_words(counts):
        return [f"Of the {counted(counts['acknowledged'], 'acknowledged write')} of {source}, {fates}."]
    lines = [f"With {source}, {all_there(counts['acknowledged'], counts)}."]
    for outcome in audit.experiments:
        if outcome.journey and outcome.settings:
            lines.append(f"With {listed(outcome.settings)}, a write could still be lost when {outcome.title}.")
    return lines


def _not_tested(audit: Audit) -> list[str]:
    lines = []
    for it in audit.untested:
        if not it.blocks:
            lines.append(it.why)
        elif it.id in audit.accepted:
            lines.append(f"{it.why} [{it.id}, accepted]")
        else:
            lines.append(f"{it.why} [{it.id}]")
    if any(gap.id != "untested:rest" for gap in audit.gaps()):
        lines.append("To pass despite a gap, write its label into a file and give that to --accept.")
    return lines


def _excused(audit: Audit) -> list[Excused]:
    uses = [use for outcome in audit.experiments for use in outcome.excused]
    uses += [use for gap in audit.untested for use in gap.excused]
    return list(dict.fromkeys(uses))


def _markdown(audit: Audit) -> str:
    text = markdown.as_text
    parts = [
        f"## {audit.verdict.upper()}: audit of {text(audit.project)}",
        text(audit.headline),
        *_failure(audit),
        markdown.table(("Finding", "What happens", "Usual remedy"), list(map(_finding_row, audit.findings))),
        markdown.table(*matrix(audit)),
        *(f"### {title}\n\n" + "\n".join(f"- {text(line)}" for line in lines) for title, lines in notes(audit)),
    ]
    return "\n\n".join(filter(None, parts))


def _failure(audit: Audit) -> list[str]:
    """The paragraphs about a copy that did not work."""
    paragraphs = [markdown.as_text(line) for line in audit.log.splitlines()]
    if audit.run:
        paragraphs.append(markdown.as_text(f"The whole logs are in {audit.directory}/{audit.run}/nodes."))
    return paragraphs


def _finding_row(finding: Finding) -> tuple[str, str, str]:
    label = f"{finding.id} (accepted)" if finding.accepted else finding.id
    return label, f"{finding.what} {finding.evidence}", finding.remedy


def _as_verdict(audit: Audit) -> Verdict:
    """A case for each finding, for each experiment without one, and for what was not tested."""
    checks = [
        CheckResult(
            name=it.id, result="skipped" if it.accepted else "failed", why=it.what, findings=[{"what": it.evidence}]
        )
        for it in audit.findings
    ]
    involved = {name for it in audit.findings for name in it.experiments}
    checks += [
        CheckResult(name=it.name, result="ok", why=it.claim) for it in audit.experiments if it.name not in involved
    ]
    checks += [
        CheckResult(name=it.name, result="ok", why=it.sentence) for it in audit.alerts if it.name not in involved
    ]
    checks += [
        CheckResult(name=it.id, result="unknown" if it in audit.gaps() else "skipped", why=it.why)
        for it in audit.untested
    ]
    return Verdict(
        verdict=audit.verdict,
        why=[audit.headline],
        playbook=audit.project,
        runtime="audit",
        seconds=audit.seconds,
        checks=checks,
    )


class Graph(NamedTuple):
    width: int
    height: int
    centres: dict[str, tuple[float, float]]
    involved: set[str]
    """The services that findings name."""


def _graph(audit: Audit) -> Graph:
    rows = [
        [it.name for it in audit.services if it.tier == tier] for tier in sorted({it.tier for it in audit.services})
    ]
    width = COLUMN * max([2, *map(len, rows)])
    centres = {
        name: (width * (x + 0.5) / len(row), ROW * (y + 0.5))
        for y, row in enumerate(rows)
        for x, name in enumerate(row)
    }
    return Graph(width, ROW * len(rows), centres, {it.id.split(":")[1] for it in audit.findings})
