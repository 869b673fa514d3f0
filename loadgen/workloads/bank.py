"""The ``bank`` workload: generates and checks transfers between accounts, and reads of all balances."""

from __future__ import annotations

from collections.abc import Sequence
from random import Random
from typing import Any, ClassVar, TypedDict

from blackstart.client import Client, Invocation
from blackstart.history import Anomaly, Call, Model
from blackstart.workload import WRITES_A_KEY
from loadgen.workloads.objects import ObjectWorkload
from reports.judges.checkers.workloads import bank

ACCOUNTS = "abcde"
AMOUNT_MAX = 5
OPENING_BALANCE = WRITES_A_KEY * AMOUNT_MAX
"""A client's accounts start at 0, so that it needs no set-up. The history adds enough that none is overdrawn."""

Transfer = TypedDict("Transfer", {"from": Any, "to": Any, "amount": int})


class Banks(ObjectWorkload):
    """The ``bank`` workload: transfers between accounts, and reads of all balances."""

    name = "bank"
    functions = ("transfer", "read")
    result_type = dict[str, int]
    models = bank.MODELS
    value_types: ClassVar = {"transfer": Transfer, "read": dict[Any, int | None]}

    def argument(self, random: Random) -> Transfer:
        source, target = random.sample(ACCOUNTS, 2)
        return {"from": source, "to": target, "amount": random.randint(1, AMOUNT_MAX)}

    def perform(self, client: Client, invocation: Invocation) -> dict[str, int] | None:
        balances = super().perform(client, invocation)
        if balances is None:
            return None
        return {account: OPENING_BALANCE + balances.get(account, 0) for account in [*ACCOUNTS, *balances]}

    @classmethod
    def check(cls, calls: Sequence[Call], model: Model) -> list[Anomaly]:
        return bank.check(calls, model)
