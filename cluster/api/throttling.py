"""What a throttled caller is told: which table or index, reads or writes, and which limit [DG].

The exception goes by how the table is billed, the reason by the limit. AWS has no reason of its own for an on-demand
table that grows too quickly: that is a table whose key ranges have not been split yet.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from cluster.api.throughput import rates
from cluster.core.commands import Outcome
from cluster.core.errors import ApiError
from cluster.core.shape import is_index_table

OVER_PROVISIONED = (
    "The level of configured provisioned throughput for the table was exceeded. Consider increasing your "
    "provisioning level with the UpdateTable API."
)
HOT = (
    "Throughput exceeds the current capacity of your table or index. DynamoDB is automatically scaling your table or "
    "index so please try again shortly. If exceptions persist, check if you have a hot key: "
    "https://docs.aws.amazon.com/amazondynamodb/latest/developerguide/bp-partition-key-design.html"
)
OVER_MAXIMUM = "Throughput exceeds the maximum OnDemandThroughput configured on table or index"


class Throttled(ApiError):
    """A throttling error: nothing was done, so a retry is safe. ``resource`` is the ARN of the table or index."""

    def __init__(self, message: str, reason: str, resource: str, *, on_demand: bool) -> None:
        kind = "ThrottlingException" if on_demand else "ProvisionedThroughputExceededException"
        member = "throttlingReasons" if on_demand else "ThrottlingReasons"  # as the service model spells them
        super().__init__(kind, message, {member: [{"reason": reason, "resource": resource}]})
        self.resource = resource
        self.code = "ThrottlingError" if on_demand else "ProvisionedThroughputExceeded"
        """As the reason for which a transaction was cancelled."""


class Billing(NamedTuple):
    """The billing settings of a table or global index that determine which throttling error it returns."""

    arn: str = ""
    is_index: bool = False
    on_demand: bool = False
    at_maximum: tuple[bool, bool] = (False, False)
    """Whether its owner's maximum is what limits its reads, and its writes."""

    @classmethod
    def of(cls, description: Mapping[str, Any]) -> Billing:
        """Extract billing settings from DescribeTable's ``Table`` object, or that of an index's partitions."""
        name, maxima = description["TableName"], description.get("OnDemandThroughput") or {}
        reads, writes = rates(dict(description), scaled=True)
        return cls(
            description.get("TableArn") or description.get("IndexArn") or name,
            is_index_table(name),
            not (description.get("ProvisionedThroughput") or {}).get("WriteCapacityUnits"),
            (maxima.get("MaxReadRequestUnits") == reads, maxima.get("MaxWriteRequestUnits") == writes),
        )

    def throttled(self, *, write: bool, partition: bool = False) -> Throttled:
        """The throttling error for exhausted capacity of the whole table, or of one ``partition`` or its nodes."""
        if not self.on_demand:
            limit, message = "KeyRange" if partition else "Provisioned", OVER_PROVISIONED
        elif self.at_maximum[write] and not partition:
            limit, message = "MaxOnDemand", OVER_MAXIMUM
        else:
            limit, message = "KeyRange", HOT
        reason = f"{'Index' if self.is_index else 'Table'}{'Write' if write else 'Read'}{limit}ThroughputExceeded"
        return Throttled(message, reason, self.arn, on_demand=self.on_demand)

    def blame_indexes(self, error: Exception, outcome: Outcome) -> Exception:
        """If a write was throttled because global indexes lag behind, add those indexes to the error."""
        if outcome.error == "ProvisionedThroughputExceededException" and isinstance(error, ApiError):
            reason = f"IndexWrite{'KeyRange' if self.on_demand else 'Provisioned'}ThroughputExceeded"
            behind = [{"reason": reason, "resource": f"{self.arn}/index/{name}"} for name in outcome.global_units or ()]
            error.extra = {"ThrottlingReasons": behind} if behind else None
        return error
