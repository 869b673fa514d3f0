"""Selects a history's successful or final reads, and relaxes their timing, for checks of weak consistency models."""

from __future__ import annotations

from collections.abc import Container, Sequence

from msgspec.structs import replace

from blackstart.history import NEVER_NS, Call

NO_FINAL_READ = "no read after the last write shows convergence; end the history with reads that have :final? true"


def successful_reads(calls: Sequence[Call]) -> list[int]:
    """Their positions."""
    return [number for number, call in enumerate(calls) if call.f == "read" and call.outcome == "ok"]


def final_reads(calls: Sequence[Call]) -> list[int]:
    """The reads that are marked as final; without marks, each process's last read if no write is under way."""
    quiet_ns = 0
    for call in calls:
        if call.f == "read":
            continue
        if call.outcome == "ok":
            quiet_ns = max(quiet_ns, call.ended_ns)
        elif call.outcome == "unknown":  # it never ends, and would leave no read final
            quiet_ns = max(quiet_ns, call.invoked_ns)
    late = [number for number in successful_reads(calls) if calls[number].invoked_ns > quiet_ns]
    if any(call.final for call in calls):
        return [number for number in late if calls[number].final]
    last_by_process = {calls[number].process: number for number in late}
    return sorted(last_by_process.values())


def conclusive_reads(calls: Sequence[Call]) -> set[int]:
    """The reads of a set or counter that must be complete: those marked as final or, as in Jepsen, the very last."""
    finals = final_reads(calls)
    return {number for number in finals if calls[number].final or number == finals[-1]}


def with_stale_reads(calls: Sequence[Call], by_ns: int = NEVER_NS, fresh: Container[int] = ()) -> list[Call]:
    """Let reads be stale by moving their invocations into the past (Golab, Li and Shah's Δ-atomicity, 2011)."""
    edited = list(calls)
    for number, call in enumerate(calls):
        if call.f == "read" and number not in fresh:
            edited[number] = replace(call, invoked_ns=max(0, call.invoked_ns - by_ns))
    return edited


def without_reads(calls: Sequence[Call], keep: Container[int]) -> list[Call]:
    """Turn reads into failures, which every checker ignores, so that the other calls keep their positions."""
    edited = list(calls)
    for number, call in enumerate(calls):
        if call.f == "read" and number not in keep:
            edited[number] = replace(call, outcome="fail")
    return edited
