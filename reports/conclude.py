"""The end of a run: judge what it wrote down and publish ``verdict.json``, ``junit.xml`` and ``report.html``."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from msgspec.structs import replace

from blackstart._shared.phrases import capitalised
from reports.judges.checkers.plug_ins import installed
from reports.judges.checkers.registry import checks
from reports.judges.drill.account import Account
from reports.judges.drill.marks import GRADES
from reports.judges.judge import Evidence, gather, judge
from reports.judges.words.relevance import for_display
from reports.render.charts.impact import impact_chart
from reports.render.junit import junit
from reports.render.page import render
from reports.render.postmortem import CHART, postmortem
from reports.rundir import CheckResult, RunDir, RunDirError, Verdict


def conclude(
    run: RunDir, *, ended: str | None = None, reason: str | None = None, also: Sequence[CheckResult] = ()
) -> Verdict:
    """Judge ``run`` from its directory, write all three results there and return the verdict.

    ``ended`` (completed, aborted, interrupted, error) and ``reason`` default to the last ``run`` event; ``also`` are
    results of checks that cannot be repeated from the directory. The verdict is written before the page is drawn:
    should drawing fail, the verdict stands. Raises :class:`RunDirError`.
    """
    evidence = gather(run)
    verdict = judge(evidence, ended=ended, reason=reason, also=also)
    run.write_verdict(verdict)
    publish(evidence, verdict)
    return verdict


def publish(evidence: Evidence, verdict: Verdict) -> None:
    """Write ``junit.xml`` and ``report.html`` for a verdict, and a drill's ``postmortem.md``."""
    run = evidence.run
    run.junit.write_bytes(junit(for_display(verdict, evidence.plan)))
    run.report.write_text(render(evidence, verdict), encoding="utf-8")
    publish_draft(evidence, verdict)


def publish_draft(evidence: Evidence, verdict: Verdict) -> None:
    """Write the post-mortem draft of a drill, with its chart."""
    if verdict.incident is None:
        return
    run = evidence.run
    account = Account(evidence.plan, verdict, verdict.incident, evidence.events, evidence.entries)
    run.postmortem.write_text(postmortem(account), encoding="utf-8")
    if verdict.incident.harm_s is not None:
        meter = evidence.of_incident().meter(account.injected_wall - verdict.incident.zero_wall)
        run.postmortem.with_name(CHART).write_text(impact_chart(account, meter.by_second()), encoding="utf-8")


def unrepeatable(run: RunDir) -> list[CheckResult]:
    """Stored check results that cannot be recomputed from the directory (``also`` of :func:`conclude`), such as a
    simulator's invariant violations. A recheck must keep them."""
    before = run.read_verdict()
    repeatable = {*checks(), *installed()}
    return [] if before is None else [check for check in _with_titles(before).checks if check.name not in repeatable]


def _with_titles(verdict: Verdict) -> Verdict:
    """A part of logical validation that is none of our checks is a locustfile's, even if stored without a title."""
    parts = set(verdict.logical_validation.checks if verdict.logical_validation else ()) - checks().keys()
    titled = [
        replace(check, title=check.title or capitalised(check.name.replace("_", " "))) if check.name in parts else check
        for check in verdict.checks
    ]
    return replace(verdict, checks=titled)


def stored_verdict(run: RunDir) -> Verdict:
    """The verdict in the directory. Raises :class:`RunDirError` if the run has none."""
    verdict = run.read_verdict()
    if verdict is None:
        raise RunDirError(f"{run.path} has no verdict.json; `blackstart recheck {run.path}` judges it")
    return _with_titles(verdict)


def publish_entries(path: Path) -> None:
    """Bring the results of a drill that has ended up to date with its timeline. Only a grade changes its verdict."""
    if not (path / "verdict.json").exists():
        return
    run = RunDir.open(path)
    evidence, verdict = gather(run), stored_verdict(run)
    if any(entry.mark in GRADES for entry in evidence.entries):
        verdict = judge(evidence, also=unrepeatable(run))
        run.write_verdict(verdict)
    publish(evidence, verdict)
