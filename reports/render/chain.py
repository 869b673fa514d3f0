"""The report's diagram of the recovery steps after each fault: detected, leader suspected, new leader elected, writes
resumed, three durable copies, fully replicated.

A column is a step; the rows are the worst of each step, and the typical partition. On a narrow screen the style sheet
lays the same cells out the other way round. What is shaded happened while the fault was active.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from reports import wording
from reports.phrases import counted, seconds
from reports.rundir import Chain, FaultRecord, Plan, Recovery, Step, Verdict
from reports.system_report import Failover, SystemReport

STEPS = (
    ("detected", "Detected", "always healthy"),
    ("writes", "Writes back", "never stopped"),
    ("copies", "Three durable copies", "never fewer"),
    ("whole", "Fully replicated", "all along"),
)
"""The links of a chain: their field, their title, and what is said where the partition never lost it."""


@dataclass(frozen=True, slots=True)
class StepCell:
    """A cell of the recovery diagram: when one partition reached one step. ``during``: the fault was still active."""

    figure: str
    note: str
    tone: str
    during: bool


@dataclass(frozen=True, slots=True)
class Column:
    """A column of the recovery diagram: one recovery step, with a cell for each partition shown."""

    name: str
    title: str
    cells: tuple[StepCell, ...]


@dataclass(frozen=True, slots=True)
class Picture:
    """One fault's recovery diagram. ``told`` is its text alternative."""

    fault: str
    place: str
    rows: tuple[tuple[str, str], ...]
    columns: tuple[Column, ...]
    note: str
    told: str


def pictures(verdict: Verdict, plan: Plan, system: SystemReport) -> list[Picture]:
    """Build a recovery diagram for each fault that affected a partition."""
    faults = {fault.name: fault for fault in verdict.faults}
    return [
        _picture(recovery, worst, fault, plan, system.failovers(fault, verdict))
        for recovery in verdict.recovery
        if (worst := recovery.worst or _of_the_whole(recovery)) and (fault := faults.get(recovery.fault))
    ]


def _of_the_whole(recovery: Recovery) -> Chain | None:
    """Build cluster-wide recovery steps for runs of early releases, which had no partition records or log replicas."""
    if recovery.struck is not None or not recovery.redundancy_lost:
        return None
    moments = (
        recovery.detected_s,
        recovery.writes_stopped_s,
        recovery.redundancy_s,
        recovery.whole_s or recovery.redundancy_s,
    )
    detected, writes, copies, whole = (Step() if at is None else Step(state="again", after_s=at) for at in moments)
    return Chain(group="", partition="", detected=detected, writes=writes, copies=copies, whole=whole)


def _picture(recovery: Recovery, worst: Chain, fault: FaultRecord, plan: Plan, led: Mapping[str, Failover]) -> Picture:
    shown = [("worst" if recovery.struck != 1 else "partition", worst)]
    if recovery.typical is not None and recovery.typical != worst:
        shown.append(("typical", recovery.typical))
    columns = [
        Column(name, title, tuple(_cell(getattr(chain, name), kept, fault) for _, chain in shown))
        for name, title, kept in STEPS
    ]
    told = wording.chain(recovery, worst)
    if led:
        suspected, elected = zip(*(_failover(chain, led, fault) for _, chain in shown), strict=True)
        columns[1:1] = [Column("suspected", "Leader suspected", suspected), Column("elected", "New leader", elected)]
        told += f". Leader suspected: {suspected[0].figure}; new leader: {elected[0].figure}"
    rows = tuple((which, chain.partition or "of each step") for which, chain in shown)
    place = f"{fault.kind} on {wording.place_in(plan, fault.targets)}"
    note = f"{counted(recovery.struck or 0, 'partition was', 'partitions were')} affected."
    if recovery.struck is None:
        note = "This run recorded the cluster as a whole."
    if led:
        note += f" {counted(len(led), 'partition')} got a new leader."
    return Picture(fault.name, place, rows, tuple(columns), note, told)


def _failover(chain: Chain, led: Mapping[str, Failover], fault: FaultRecord) -> tuple[StepCell, StepCell]:
    """The diagram cells for when a partition's leader was suspected and replaced; for a combined chain, the latest."""
    its = [one for partition, one in led.items() if chain.partition in ("", partition)]

    def latest(moments: Sequence[float], kept: str) -> StepCell:
        return _cell(Step(state="again", after_s=max(moments)) if moments else Step(state="kept"), kept, fault)

    suspicions = [one.suspected_s for one in its if one.suspected_s is not None]
    return latest(suspicions, "no"), latest([one.elected_s for one in its], "none")


def _cell(step: Step, kept: str, fault: FaultRecord) -> StepCell:
    if step.state != "again" or step.after_s is None:
        figure, tone = {"kept": (kept, "kept"), "never": ("not in this run", "never")}.get(step.state, ("–", "unknown"))
        return StepCell(figure, "", tone, step.state == "kept")
    injected, healed = fault.injected_s or 0.0, fault.healed_s
    late = None if healed is None else injected + step.lost_s + step.after_s - healed
    if late is None or late <= 0:
        figure, first = seconds(step.after_s), seconds(step.lost_s + step.after_s)
        return StepCell(figure, "" if first == figure else f"first write {first} after the fault began", "again", True)
    return StepCell(seconds(step.after_s), f"{seconds(late)} after the fault was reverted", "again", False)
