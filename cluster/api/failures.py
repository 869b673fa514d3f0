"""DynamoDB's errors for valid requests that fail, reproduced word for word so that SDKs behave as they do in
production.

The texts are those of answers that users of DynamoDB have put on record. Which exception an operation can get is in its
service model; that a throttled transaction is cancelled, and how, in the API reference of TransactWriteItems.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from cluster.api.throttling import Billing
from cluster.api.transact_items import FINE, IN_THE_WAY, cancelled, over_budget
from cluster.core.api_faults import READS, TRANSACTIONS
from cluster.core.errors import ApiError
from cluster.core.transactions import ONGOING

ACCOUNT_LIMIT = (
    "Throughput exceeds the current throughput limit for your account. Please contact AWS Support at "
    "https://aws.amazon.com/support request a limit increase"
)


def internal_error() -> ApiError:
    """An ``InternalServerError``, which leaves open whether the request was carried out."""
    return ApiError("InternalServerError", "Internal server error")


def expired() -> ApiError:
    """The error for expired temporary credentials."""
    return ApiError("ExpiredTokenException", "The security token included in the request is expired")


def over_limit() -> ApiError:
    """The error for an account that exceeds its overall request limit."""
    return ApiError("RequestLimitExceeded", ACCOUNT_LIMIT)


def rate_exceeded(operation: str) -> ApiError:
    """The throttling error of an operation on tables or streams."""
    return ApiError("LimitExceededException" if operation == "GetRecords" else "ThrottlingException", "Rate exceeded")


def throttle(operation: str, description: Mapping[str, Any], items: int, concerned: Collection[int]) -> ApiError:
    """The throttling error for the table with this ``description``. For a transaction of ``items`` items, it is a
    cancellation that blames the items at the positions ``concerned``."""
    billing = Billing.of(description)
    if operation == "BatchExecuteStatement":  # its model has only the exception of on-demand tables
        billing = billing._replace(on_demand=True)
    error = billing.throttled(write=operation not in READS)
    if operation in TRANSACTIONS:
        return cancelled([over_budget(error) if at in concerned else FINE for at in range(items)])
    return error


def conflict(operation: str, items: int, concerned: Collection[int]) -> ApiError:
    """The error for a conflict with another transaction, which holds the items at the positions ``concerned``."""
    if operation in TRANSACTIONS:
        return cancelled([IN_THE_WAY if at in concerned else FINE for at in range(items)])
    return ApiError("TransactionConflictException", ONGOING)
