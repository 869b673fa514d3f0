"""Replicas agree: at a barrier position, all replicas of a group hold the same items, byte for byte."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from blackstart._shared.phrases import counted, shortened
from blackstart.excuses import Excuse
from cluster.gameday.reports.keys import key_in_words
from reports.judges.checkers.evidence import FINDINGS_MAX, Check, History
from reports.rundir import (
    CheckResult,
    Finding,
    Plan,
    RunDir,
    Scrub,
    ScrubDisk,
    ScrubGroup,
    ScrubReplica,
    read_events,
    read_ledger,
)
from reports.rundir.events import events_of
from reports.rundir.nodes import NodeEvent
from reports.rundir.vocabulary.game_days import FaultEvent

NAME = "replicas_agree"
LOAD_TABLE = "load"
FAILING_WRITES = ("disk-error", "disk-full", "disk-read-only")
"""Faults that can leave an incomplete write on a disk."""


def check_run(run: RunDir, history: History) -> CheckResult:
    damaged = frozenset(entry.node for entry in read_ledger(run.ledger))
    scrub, events = run.read_scrub(), read_events(run.events)[0]
    struck = damaged.union(
        *(
            event.get("targets", ())
            for event in events_of(FaultEvent, events)
            if event.get("fault_kind") in FAILING_WRITES
        )
    )
    disks = [disk for disk in scrub.disks if disk.node not in struck] if scrub else []
    result = check(scrub, damaged, planned_partitions(run.read_plan()), disks)
    if scrub is None:
        return result
    return replace(result, excused=[Excuse.DAMAGED_DISK.of(what) for what in _explained(scrub, damaged, struck)])


def _explained(scrub: Scrub, damaged: frozenset[str], struck: frozenset[str]) -> Iterator[str]:
    """What would be findings, had no fault ``damaged`` the nodes' files or ``struck`` their disks."""
    if bad := [disk.node for disk in scrub.disks if disk.node in struck and (disk.bad or disk.error)]:
        yield f"the scrub found damage on {shortened(bad)}"
    differences = [event for event in scrub.background if _unexplained(event, frozenset())]
    if explained := sum(not _unexplained(event, damaged) for event in differences):
        yield f"a replica on a damaged disk differed from its peers {counted(explained, 'time')} during the run"


def planned_partitions(plan: Plan) -> dict[str, int]:
    """The minimum number of partitions of each table of the load, summed over all regions."""
    regions = len({node.region for node in plan.nodes if node.role == "storage"}) or 1
    planned = {name: units[2] for name, units in plan.extra.get("provisioned", {}).items()}
    return planned | {LOAD_TABLE: (plan.extra.get("partitions") or 0) * regions}


def check(
    scrub: Scrub | None,
    damaged: frozenset[str] = frozenset(),
    planned: Mapping[str, int] | None = None,
    disks: Sequence[ScrubDisk] = (),
) -> CheckResult:
    """Check that each group's replicas have equal digests in ``scrub.json``; a missing one makes the result unknown.

    What nodes found by themselves during the run counts too, healed or not, except on nodes whose disks the run
    damaged on purpose (``damaged``): the scrub must not hide its repairs. ``planned`` is :func:`planned_partitions`.
    ``disks`` must be undamaged, because a replica that was rebuilt after its disk was read has the right digest.
    """
    if scrub is None or not scrub.groups:
        why = "no replica was asked for its digest: scrub.json is missing or empty"
        return CheckResult(name=NAME, result="unknown", why=why)
    findings: list[Finding] = []
    looked_at, doubts = 0, missing_partitions(scrub, planned or {})
    for group in scrub.groups:
        looked_at += len(group.replicas)
        findings.extend(_differences(group))
        doubts.extend(missing_replicas(group))
    doubts += [f"the disk of {disk.node} could not be read: {disk.error}" for disk in disks if disk.error is not None]
    findings += [_told(event) for event in scrub.background if _unexplained(event, damaged)]
    findings += [
        {"what": f"the disk of {disk.node} has {counted(disk.bad, 'bad place')}", "node": disk.node}
        for disk in disks
        if disk.bad
    ]
    if findings:
        why = f"{counted(len(findings), 'replica is', 'replicas are')} wrong: {findings[0]['what']}"
        return CheckResult(
            name=NAME,
            result="failed",
            looked_at=looked_at,
            findings=findings[:FINDINGS_MAX],
            found=len(findings),
            why=why,
        )
    if doubts:
        more = f", and {len(doubts) - 1} more" if len(doubts) > 1 else ""
        return CheckResult(name=NAME, result="unknown", looked_at=looked_at, why=doubts[0] + more)
    return CheckResult(
        name=NAME,
        result="ok",
        looked_at=looked_at,
        why=f"{looked_at} replicas of {len(scrub.groups)} partitions are identical at their barriers",
    )


def _unexplained(event: NodeEvent, damaged: frozenset[str]) -> bool:
    if event.get("event") == "scrub-unsettled":
        return damaged.isdisjoint(event.get("said") or damaged)
    return event.get("event") == "replica-damage" and str(event.get("node_damaged")) not in damaged


def _told(event: NodeEvent) -> Finding:
    node, group = event.get("node_damaged", "a node"), event.get("group")
    where = f", first at key {key_in_words(event['key'])} ({event.get('detail')})" if event.get("key") else ""
    what = f"during the run {node} differed from its peers in {group} at slot {event.get('slot')}{where}"
    return {"what": what, "group": group, "node": node, "slot": event.get("slot"), "key": event.get("key")}


def _answers(group: ScrubGroup) -> list[ScrubReplica]:
    return [r for r in group.replicas if r.error is None and r.digest is not None and r.slot == group.slot]


def _differences(group: ScrubGroup) -> list[Finding]:
    """Corrupt pages, and replicas whose digest is not that of the majority (with no majority: all of them)."""
    findings = [
        _finding(group, replica, f"{replica.node} reports damage: {', '.join(replica.corrupt[:3])}")
        for replica in group.replicas
        if replica.corrupt
    ]
    answers = _answers(group)
    counts = Counter(replica.digest for replica in answers)
    if len(counts) < 2:
        return findings
    ((digest, most),) = counts.most_common(1)
    majority = digest if most * 2 > len(answers) else None
    for replica in answers:
        if replica.digest != majority:
            others = f"the others hold {next(r.items for r in answers if r is not replica)} items"
            what = f"{replica.node} holds {replica.items} items with digest {str(replica.digest)[:12]}, {others}"
            findings.append(_finding(group, replica, f"partition {_label(group)} at slot {group.slot}: {what}"))
    return findings


def missing_partitions(scrub: Scrub, planned: Mapping[str, int]) -> list[str]:
    """Tables of which fewer partitions were scrubbed than the plan shows."""
    wanted, found = Counter(planned), Counter(table for table, _ in {(it.table, it.group) for it in scrub.groups})
    return [f"only {found[table]} of {wanted[table]} partitions of {table} were scrubbed" for table in wanted - found]


def missing_replicas(group: ScrubGroup) -> list[str]:
    """List the reasons why a scrub lacks a usable digest from some replicas of a replication group."""
    if group.error:
        return [f"partition {_label(group)} could not be scrubbed: {group.error}"]
    doubts = []
    for replica in group.replicas:
        if replica.error is not None or replica.digest is None:
            doubts.append(f"{replica.node} gave no digest of {_label(group)}: {replica.error or 'no answer'}")
        elif replica.slot != group.slot:
            doubts.append(f"{replica.node} answered for slot {replica.slot} of {_label(group)}, not {group.slot}")
    if (nodes := len({replica.node for replica in group.replicas})) < group.expected:
        doubts.append(f"{_label(group)} has {nodes} of {group.expected} replicas")
    return doubts


def _label(group: ScrubGroup) -> str:
    return f"{group.table}/{group.partition} ({group.group})" if group.table else group.group


def _finding(group: ScrubGroup, replica: ScrubReplica, what: str) -> Finding:
    return {
        "what": what,
        "group": group.group,
        "table": group.table,
        "partition": group.partition,
        "slot": group.slot,
        "replica": replica.replica,
        "node": replica.node,
        "az": replica.az,
        "digest": replica.digest,
        "items": replica.items,
        "corrupt": replica.corrupt,
    }


CHECK = Check(
    check_run,
    title="Replicas are identical",
    meaning="At a barrier in each partition's log all replicas hold the same items, compared by digest.",
    failure="replicas of the same data differ",
    scrubs="replica",
)
