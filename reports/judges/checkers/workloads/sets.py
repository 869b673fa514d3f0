"""Checks histories of a set that only grows. That needs no search: the sizes of the reads give their order."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence

from blackstart.history import EVENTUAL, Anomaly, Call, Model, Undecided
from reports.judges.checkers.workloads.reads import NO_FINAL_READ, conclusive_reads, successful_reads


def check(calls: Sequence[Call], model: Model) -> list[Anomaly]:
    reads = successful_reads(calls)
    fresh = sorted(conclusive_reads(calls)) if model.name == EVENTUAL else reads
    adds = [number for number, call in enumerate(calls) if call.f == "add" and call.outcome != "fail"]
    first_add = {calls[number].value: number for number in reversed(adds)}
    anomalies = [*_unexpected(calls, reads, first_add), *_missing(calls, fresh, adds, first_add)]
    if not anomalies and not fresh:
        raise Undecided(NO_FINAL_READ)
    return anomalies


def _unexpected(calls: Sequence[Call], reads: list[int], first_add: dict[Hashable, int]) -> Iterator[Anomaly]:
    for number in reads:
        read, elements = calls[number], calls[number].value or ()
        if len(set(elements)) < len(elements):
            yield Anomaly("duplicated", f"{read.name} read an element twice", (number,))
        for element in elements:
            if element not in first_add or calls[first_add[element]].invoked_ns > read.ended_ns:
                yield Anomaly("unexpected", f"{read.name} read {element!r}, which had not been added", (number,))
                break


def _missing(
    calls: Sequence[Call], reads: list[int], adds: list[int], first_add: dict[Hashable, int]
) -> Iterator[Anomaly]:
    """Find reads without an element that had been added or read before them, or before an addition that they show."""
    present: dict[Hashable, int] = {}  # for each element, the first call to end that proves it is in the set
    for number in sorted(adds + reads, key=lambda number: calls[number].ended_ns):
        call = calls[number]
        if call.f == "add":
            present.setdefault(call.value, number)
            continue
        for element in call.value or ():
            present.setdefault(element, number)
    at_last = set(calls[reads[-1]].value or ()) if reads else set()
    smaller = None
    for number in sorted(reads, key=lambda number: len(calls[number].value or ())):
        read, elements = calls[number], set(calls[number].value or ())
        latest = max([number, *(first_add.get(element, number) for element in elements)])
        element, witness = next((item for item in present.items() if item[0] not in elements), (None, None))
        if witness is not None and calls[witness].ended_ns < calls[latest].invoked_ns:
            what = (
                f"{read.name} lacks {element!r}, which {calls[witness].name} showed before {calls[latest].name} began"
            )
            kind = "stale-read" if element in at_last else "lost"
            yield Anomaly(kind, what, (witness, latest, number))
        elif smaller is not None and not elements.issuperset(calls[smaller].value or ()):
            what = f"{calls[smaller].name} and {read.name} each read an element that the other lacks"
            yield Anomaly("incompatible-order", what, (smaller, number))
        smaller = number
