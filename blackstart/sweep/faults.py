"""Lists the faults that a sweep injects into a test's DynamoDB calls, and the operations to which each can happen."""

from __future__ import annotations

from typing import Final

from blackstart.testing import WRITES

READS: Final = ("GetItem", "BatchGetItem", "Query", "Scan")
TRANSACTIONS: Final = ("TransactGetItems", "TransactWriteItems", "ExecuteTransaction")
CHANGES: Final = (*WRITES, "ExecuteStatement", "BatchExecuteStatement", "ExecuteTransaction")
ITEMS: Final = {*READS, *CHANGES, *TRANSACTIONS}
ALL: Final = {*ITEMS, "CreateTable", "DescribeTable", "UpdateTable", "DeleteTable", "GetShardIterator", "GetRecords"}
FAULTS: Final = {
    "cut-after": ALL,
    "error-before": ALL,
    "throttled": ALL - set(TRANSACTIONS),  # those are cancelled, which SDKs do not retry
    "unprocessed": {"BatchGetItem", "BatchWriteItem"},
    "conflict": {"PutItem", "UpdateItem", "DeleteItem", *TRANSACTIONS},
    "stale": set(READS),
}
RETRIED: Final = ("cut-after", "error-before", "throttled")
"""The faults after which an SDK sends the call again."""
