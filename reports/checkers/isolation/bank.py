"""Checks histories of transfers between bank accounts for wrong totals and impossible balances.

Balances do not identify the transfers behind them, so no order is recovered. Each read is held to three invariants:
the total is the first one, no account is overdrawn, and each balance is one that the transfers can have produced.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence

from reports.checkers.isolation.lists import Anomaly, Step
from reports.rundir.history import Operation

_BEGUN, _READ_BEGUN, _READ_ENDED, _ACKNOWLEDGED = range(4)
"""Tie-break order of simultaneous events, chosen to give the widest bounds."""


def violations(
    txns: Sequence[Operation], asked: Callable[[Operation], list[Step]], answered: Callable[[Operation], list[Step]]
) -> Iterator[Anomaly]:
    """Yield an anomaly for each read of account balances with a wrong total or an impossible balance."""
    events = []
    for number, txn in enumerate(txns):
        if txn.op == "twrite" and txn.outcome != "fail":
            events += [(txn.invoked_ns, _BEGUN, number), (txn.ended_ns, _ACKNOWLEDGED, number)]
        elif txn.outcome == "ok":
            events += [(txn.invoked_ns, _READ_BEGUN, number), (txn.ended_ns, _READ_ENDED, number)]
    # By event, the sums of deposits and of withdrawals for each account.
    deposits: dict[int, Counter[str]] = {_BEGUN: Counter(), _ACKNOWLEDGED: Counter()}
    withdrawals: dict[int, Counter[str]] = {_BEGUN: Counter(), _ACKNOWLEDGED: Counter()}
    certain: dict[int, tuple[dict[str, int], dict[str, int]]] = {}
    for _, event, number in sorted(events):
        txn = txns[number]
        if event == _READ_BEGUN:
            certain[number] = (dict(deposits[_ACKNOWLEDGED]), dict(withdrawals[_ACKNOWLEDGED]))
        elif event == _READ_ENDED:
            deposited, withdrawn = certain.pop(number)
            bounds = {
                account: (
                    first + deposited.get(account, 0) - withdrawals[_BEGUN][account],
                    first,
                    first + deposits[_BEGUN][account] - withdrawn.get(account, 0),
                )
                for _, account, first in asked(txn)
            }
            if what := _violation({account: balance for _, account, balance in answered(txn)}, bounds):
                yield Anomaly("bank", f"{txn.name} found {what}", (number,))
        else:
            for _, account, amount in asked(txn):
                (deposits if amount > 0 else withdrawals)[event][account] += abs(amount)


def _violation(balances: dict[str, int], bounds: dict[str, tuple[int, int, int]]) -> str:
    """Describe a wrong total or impossible balance, if any. ``bounds`` has (lowest, initial, highest) by account."""
    total, expected = sum(balances.values()), sum(first for _, first, _ in bounds.values())
    if total != expected:
        return f"{total} in {len(balances)} accounts that hold {expected}"
    for account, (lowest, _, highest) in bounds.items():
        balance = balances[account]
        if balance < 0:
            return f"{balance} in {account}, which no transfer may overdraw"
        if not lowest <= balance <= highest:
            return f"{balance} in {account}, where the transfers leave {lowest} to {highest}: one was lost or repeated"
    return ""
