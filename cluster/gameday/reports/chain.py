"""The report's diagram of the recovery steps after each fault: detected, leader suspected, new leader elected, writes
resumed, three durable copies, fully replicated.

A column is a step; the rows are the worst of each step, and the typical partition. On a narrow screen the style sheet
lays the same cells out the other way round. What is shaded happened while the fault was active.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from blackstart._shared.phrases import counted, seconds
from cluster.gameday.reports.failover import Failover, failovers_of
from reports.judges.comparing.figures import STEPS, recovery_step
from reports.judges.words import recovery_wording
from reports.rundir import Chain, FaultRecord, Recovery, Step, Verdict
from reports.rundir.nodes import NodeEvent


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
    rows: tuple[tuple[str, str], ...]
    columns: tuple[Column, ...]
    note: str
    told: str


def heading(verdict: Verdict) -> str:
    figures = [f"{title.lower()}: {recovery_step(name, kept, verdict).text}" for name, title, kept in STEPS[1:]]
    return f"Recovery at worst. {'; '.join(figures).capitalize()}"


def pictures(verdict: Verdict, node_events: Sequence[NodeEvent]) -> list[Picture]:
    """Build a recovery diagram for each fault that affected a partition."""
    faults = {fault.name: fault for fault in verdict.faults}
    diagrams = []
    for recovery in verdict.recovery:
        worst = recovery.worst or _of_the_whole(recovery)
        fault = faults.get(recovery.fault)
        if worst is not None and fault is not None:
            diagrams.append(_picture(recovery, worst, fault, failovers_of(fault, verdict, node_events)))
    return diagrams


def _of_the_whole(recovery: Recovery) -> Chain | None:
    """Build cluster-wide recovery steps for runs of early releases, which had no partition records or log replicas."""
    if recovery.struck is not None or not recovery.redundancy_lost:
        return None
    return Chain(
        group="",
        partition="",
        detected=_step(recovery.detected_s),
        writes=_step(recovery.writes_stopped_s),
        copies=_step(recovery.redundancy_s),
        whole=_step(recovery.whole_s or recovery.redundancy_s),
    )


def _step(after_s: float | None) -> Step:
    if after_s is None:
        return Step()
    return Step(state="again", after_s=after_s)


def _picture(recovery: Recovery, worst: Chain, fault: FaultRecord, failovers: Mapping[str, Failover]) -> Picture:
    chains = {"partition" if recovery.struck == 1 and worst.group else "worst": worst}
    if recovery.typical is not None and recovery.typical != worst:
        chains["typical"] = recovery.typical
    columns = []
    for name, title, kept in STEPS:
        cells = [_cell(getattr(chain, name), kept, fault) for chain in chains.values()]
        columns.append(Column(name, title, tuple(cells)))
    told = recovery_wording.chain(recovery, worst)
    if failovers:
        suspected, elected = zip(*(_failover(chain, failovers, fault) for chain in chains.values()), strict=True)
        columns[1:1] = [Column("suspected", "Leader suspected", suspected), Column("elected", "New leader", elected)]
        told += f". Leader suspected: {suspected[0].figure}; new leader: {elected[0].figure}"
    rows = tuple((which, chain.partition or "of each step") for which, chain in chains.items())
    return Picture(fault.name, rows, tuple(columns), _note(recovery, len(failovers)), told)


def _note(recovery: Recovery, failovers: int) -> str:
    note = "This run recorded the cluster as a whole."
    if recovery.struck == 0:
        note = "A locustfile's table counts as a whole."
    elif recovery.struck is not None:
        partitions = counted(recovery.struck, "partition")
        note = f"{partitions} lost a copy or stopped taking writes; the control plane's own data counts as one."
    if recovery.table:
        note += f" Writes stopped longest in the table {recovery.table}."
    if failovers:
        note += f" {counted(failovers, 'partition')} got a new leader."
    return note


def _failover(chain: Chain, failovers: Mapping[str, Failover], fault: FaultRecord) -> tuple[StepCell, StepCell]:
    """The cells for when a partition's leader was suspected and replaced; for a combined chain, the latest."""
    own = [failover for partition, failover in failovers.items() if chain.partition in ("", partition)]
    suspected_s = [failover.suspected_s for failover in own if failover.suspected_s is not None]
    elected_s = [failover.elected_s for failover in own]
    return _cell(_latest(suspected_s), "no", fault), _cell(_latest(elected_s), "none", fault)


def _latest(moments_s: Sequence[float]) -> Step:
    if not moments_s:
        return Step(state="kept")
    return _step(max(moments_s))


def _cell(step: Step, kept: str, fault: FaultRecord) -> StepCell:
    if step.state == "kept":
        return StepCell(kept, "", "kept", during=True)
    if step.state == "never":
        return StepCell("not in this run", "", "never", during=False)
    if step.state == "unknown" or step.after_s is None:
        return StepCell("–", "", "unknown", during=False)
    figure = seconds(step.after_s)
    since_injection_s = step.lost_s + step.after_s
    reached_s = (fault.injected_s or 0.0) + since_injection_s
    if fault.healed_s is not None and reached_s > fault.healed_s:
        note = f"{seconds(reached_s - fault.healed_s)} after the fault was reverted"
        return StepCell(figure, note, "again", during=False)
    note = ""
    if seconds(since_injection_s) != figure:
        note = f"first write {seconds(since_injection_s)} after the fault began"
    return StepCell(figure, note, "again", during=True)
