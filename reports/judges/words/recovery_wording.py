"""Words how the system came back from each fault, and the outages of writes that no fault is blamed for."""

from __future__ import annotations

from blackstart._shared.phrases import counted, seconds, shortened
from reports.rundir import Chain, Recovery, Verdict

_STEPS = {
    "detected": ("detected {}", "", "not detected"),
    "writes": ("writes back {}", "writes never stopped", "writes not back"),
    "copies": (
        "three durable copies {}",
        "three durable copies all along",
        "fewer than three durable copies to the end",
    ),
    "whole": ("fully replicated {}", "fully replicated all along", "under-replicated to the end"),
}
"""The links of a chain in words: reached again after so long, never lost, never reached again."""


def chains(verdict: Verdict) -> list[str]:
    """Summarise recovery in one line per fault that affected a partition, and one for all other faults."""
    told = [chain(recovery, recovery.worst) for recovery in verdict.recovery if recovery.worst is not None]
    harmless: dict[str, list[str]] = {}
    for recovery in verdict.recovery:
        if recovery.was_harmless:
            harmless.setdefault(no_harm(recovery, verdict), []).append(recovery.fault)
    return told + [f"{shortened(faults)}: {clause}." for clause, faults in harmless.items()]


def no_harm(recovery: Recovery, verdict: Verdict) -> str:
    """A clause for a fault that is blamed for nothing."""
    if any(recovery.fault in outage.faults for outage in verdict.stray_outages):
        return "no partition lost a copy"
    return "no partition lost a copy or stopped taking writes"


def stray_outages(verdict: Verdict) -> list[str]:
    """A sentence on the outages of writes that no fault's recovery shows, if there are any."""
    if not verdict.stray_outages:
        return []
    longest = max(verdict.stray_outages, key=lambda outage: outage.lasted_s)
    when = f"for {seconds(longest.lasted_s)} from {seconds(longest.began_s)} on"
    during = f"during {shortened([repr(name) for name in longest.faults])}" if longest.faults else "outside any fault"
    text = f"Writes{_to_table(longest.table)} stopped {when}, {during}; the cause is not known"
    if others := len(verdict.stray_outages) - 1:
        text += f", nor that of {counted(others, 'shorter outage')}"
    return [f"{text}."]


def chain(recovery: Recovery, worst: Chain) -> str:
    """Format a fault's worst-case recovery steps and their times as one line."""
    told = [recovery.fault]
    for name, (again, kept, never) in _STEPS.items():
        step = getattr(worst, name)
        told.append(
            {"again": again.format(seconds(step.after_s or 0.0)), "kept": kept, "never": never}.get(step.state, "")
        )
    if recovery.struck is None:
        which = "the cluster as a whole"
    elif worst.is_of_table:
        which = worst.partition
    elif not worst.partition:
        which = f"each the worst of {counted(recovery.struck, 'partition')}"
        which += f"; writes stopped longest in the table {recovery.table}" if recovery.table else ""
    elif recovery.struck == 1:
        which = f"{worst.partition}, the only partition affected"
    else:
        which = f"{worst.partition}, the worst of {recovery.struck:,} partitions"
    return f"{' → '.join(filter(None, told))} ({which})"


def to_slowest_table(verdict: Verdict) -> str:
    """`` to the table notes``, of the one that was longest without writes; empty if none is named."""
    _, table = verdict.longest_without_writes() or (0.0, "")
    return _to_table(table)


def _to_table(table: str) -> str:
    return f" to the table {table}" if table else ""
