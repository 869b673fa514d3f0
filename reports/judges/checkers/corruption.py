"""Checks that the database itself detected and repaired all corruption of live bytes.

Damage that was rewritten in the ordinary course of things before anything read it, and damage in free space, prove
nothing and are counted by themselves. Whether a wrong answer was given is for the checks of histories to say.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from blackstart._shared.phrases import counted, shortened
from blackstart.excuses import Excuse
from reports.judges.checkers.evidence import Check, History, faults_with_evidence, result_with
from reports.rundir import CheckResult, DamageEntry, Finding, RunDir, read_ledger

NAME = "corruption"


class DamageCounts(NamedTuple):
    """How many places on disks were damaged, and what became of them. All summaries of the ledger use these counts.

    Free space holds no data, so it is not part of ``damaged``.
    """

    damaged: int
    found: int
    repaired: int
    overwritten: int
    in_free_space: int

    @classmethod
    def of(cls, entries: Sequence[DamageEntry]) -> DamageCounts:
        damaged = [entry for entry in entries if entry.live is not False]
        found = [entry for entry in damaged if entry.found_s is not None]
        repaired = sum(entry.repaired_s is not None for entry in found)
        overwritten = sum(entry.gone_s is not None and entry.found_s is None for entry in damaged)
        return cls(len(damaged), len(found), repaired, overwritten, len(entries) - len(damaged))

    def briefly(self) -> str:
        """``4 places on disks were damaged, 4 found and 4 repaired``."""
        if not self.damaged:
            return "no data on disks was damaged"
        places = counted(self.damaged, "place on a disk was", "places on disks were")
        return f"{places} damaged, {self.found:,} found and {self.repaired:,} repaired"

    def in_words(self) -> str:
        """The same, with the damage that nothing had to find."""
        notes = []
        if self.overwritten:
            notes.append(f"{counted(self.overwritten, 'was', 'were')} overwritten before any read")
        if self.in_free_space:
            notes.append(f"not counting {self.in_free_space:,} in free space")
        if not notes:
            return self.briefly()
        return f"{self.briefly()} ({'; '.join(notes)})"


def check_run(run: RunDir, history: History) -> CheckResult:
    planned = [fault for fault in faults_with_evidence(run) if fault.kind == "bit-rot"]
    at_live_bytes = [fault.name for fault in planned if fault.options.get("space") != "free"]
    return check(read_ledger(run.ledger), planned=bool(planned), faults=at_live_bytes)


def check(entries: list[DamageEntry], *, planned: bool, faults: Sequence[str] = ()) -> CheckResult:
    """Check that all injected corruption of live bytes was detected and repaired. If corruption was ``planned``, an
    empty ledger proves nothing. Each of ``faults``, which targeted live bytes, must have an entry."""
    if not entries and planned:
        return CheckResult(name=NAME, result="unknown", why="nothing was damaged, though the playbook asks for it")
    if not entries:
        return CheckResult(name=NAME, result="skipped", why="nothing was damaged")
    live = [entry for entry in entries if entry.live]
    gone = [entry for entry in live if entry.gone_s is not None]
    missed = [entry for entry in live if entry.found_s is None and entry.gone_s is None]
    found = len(live) - len(gone) - len(missed)
    tally = DamageCounts.of(entries).in_words()

    findings = [_finding(entry, "was never found") for entry in missed]
    for entry in live:
        if entry.found_s is not None and entry.repaired_s is None:
            findings.append(_finding(entry, f"was found by {entry.found_by} and never repaired"))
    if findings:
        return result_with(NAME, "failed", f"{tally}: {findings[0]['what']}", len(entries), findings)
    if doubt := _doubt(entries, faults):
        return result_with(NAME, "unknown", f"{tally}: {doubt}", len(entries))
    if (live or faults) and not found:
        return result_with(NAME, "unknown", f"{tally}: detection was not tested", len(entries))

    if delays_s := [entry.found_s - entry.injected_s for entry in live if entry.found_s is not None]:
        tally += f"; the slowest was found after {max(delays_s):.1f} s"
    excused = []
    if undetected := [_place(entry) for entry in gone if entry.found_s is None]:
        what = f"{counted(len(undetected), 'damaged place was', 'damaged places were')} overwritten before any read"
        excused.append(Excuse.REWRITTEN_DAMAGE.of(f"{what}: {shortened(undetected)}"))
    return CheckResult(name=NAME, result="ok", looked_at=len(entries), why=tally, excused=excused)


def _doubt(entries: list[DamageEntry], faults: Sequence[str]) -> str:
    recorded = {entry.fault for entry in entries}
    missing = [repr(name) for name in faults if name not in recorded]
    if missing and "" not in recorded:  # an entry that names no fault may be that of any
        return f"the corruption ledger has no entry for {shortened(missing)}"
    if vague := [_place(entry) for entry in entries if entry.live is None and entry.repaired_s is None]:
        return f"it is not known whether the damage to {shortened(vague)} hit bytes that were in use"
    return ""


def _place(entry: DamageEntry) -> str:
    return f"byte {entry.offset:,} of {entry.file} on {entry.node}"


def _finding(entry: DamageEntry, fate: str) -> Finding:
    where = f"{entry.node}: {entry.mode} in {entry.file} at byte {entry.offset} ({entry.what})"
    return {
        "what": f"{where} {fate}",
        "id": entry.id,
        "node": entry.node,
        "file": entry.file,
        "offset": entry.offset,
        "length": entry.length,
        "mode": entry.mode,
        "groups": entry.groups,
        "injected_s": entry.injected_s,
        "found_s": entry.found_s,
        "repaired_s": entry.repaired_s,
    }


CHECK = Check(
    check_run,
    title="All corruption was detected",
    meaning="The database itself detected and repaired all corruption of live data on its disks.",
    failure="damage on disks was not found or not repaired",
)
