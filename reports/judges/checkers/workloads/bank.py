"""Checks histories of transfers between accounts, and of reads of all balances.

Jepsen does not record the initial balances.

A transfer writes all that it reads, so snapshot isolation allows no more here than serializability does.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from operator import add
from statistics import mode
from typing import Any

from blackstart.history import Anomaly, Call, GaveUp, Model
from reports.judges.checkers.isolation.bank import broken_invariant
from reports.judges.checkers.search import Candidate, Exhausted, find_order, find_order_at_any_time
from reports.judges.checkers.workloads.reads import successful_reads
from reports.judges.checkers.workloads.sequential import anomalies_of, candidates

MODELS = ("strict-serializable", "serializable", "snapshot-isolation", "invariants")
"""The last asks only what Jepsen does: the total never changes, and no account is overdrawn."""

Balances = tuple[int, ...]
_NOT_SHOWN: Balances = ()
"""The state until the first read. Transfers leave it as it is."""


def check(calls: Sequence[Call], model: Model) -> list[Anomaly]:
    reads = {}
    for number in successful_reads(calls):
        # JSON turns the keys of a read into strings, but not the accounts of a transfer.
        reads[number] = {str(account): balance or 0 for account, balance in calls[number].value.items()}
    total = mode(sum(balances.values()) for balances in reads.values())
    broken = []
    for number, balances in reads.items():
        if what := broken_invariant(balances, total):
            broken.append(Anomaly("bank", f"{calls[number].name} found {what}", (number,)))
    if broken or model.name == "invariants":
        return broken
    return _search(calls, reads, model)


def _change(transfer: dict[str, Any], accounts: list[str]) -> Balances:
    change: Counter[str] = Counter()
    change[str(transfer["from"])] -= transfer["amount"]
    change[str(transfer["to"])] += transfer["amount"]
    return tuple(change[account] for account in accounts)


def _search(calls: Sequence[Call], reads: dict[int, dict[str, int]], model: Model) -> list[Anomaly]:
    accounts = sorted({account for balances in reads.values() for account in balances})
    seen = {number: tuple(balances.get(account, 0) for account in accounts) for number, balances in reads.items()}
    changes = {number: _change(call.value, accounts) for number, call in enumerate(calls) if call.f == "transfer"}

    def apply(state: Balances, step: Candidate) -> Balances | None:
        if step.number not in seen:
            return tuple(map(add, state, changes[step.number]))
        if state == seen[step.number]:
            return state
        if state == _NOT_SHOWN and not step.read_only:  # the twin of a read, see below
            return seen[step.number]
        return None

    certain, optional = candidates(calls)
    # A read-only step may not change the state, so each read that can come first gets an optional twin that sets it.
    first_end = min(calls[number].ended_ns for number in reads)
    strict = model.name == "strict-serializable"
    early = [step for step in certain if step.read_only and step.last_start <= first_end]
    optional += [[step._replace(read_only=False)] for step in early]
    outcome = find_order(certain, optional, _NOT_SHOWN, apply, model.budget)
    if outcome is not None and not strict:
        optional += [[step._replace(read_only=False)] for step in certain if step.read_only and step not in early]
        outcome = find_order_at_any_time(certain, optional, _NOT_SHOWN, apply, model.budget)
    if isinstance(outcome, Exhausted):
        raise GaveUp("the search for an order of the transfers gave up; the weaker model 'invariants' holds")
    return anomalies_of(outcome, calls)
