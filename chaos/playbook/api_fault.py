"""The options of the action ``api-fault``: which requests are answered badly, and how."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from pydantic import BeforeValidator, Field, model_validator

from blackstart.options import Strict
from chaos.playbook.units import Duration
from cluster.core.api_faults import SECONDS_MAX, ApiFault

LAG_S = 2.0

What = Literal[
    "throttled", "over-limit", "error-before", "error-after", "cut-before", "cut-after", "unavailable", "expired",
    "slow", "conflict", "unprocessed", "stale",
]  # fmt: skip
Operation = Literal[
    "GetItem", "BatchGetItem", "Query", "Scan", "TransactGetItems", "PutItem", "UpdateItem", "DeleteItem",
    "BatchWriteItem", "TransactWriteItems", "ExecuteStatement", "BatchExecuteStatement", "ExecuteTransaction",
]  # fmt: skip


def as_text(value: Any) -> Any:
    """A key may be a number, which DynamoDB writes as text, too."""
    return str(value) if isinstance(value, int | float) and not isinstance(value, bool) else value


class ApiFaultOptions(Strict):
    """Which requests are hit, and what their clients meet."""

    what: What = Field(description="what the client gets, see 'Faults of the API'")
    tables: list[str] = Field(default=[], description="only requests to these tables")
    operations: list[Operation] = Field(default=[], description="only these operations")
    keys: list[Annotated[str, BeforeValidator(as_text)]] = Field(
        default=[], description="only items with these values of the partition key"
    )
    share: float = Field(default=1.0, gt=0, le=1, description="of the calls that all this fits")
    every: int = Field(default=1, ge=1, description="only every n-th of those calls, at each router")
    attempts: int = Field(
        default=0,
        ge=0,
        description="only the first so many attempts of a call, as SDKs make several; 0: all",
    )
    times: int = Field(default=0, ge=0, description="at most so many calls, at each router; 0: no limit")
    lag: Duration | None = Field(
        default=None, description="slow: how much later answers come; stale: how old reads are; 2s where absent"
    )

    @model_validator(mode="after")
    def can_be(self) -> ApiFaultOptions:
        if self.lag is not None and self.what not in ("slow", "stale"):
            raise ValueError(f"'lag' belongs to slow and stale, not to {self.what}")
        if self.lag is not None and not 0 < self.lag <= SECONDS_MAX:
            raise ValueError(f"'lag' is more than 0s and at most {SECONDS_MAX:g}s")
        if problem := ApiFault("", self.what, operations=tuple(self.operations), seconds=LAG_S).problem():
            raise ValueError(problem)
        return self
