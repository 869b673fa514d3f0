"""Checks that a run leaked no host resources, by comparing those marked as its own before and after the run."""

from __future__ import annotations

from collections import Counter

from blackstart._shared.phrases import counted
from blackstart.excuses import Excuse
from reports.judges.checkers.evidence import Check, result_with
from reports.rundir import CheckResult, Finding, Leftovers

NAME = "leftovers"


def check(leftovers: Leftovers | None) -> CheckResult:
    """Check that the run left the host's resources as it found them; a kind inspected only once is inconclusive."""
    if leftovers is None:
        return CheckResult(name=NAME, result="unknown", why="the host was not inspected: leftovers.json is missing")
    findings: list[Finding] = []
    for kind in leftovers.before.keys() & leftovers.after.keys():
        before, after = Counter(leftovers.before[kind]), Counter(leftovers.after[kind])
        for thing in (after - before).elements():
            findings.append(_finding(kind, thing, "was left behind"))
        for thing in (before - after).elements():
            findings.append(_finding(kind, thing, "was there before the run and is gone"))
    findings.sort(key=lambda entry: (entry["kind"], entry["thing"]))
    looked_at = len(leftovers.after)  # kinds: after a clean run there are no things to count
    doubts = [
        *leftovers.errors,
        *(f"{kind} was inspected only once" for kind in sorted(leftovers.before.keys() ^ leftovers.after.keys())),
    ]
    if not leftovers.before and not leftovers.after:
        doubts.append("the host was not inspected")
    if findings:
        why = f"{counted(len(findings), 'resource differs', 'resources differ')}: {findings[0]['what']}"
        return result_with(NAME, "failed", why, looked_at, findings)
    if doubts:
        return CheckResult(name=NAME, result="unknown", looked_at=looked_at, why=doubts[0])
    why = f"nothing of this run is left among {', '.join(sorted(leftovers.after))}"
    excused = []
    if leftovers.kept:
        kept = "the container engine keeps an empty network of ours until it restarts"
        why += f"; {kept}"
        excused.append(Excuse.KEPT_NETWORK.of(kept))
    return CheckResult(name=NAME, result="ok", looked_at=looked_at, why=why, excused=excused)


def _finding(kind: str, thing: str, fate: str) -> Finding:
    return {"what": f"{kind}: {thing} {fate}", "kind": kind, "thing": thing}


CHECK = Check(
    lambda run, history: check(run.read_leftovers()),
    title="Nothing was left on the host",
    meaning=(
        "Firewall rules, mounts, loop devices, namespaces, containers and processes are compared before and after."
    ),
    failure="the run left things behind on the host",
)
