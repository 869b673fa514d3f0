"""What the weak consistency models ask of reads."""

from __future__ import annotations

from collections.abc import Container, Sequence

from msgspec.structs import replace

from blackstart.history import NEVER_NS, Call

NO_FINAL_READ = "no read after the last write shows convergence; end the history with reads that have :final? true"


def final_reads(calls: Sequence[Call]) -> list[int]:
    """The reads that are marked as final; without marks, each process's last read if no write is under way."""
    reads = [number for number, call in enumerate(calls) if call.f == "read" and call.outcome == "ok"]
    writes = (call for call in calls if call.f != "read" and call.outcome != "fail")
    quiet = max((call.ended_ns if call.outcome == "ok" else call.invoked_ns for call in writes), default=0)
    if any(call.final for call in calls):
        return [number for number in reads if calls[number].final and calls[number].invoked_ns > quiet]
    return sorted({calls[number].process: number for number in reads if calls[number].invoked_ns > quiet}.values())


def conclusive_reads(calls: Sequence[Call]) -> set[int]:
    """The reads of a set or counter that must be complete: those marked as final or, as in Jepsen, the very last."""
    finals = final_reads(calls)
    return {number for number in finals if calls[number].final or number == finals[-1]}


def with_stale_reads(calls: Sequence[Call], by_ns: int = NEVER_NS, fresh: Container[int] = ()) -> list[Call]:
    """Let reads be stale by moving their invocations into the past (Golab, Li and Shah's Δ-atomicity, 2011)."""
    return [
        replace(call, invoked_ns=max(0, call.invoked_ns - by_ns)) if call.f == "read" and n not in fresh else call
        for n, call in enumerate(calls)
    ]


def without_reads(calls: Sequence[Call], keep: Container[int]) -> list[Call]:
    """Turn reads into failures, which every checker ignores, so that the other calls keep their positions."""
    return [
        replace(call, outcome="fail") if call.f == "read" and n not in keep else call for n, call in enumerate(calls)
    ]
