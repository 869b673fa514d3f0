"""Accounts: which of the cluster's tables a caller means by a name.

The cluster's own access key belongs to :data:`~cluster.api.tables.ACCOUNT`. Where any credentials are accepted, every
other key has an account to itself, for which nothing needs to be set up. The catalog keeps the tables of the cluster's
own account under their names, and those of others with the account before it: ``210987654321:orders``.

This is the one way in: a router resolves each name of a checked request with :meth:`Caller.find`. There is none out,
because no answer is made of a catalog name: descriptions, schemas and commands hold the table's own.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from hashlib import sha256
from types import MappingProxyType
from typing import Any, NamedTuple

from cluster.api.members import ARN
from cluster.api.tables import ACCOUNT, ACCOUNT_SEPARATOR
from cluster.core.errors import ApiError
from cluster.core.shape import INDEX_SEPARATOR

DIGITS = 12
_NUMBER = re.compile(f"[0-9]{{{DIGITS}}}")


def account_of(access_key: str) -> str:
    """The account of an access key that is not the cluster's own. A key of twelve digits is the account's number, so
    that a caller can choose it; any other key stands for a number made of its digest."""
    number = access_key if _NUMBER.fullmatch(access_key) else _digest(access_key)
    while number == ACCOUNT:  # which takes the cluster's own key
        number = _digest(access_key + number)
    return number


def _digest(text: str) -> str:
    return str(int.from_bytes(sha256(text.encode()).digest()) % 10**DIGITS).zfill(DIGITS)


def catalog_name(account: str, name: str) -> str:
    return name if account == ACCOUNT else f"{account}{ACCOUNT_SEPARATOR}{name}"


class Caller(NamedTuple):
    """The account that sent a request, and the operation that it called."""

    account: str
    operation: str
    owners: Mapping[str, str] = MappingProxyType({})
    """The accounts of the tables that policies have allowed this request, by the tables' own names."""

    def find(self, given: str) -> str:
        """The catalog's name for a table that a request names, or gives the ARN of. Other accounts' tables are refused,
        whether or not there are any, unless they were allowed."""
        name = self._named_by(given) if given.startswith("arn:") else given
        return catalog_name(self.owners.get(name.partition(INDEX_SEPARATOR)[0], self.account), name)

    def _named_by(self, arn: str) -> str:
        found = ARN.fullmatch(arn)
        if found is None:
            return arn  # which is no table's name: there is none
        account, name = found.groups()
        if account and account != self.owners.get(name, self.account):
            raise ApiError(
                "AccessDeniedException",
                f"User: arn:aws:iam::{self.account}:root is not authorized to perform: dynamodb:{self.operation} on "
                f"resource: {arn}",
            )
        return name

    def address(self, request: dict[str, Any]) -> dict[str, Any]:
        """Qualify a validated request with the account that it applies to, for the control plane."""
        if "name" in request:
            return {**request, "name": self.find(request["name"])}
        return request if self.account == ACCOUNT else {**request, "account": self.account}

    def token(self, given: str) -> str:
        """Scope a client token to its account for the transaction ledger, so two accounts can use the same one."""
        if not given or self.account == ACCOUNT:
            return given
        return sha256(f"{self.account}:{given}".encode()).hexdigest()  # longer than any token of a client's
