"""Checks histories of transfers between bank accounts for wrong totals and impossible balances.

Balances do not identify the transfers behind them, so no order is recovered. Each read is held to three invariants:
the total is the first one, no account is overdrawn, and each balance is one that the transfers can have produced.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

from blackstart.history import Anomaly
from reports.judges.checkers.isolation.dependencies import Step, Transaction
from reports.rundir.history import Operation

_BEGUN, _READ_BEGUN, _READ_ENDED, _ACKNOWLEDGED = range(4)
"""Tie-break order of simultaneous events, chosen to give the widest bounds."""


def violations(
    txns: Sequence[Operation], asked: Callable[[Operation], list[Step]], answered: Callable[[Operation], list[Step]]
) -> Iterator[Anomaly]:
    """Yield an anomaly for each read of account balances with a wrong total or an impossible balance."""
    changes = {n: [(step[1], step[2]) for step in asked(txn)] for n, txn in enumerate(txns) if txn.op == "twrite"}
    for number, least, most in possible_changes(txns, changes):
        txn = txns[number]
        first = {account: balance for _, account, balance in asked(txn)}
        balances = {account: balance for _, account, balance in answered(txn)}
        what = broken_invariant(balances, sum(first.values()))
        for account, start in first.items():
            lowest, highest = start + least[account], start + most[account]
            if not what and not lowest <= (held := balances[account]) <= highest:
                what = f"{held} in {account}, where the transfers leave {lowest} to {highest}: one was lost or repeated"
        if what:
            yield Anomaly("bank", f"{txn.name} found {what}", (number,))


def broken_invariant(balances: Mapping[str, int], total: int) -> str:
    """Describe a wrong total or an overdrawn account, if any."""
    if sum(balances.values()) != total:
        return f"{sum(balances.values())} in {len(balances)} accounts that hold {total}"
    for account, balance in balances.items():
        if balance < 0:
            return f"{balance} in {account}, which no transfer may overdraw"
    return ""


def possible_changes(
    txns: Sequence[Transaction], changes: Mapping[int, Iterable[tuple[str, int]]]
) -> Iterator[tuple[int, defaultdict[str, int], defaultdict[str, int]]]:
    """Yield each successful read with the least and the most that can have been added to each account by then.
    ``changes`` has the accounts and amounts of each write."""
    events = []
    for number, txn in enumerate(txns):
        if number in changes and txn.outcome != "fail":
            events += [(txn.invoked_ns, _BEGUN, number), (txn.ended_ns, _ACKNOWLEDGED, number)]
        elif txn.outcome == "ok":
            events += [(txn.invoked_ns, _READ_BEGUN, number), (txn.ended_ns, _READ_ENDED, number)]
    # By event, the sums of deposits and of withdrawals for each account.
    deposits: dict[int, defaultdict[str, int]] = {_BEGUN: defaultdict(int), _ACKNOWLEDGED: defaultdict(int)}
    withdrawals: dict[int, defaultdict[str, int]] = {_BEGUN: defaultdict(int), _ACKNOWLEDGED: defaultdict(int)}
    certain = {}
    for _, event, number in sorted(events):
        if event == _READ_BEGUN:
            certain[number] = (deposits[_ACKNOWLEDGED].copy(), withdrawals[_ACKNOWLEDGED].copy())
        elif event == _READ_ENDED:
            least, most = certain.pop(number)
            for bound, possible in ((least, withdrawals[_BEGUN]), (most, deposits[_BEGUN])):
                for account, amount in possible.items():
                    bound[account] += amount
            yield number, least, most
        else:
            for account, amount in changes[number]:
                (deposits if amount > 0 else withdrawals)[event][account] += amount
