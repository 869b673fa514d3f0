"""Checks that the database itself detected and repaired all corruption of live bytes.

Damage that was rewritten in the ordinary course of things before anything read it, and damage in free space, prove
nothing and are counted by themselves. Whether a wrong answer was given is for the checks of histories to say.
"""

from __future__ import annotations

from collections.abc import Sequence

from blackstart.excuses import Excuse
from reports.checkers.evidence import FINDINGS_MAX, Check, History, faults_with_evidence
from reports.phrases import counted, shortened
from reports.rundir import CheckResult, DamageEntry, Finding, RunDir, read_ledger

NAME = "corruption"


def check_run(run: RunDir, history: History) -> CheckResult:
    planned = [fault for fault in faults_with_evidence(run) if fault.kind == "bit-rot"]
    at_live_bytes = [fault.name for fault in planned if fault.options.get("space") != "free"]
    return check(read_ledger(run.ledger), planned=bool(planned), faults=at_live_bytes)


def check(entries: list[DamageEntry], *, planned: bool, faults: Sequence[str] = ()) -> CheckResult:
    """Check that all injected corruption of live bytes was detected and repaired. If corruption was ``planned``, an
    empty ledger proves nothing. Each of ``faults``, which targeted live bytes, must have an entry."""
    if not entries:
        why = "nothing was damaged" + (", though the playbook asks for it" if planned else "")
        return CheckResult(name=NAME, result="unknown" if planned else "skipped", why=why)
    live = [entry for entry in entries if entry.live]
    free = [entry for entry in entries if not entry.live]
    gone = [entry for entry in live if entry.gone_s is not None]
    missed = [entry for entry in live if entry.found_s is None and entry.gone_s is None]
    unmended = [entry for entry in live if entry.found_s is not None and entry.repaired_s is None]
    findings = [_finding(entry, "was never found") for entry in missed]
    findings += [_finding(entry, f"was found by {entry.found_by} and never repaired") for entry in unmended]
    found = len(live) - len(gone) - len(missed)
    tally = f"{found} of {counted(len(live), 'corruption')} in live bytes found"
    tally += f", {len(gone)} rewritten before anything read them" if gone else ""
    tally += f"; {len(free)} in free space" if free else ""
    if findings:
        return CheckResult(
            name=NAME, result="failed", looked_at=len(entries), findings=findings[:FINDINGS_MAX], found=len(findings),
            why=f"{tally}: {findings[0]['what']}",
        )  # fmt: skip
    if doubt := _doubt(entries, faults) or ("detection was not tested" if (live or faults) and not found else ""):
        return CheckResult(name=NAME, result="unknown", looked_at=len(entries), why=f"{tally}: {doubt}")
    times = [entry.found_s - entry.injected_s for entry in live if entry.found_s is not None]
    slowest = f", the slowest after {max(times):.1f} s" if times else ""
    excused = []
    if undetected := [entry.id for entry in gone if entry.found_s is None]:
        what = f"{counted(len(undetected), 'corruption was', 'corruptions were')} overwritten undetected"
        excused.append(Excuse.REWRITTEN_DAMAGE.of(f"{what}: {shortened(undetected)}"))
    return CheckResult(name=NAME, result="ok", looked_at=len(entries), why=tally + slowest, excused=excused)


def _doubt(entries: list[DamageEntry], faults: Sequence[str]) -> str:
    recorded = {entry.fault for entry in entries}
    if "" not in recorded and (missing := [name for name in faults if name not in recorded]):  # "": it does not say
        return f"the ledger has no entry for {shortened([repr(name) for name in missing])}"
    if vague := [entry.id for entry in entries if entry.live is None and entry.repaired_s is None]:
        return f"it is not known whether {shortened(vague)} hit live bytes"
    return ""


def _finding(entry: DamageEntry, fate: str) -> Finding:
    where = f"{entry.node}: {entry.mode} in {entry.file} at {entry.offset} ({entry.what})"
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
)
