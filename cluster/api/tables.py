"""What the API layer knows of a table: its key schema, from the description the control plane keeps."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from cluster.api.throttling import Billing
from cluster.core.errors import ApiError
from cluster.core.keys import KeyAttribute, KeySchema
from cluster.core.shape import IndexShape, global_indexes, local_indexes

ACCOUNT = "123456789012"
"""The account of the cluster's own access key."""

ACCOUNT_SEPARATOR = ":"
"""Between another account and its table's name in the catalog (:mod:`cluster.api.accounts`); no table's name has it."""


def own_name(kept: str) -> str:
    """A table's name as its owner sees it: the catalog name without the account prefix."""
    return kept.rpartition(ACCOUNT_SEPARATOR)[2]


def owner_of(kept: str) -> str:
    """The account that owns a table, taken from the table's catalog name."""
    return kept.rpartition(ACCOUNT_SEPARATOR)[0] or ACCOUNT


class TableSchema(NamedTuple):
    """The part of a table's description that items are checked against. Made once per table version and kept."""

    name: str
    id: str
    key: KeySchema
    locals: tuple[IndexShape, ...] = ()
    globals: tuple[IndexShape, ...] = ()
    billing: Billing = Billing()

    @property
    def indexes_by_name(self) -> list[IndexShape]:
        """All secondary indexes sorted by name, the order in which AWS reports the first to reject a value."""
        return sorted(self.locals + self.globals, key=lambda index: index.name)

    def index_named(self, name: str) -> IndexShape | None:
        """The secondary index with this name, or None."""
        return next((index for index in self.locals + self.globals if index.name == name), None)

    @classmethod
    def from_description(cls, description: Mapping[str, Any]) -> TableSchema:
        """Build a table's schema from DescribeTable's ``Table`` object."""
        types = {entry["AttributeName"]: entry["AttributeType"] for entry in description["AttributeDefinitions"]}
        roles = {entry["KeyType"]: entry["AttributeName"] for entry in description["KeySchema"]}
        sort = roles.get("RANGE")
        key = KeySchema(
            KeyAttribute(roles["HASH"], types[roles["HASH"]]),
            KeyAttribute(sort, types[sort]) if sort is not None else None,
        )
        return cls(
            description["TableName"],
            description.get("TableId", ""),
            key,
            local_indexes(description),
            global_indexes(description),
            Billing.of(description),
        )


def item_table_not_found() -> ApiError:
    """The error for a data operation on a table that does not exist or is not yet, or no longer, usable."""
    return ApiError("ResourceNotFoundException", "Requested resource not found")


def table_not_found(name: str) -> ApiError:
    """The error for a control operation on a table that does not exist."""
    return ApiError("ResourceNotFoundException", f"Requested resource not found: Table: {own_name(name)} not found")


def index_not_found(table: str, index: str) -> ApiError:
    """The error for a control operation on an index that its table does not have."""
    return ApiError("ResourceNotFoundException", f"Requested resource not found: Index {index} for table {table}")


def table_exists(name: str) -> ApiError:
    """The error for CreateTable with a name that is taken."""
    return ApiError("ResourceInUseException", f"Table already exists: {own_name(name)}")


def table_busy(name: str, status: str) -> ApiError:
    """The error for DeleteTable on a table whose ``status`` is ``CREATING``, ``DELETING`` or ``UPDATING``."""
    verb = {"CREATING": "created", "DELETING": "deleted"}.get(status, "updated")
    return ApiError(
        "ResourceInUseException",
        f"Attempt to change a resource which is still in use: Table is being {verb}: {own_name(name)}",
    )


def indexes_busy() -> ApiError:
    """The error for DeleteTable while a global index is being created, updated or deleted."""
    return ApiError(
        "ResourceInUseException",
        "Attempt to change a resource which is still in use: Cannot delete table while indexes are being created, "
        "updated, or deleted.",
    )


def table_protected() -> ApiError:
    """The error for DeleteTable on a table with deletion protection."""
    return ApiError(
        "ValidationException",
        "Resource cannot be deleted as it is currently protected against deletion. Disable deletion protection first.",
    )
