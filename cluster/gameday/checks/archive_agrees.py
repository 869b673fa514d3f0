"""Checks that the data rebuilt from each group's archived log equals its replicas' data at the same log position.

[P22 §5] calls this the most reliable guard of all: it finds what all three replicas got wrong alike, and what was lost
on the way to the archive. A hole, a segment that is damaged, gone, or of another history is a failure; positions that
an image bridges are noted, because their log is lost, though the rows are not.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from blackstart._shared.phrases import counted
from blackstart.excuses import Excuse
from cluster.gameday.checks.replicas_agree import missing_partitions, missing_replicas, planned_partitions
from cluster.gameday.reports.keys import key_in_words
from reports.judges.checkers.evidence import FINDINGS_MAX, Check, History
from reports.rundir import CheckResult, Finding, RunDir, Scrub, ScrubGroup

NAME = "archive_agrees"
AWAY = "the archive cannot be read"
UNWRITABLE = "the archive cannot be written"
DISAGREEMENTS = ("archive-disagrees", "archive-refused")
"""Node events: an intact archived segment differs from the node's log; the node's own segment failed its checks."""


def check_run(run: RunDir, history: History) -> CheckResult:
    plan = run.read_plan()
    expected = any(node.role == "archive" for node in plan.nodes)
    return check(run.read_scrub(), expected=expected, planned=planned_partitions(plan))


def check(scrub: Scrub | None, *, expected: bool, planned: Mapping[str, int] | None = None) -> CheckResult:
    """Check that each group's archived log yields the same data as its replicas, according to ``scrub.json``.
    ``expected`` means that the topology has an archive; ``planned`` is the minimum partition count by table."""
    if not expected and not (scrub is not None and scrub.archived):
        return CheckResult(name=NAME, result="skipped", why="this cluster has no archive")
    if scrub is None or not scrub.groups:
        why = "no group was compared with its archive: scrub.json is missing or empty"
        return CheckResult(name=NAME, result="unknown", why=why)
    findings: list[Finding] = []
    doubts = missing_partitions(scrub, planned or {})
    if not any(group.table for group in scrub.groups):
        doubts.append("the scrub names no partition of any table")
    notes: list[str] = []
    for group in (group for group in scrub.groups if group.table or group.error):
        findings += _wrong(group)
        doubts += _doubts(group)
        if group.reference is not None:
            notes += [f"{_label(group)}: slots {a} to {b} exist only as an image" for a, b in group.reference.bridged]
    findings += [_told(event) for event in scrub.background if event.get("event") in DISAGREEMENTS]
    looked_at = sum(group.reference.segments for group in scrub.groups if group.reference is not None)
    if findings:
        why = f"{counted(len(findings), 'problem')}: {findings[0]['what']}"
        return CheckResult(
            name=NAME, result="failed", looked_at=looked_at, findings=findings[:FINDINGS_MAX], found=len(findings),
            why=why,
        )  # fmt: skip
    if doubts:
        more = f", and {len(doubts) - 1} more" if len(doubts) > 1 else ""
        return CheckResult(name=NAME, result="unknown", looked_at=looked_at, why=doubts[0] + more)
    groups = sum(1 for group in scrub.groups if group.reference is not None)
    why = f"{counted(groups, 'partition')} rebuilt from {counted(looked_at, 'segment')}: "
    why += "identical to the replicas"
    excused = [Excuse.ARCHIVE_IMAGE.of(note) for note in notes[:FINDINGS_MAX]]
    # A partition that was rebuilt from an image alone has no segment, and was compared all the same.
    looked_at = max(looked_at, groups)
    return CheckResult(name=NAME, result="ok", looked_at=looked_at, why="; ".join([why, *notes[:3]]), excused=excused)


def _told(event: dict[str, Any]) -> Finding:
    node, group, first = event.get("node"), event.get("group"), event.get("first")
    if event.get("event") == "archive-refused":
        what = f"{node} would not upload the segment of {group} at slot {first}: {event.get('why')}"
    else:
        what = f"{node}'s log of {group} differs from what is archived, first at slot {event.get('slot') or first}"
    return {"what": what, "group": group, "node": node, "slot": event.get("slot") or first}


def _wrong(group: ScrubGroup) -> list[Finding]:
    reference = group.reference
    if reference is None:
        return []
    found = [
        _finding(group, f"{_label(group)}: {problem}")
        for problem in reference.problems
        if not problem.startswith((AWAY, UNWRITABLE)) and not _late(problem)
    ]
    if reference.digest is None:
        return found
    for replica in group.replicas:
        if replica.digest is not None and replica.slot == group.slot and replica.digest != reference.digest:
            where = f"; the first is {key_in_words(replica.key)} ({replica.difference})" if replica.key else ""
            what = (
                f"{replica.node} holds {replica.items} items of {_label(group)} at slot {group.slot}, its archived log "
                f"gives {reference.items}, and they differ{where}"
            )
            extra = {"node": replica.node, "replica": replica.replica, "key": replica.key, "start": replica.start}
            found.append(_finding(group, what) | extra | {"end": replica.end})
    return found


def _doubts(group: ScrubGroup) -> list[str]:
    reference = group.reference
    if reference is None or (reference.digest is None and not reference.problems):
        return missing_replicas(group) or [f"{_label(group)} was not compared with the archive"]
    problems = [f"{_label(group)}: {p}" for p in reference.problems if p.startswith((AWAY, UNWRITABLE)) or _late(p)]
    return problems + missing_replicas(group)


def _late(problem: str) -> bool:
    """Whether a scrub problem only means that the archive was behind or ahead of the log position being compared."""
    return problem.startswith(("the archive's segments end at slot", "the archive began anew with an image beyond"))


def _label(group: ScrubGroup) -> str:
    return f"{group.table}/{group.partition} ({group.group})"


def _finding(group: ScrubGroup, what: str) -> Finding:
    return {
        "what": what,
        "group": group.group,
        "table": group.table,
        "partition": group.partition,
        "slot": group.slot,
    }


CHECK = Check(
    check_run,
    title="The archived log matches the replicas",
    meaning=(
        "A copy of each partition, built from its archived log alone, holds what its replicas hold at one barrier."
    ),
    failure="the archived log does not give the same data",
    scrubs="archived segment",
)
