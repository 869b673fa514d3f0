"""The DynamoDB API: one module per operation, each with one validation table; :data:`OPERATIONS` finds them by name.

How a router serves a request, once its signature is verified::

    body = read_body(request.body)                      # SerializationException
    operation = find_operation(request.headers)           # by x-amz-target; UnknownOperationException
    if isinstance(operation, DataOperation):
        checked = operation.check(body)                   # everything that needs no table
        schema = ...of caller.find(checked.table)...      # the name is the caller's: see cluster.api.accounts
        command = operation.prepare(checked, schema)      # everything that needs its key schema
        outcome = ...the leader's cluster.core.commands.evaluate(command, image, CODEC).outcome...
        answer = operation.respond(command, outcome)      # raises the outcome's failure
    elif isinstance(operation, CompositeOperation):
        answer = await operation.plan(operation.check(body), services)
    else:
        wanted = operation.check(body)                    # plain values for the control plane
        answer = operation.respond(...what it answered...)

Every refusal is an :class:`~cluster.core.errors.ApiError`; :mod:`cluster.wire.errors` puts it on the wire. Checks
are made in AWS's order: shapes (Serialization), constraints of single members (all in one message), rules between
members, then whether the table exists, then the key.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from importlib import import_module

from cluster.api.operation import (
    STREAMS_PREFIX,
    CompositeOperation,
    ControlOperation,
    DataOperation,
    DataRequest,
    Operation,
    Services,
    find_in,
    read_body,
)
from cluster.api.tables import TableSchema

__all__ = [
    "OPERATIONS",
    "STREAM_OPERATIONS",
    "CompositeOperation",
    "ControlOperation",
    "DataOperation",
    "DataRequest",
    "Operation",
    "Services",
    "TableSchema",
    "find_operation",
    "read_body",
]


class _Operations(Mapping[str, Operation]):
    """Operations by name, each loaded when it is first asked for: most nodes serve none of them, and a cluster starts
    dozens of nodes at once."""

    def __init__(self, modules: Mapping[str, str]) -> None:
        self._modules = modules
        self._loaded: dict[str, Operation] = {}

    def __getitem__(self, name: str) -> Operation:
        found = self._loaded.get(name)
        if found is None:
            found = self._loaded[name] = import_module(self._modules[name]).OPERATION
        return found

    def __contains__(self, name: object) -> bool:
        return name in self._modules

    def __iter__(self) -> Iterator[str]:
        return iter(self._modules)

    def __len__(self) -> int:
        return len(self._modules)


OPERATIONS: Mapping[str, Operation] = _Operations(
    {
        "PutItem": "cluster.api.put_item",
        "Query": "cluster.api.query",
        "Scan": "cluster.api.scan",
        "BatchGetItem": "cluster.api.batch_get_item",
        "BatchWriteItem": "cluster.api.batch_write_item",
        "GetItem": "cluster.api.get_item",
        "UpdateItem": "cluster.api.update_item",
        "DeleteItem": "cluster.api.delete_item",
        "CreateTable": "cluster.api.create_table",
        "DescribeTable": "cluster.api.describe_table",
        "DescribeTableReplicaAutoScaling": "cluster.api.describe_table_replica_auto_scaling",
        "ListTables": "cluster.api.list_tables",
        "DeleteTable": "cluster.api.delete_table",
        "DescribeEndpoints": "cluster.api.describe_endpoints",
        "DescribeLimits": "cluster.api.describe_limits",
        "UpdateTable": "cluster.api.update_table",
        "UpdateTableReplicaAutoScaling": "cluster.api.update_table_replica_auto_scaling",
        "UpdateTimeToLive": "cluster.api.update_time_to_live",
        "ExecuteTransaction": "cluster.api.execute_transaction",
        "ExecuteStatement": "cluster.api.execute_statement",
        "BatchExecuteStatement": "cluster.api.batch_execute_statement",
        "UntagResource": "cluster.api.untag_resource",
        "PutResourcePolicy": "cluster.api.put_resource_policy",
        "GetResourcePolicy": "cluster.api.get_resource_policy",
        "DeleteResourcePolicy": "cluster.api.delete_resource_policy",
        "TagResource": "cluster.api.tag_resource",
        "ListTagsOfResource": "cluster.api.list_tags_of_resource",
        "DescribeTimeToLive": "cluster.api.describe_time_to_live",
        "DescribeContinuousBackups": "cluster.api.describe_continuous_backups",
        "UpdateContinuousBackups": "cluster.api.update_continuous_backups",
        "CreateBackup": "cluster.api.create_backup",
        "DescribeBackup": "cluster.api.describe_backup",
        "DeleteBackup": "cluster.api.delete_backup",
        "DescribeExport": "cluster.api.describe_export",
        "DescribeImport": "cluster.api.describe_import",
        "ListBackups": "cluster.api.list_backups",
        "RestoreTableFromBackup": "cluster.api.restore_table_from_backup",
        "RestoreTableToPointInTime": "cluster.api.restore_table_to_point_in_time",
        "ExportTableToPointInTime": "cluster.api.export_table_to_point_in_time",
        "ImportTable": "cluster.api.import_table",
        "ListExports": "cluster.api.list_exports",
        "ListImports": "cluster.api.list_imports",
        "DescribeContributorInsights": "cluster.api.describe_contributor_insights",
        "TransactGetItems": "cluster.api.transact_get_items",
        "TransactWriteItems": "cluster.api.transact_write_items",
    }
)
"""Every operation that is served, by its name in ``x-amz-target``."""

STREAM_OPERATIONS: Mapping[str, Operation] = _Operations(
    {
        "ListStreams": "cluster.api.list_streams",
        "DescribeStream": "cluster.api.describe_stream",
        "GetShardIterator": "cluster.api.get_shard_iterator",
        "GetRecords": "cluster.api.get_records",
    }
)
"""Those of AWS's streams endpoint, which is the same URL here."""


_by_target: dict[str, Operation] = {}
"""Operations that were asked for, by the whole header."""


def find_operation(headers: Mapping[str, str]) -> Operation:
    """The operation a request's headers name. Raises ``UnknownOperationException``."""
    target = headers.get("x-amz-target", "")
    found = _by_target.get(target)
    if found is None:
        if target.startswith(STREAMS_PREFIX):
            found = find_in(STREAM_OPERATIONS, target, STREAMS_PREFIX)
        else:
            found = find_in(OPERATIONS, target)
        _by_target[target] = found
    return found
