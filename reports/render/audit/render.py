"""Writes an audit's result as ``audit.json``, ``report.html``, ``junit.xml`` and ``summary.md``, and reads it back."""

from __future__ import annotations

from pathlib import Path

import msgspec

from blackstart.errors import InputError
from reports.judges.audit import Audit, Finding
from reports.render import markdown
from reports.render.audit.notes import matrix, notes
from reports.render.audit.page import page
from reports.render.junit import junit
from reports.rundir import CheckResult, Verdict

RESULT, SUMMARY, PAGE = "audit.json", "summary.md", "report.html"


def publish(audit: Audit, directory: Path) -> None:
    (directory / RESULT).write_bytes(msgspec.json.encode(audit) + b"\n")
    (directory / "junit.xml").write_bytes(junit(_as_verdict(audit)))
    (directory / SUMMARY).write_text(summary(audit) + "\n", encoding="utf-8")
    publish_page(audit, directory)


def publish_page(audit: Audit, directory: Path) -> None:
    (directory / PAGE).write_text(page(audit, directory), encoding="utf-8")


def read_audit(directory: Path) -> Audit:
    """Raises :class:`InputError`."""
    try:
        audit = msgspec.json.decode((directory / RESULT).read_bytes(), type=Audit)
    except (OSError, msgspec.DecodeError) as error:
        raise InputError(f"cannot read {directory / RESULT}: {error}") from None
    if not audit.claims:  # the first release with audits stored none
        audit.claims = audit.decision(None).claims
    return audit


def summary(audit: Audit) -> str:
    """The audit in Markdown."""
    text = markdown.as_text
    parts = [
        f"## {audit.verdict.upper()}: audit of {text(audit.project)}",
        text(audit.headline),
        *_failure(audit),
        markdown.table(("Finding", "What happens", "Usual remedy"), list(map(_finding_row, audit.findings))),
        markdown.table(*matrix(audit)),
        *(f"### {title}\n\n{markdown.bullets(lines)}" for title, lines in notes(audit)),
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
