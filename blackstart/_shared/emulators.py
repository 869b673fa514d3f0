"""Gives suites that were written for an emulator of DynamoDB what they rely on.

With moto and with DynamoDB Local, changes of tables and indexes are complete at once, small provisioned tables are not
throttled, and ``ItemCount`` is current. With moto this holds inside ``mock_aws``, and tables disappear when it resets
its data. It goes on serving the other services: it ignores requests to loopback, so DynamoDB's reach the cluster.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any, Final

import pytest

from blackstart._shared.aws.takeover import local_port

if TYPE_CHECKING:
    from blackstart.testing import Database

CHANGES: Final = ("CreateTable", "UpdateTable", "DeleteTable", "UpdateTimeToLive")
HEADROOM: Final = 900
"""Capacity units that are added to requests and subtracted from responses. A small table still has one partition."""


class Emulators:
    """Makes the database that clients currently reach behave like the emulator that it replaces."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self.database: Database | None = None
        self.resets = True
        """False while a fixture of ours decides how long tables live."""
        self._patch = patch
        self._follows_moto = self._follows_calls = False
        self._replaces_local = False
        self._has_padded = False
        self._created: set[str] = set()
        """Tables that were last created under moto. Kept after a reset, since a snapshot may bring them back."""

    def replace_dynamodb_local(self) -> None:
        self._replaces_local = True
        if find_spec("botocore") is not None:
            self._follow_calls()

    def attach(self) -> None:
        """Hook into moto and botocore, if the suite has imported moto by now."""
        mock = getattr(sys.modules.get("moto.core.models"), "MockAWS", None)
        if mock is None or self._follows_moto:
            return
        self._follows_moto = True
        self._follow_calls()
        if hasattr(sys.modules["moto.core.models"], "BaseMockAWS"):
            self._follow_moto_4(mock)
            return
        reset = mock.reset

        def reset_both(instance: object) -> None:
            reset(instance)
            self._reset()

        self._patch.setattr(mock, "reset", reset_both)

    def _follow_moto_4(self, mock: Any) -> None:
        """It has a mock for each service, which forgets its data as it starts and stops, unless it is told not to."""
        start, stop = mock.start, mock.stop

        def reset_if_ours(instance: Any) -> None:
            if getattr(instance.backends, "service_name", "dynamodb") == "dynamodb":
                self._reset()

        def start_both(instance: Any, reset: bool = True) -> None:
            start(instance, reset)
            if reset:
                reset_if_ours(instance)

        def stop_both(instance: Any, *arguments: bool, **options: bool) -> None:
            stop(instance, *arguments, **options)
            removes_data = all([*arguments, *options.values()])
            if removes_data and not type(instance).nested_count:
                reset_if_ours(instance)

        self._patch.setattr(mock, "start", start_both)
        self._patch.setattr(mock, "stop", stop_both)

    def _follow_calls(self) -> None:
        if self._follows_calls:
            return
        from botocore.client import BaseClient

        self._follows_calls = True
        call = BaseClient._make_api_call

        def call_either(client: Any, operation_name: str, api_params: dict[str, Any]) -> Any:
            if self.database is None or local_port(client.meta.endpoint_url) != local_port(self.database.endpoint):
                return call(client, operation_name, api_params)
            if operation_name == "CreateTable":  # beforehand, since a call that fails may still take effect
                new = {str(api_params.get("TableName"))} - set(self.database.settle())
                self._created = self._created | new if self.active else self._created - new
            send = partial(call, client, operation_name)
            if not (self.active or self._replaces_local):
                return send(api_params)
            if self.active and operation_name == "CreateTable":
                api_params = _completed_as_by_moto(api_params)
            self._has_padded = True
            return _call_as_emulator(self.database, send, operation_name, api_params)

        self._patch.setattr(BaseClient, "_make_api_call", call_either)

    def as_sent(self, request: str) -> str:
        """The text of a request that the database has received, without the units that were added here."""

        def unpadded(found: re.Match[str]) -> str:
            return str(int(found[0]) - HEADROOM) if int(found[0]) > HEADROOM else found[0]

        return re.sub(r'(?<=CapacityUnits": )\d+', unpadded, request) if self._has_padded else request

    @property
    def active(self) -> bool:
        """Whether a ``mock_aws`` is in force."""
        models = sys.modules.get("moto.core.models")
        return bool(models and models.botocore_stubber.enabled)

    def _reset(self) -> None:
        """Drop only the tables that were created under moto, which a suite may use for other services alone."""
        if not self.resets or self.database is None:
            return
        names = set(self.database.settle())
        if not names & self._created:
            return
        kept = names - self._created
        tables = self.database.snapshot() if kept else {}
        self.database.restore({name: table for name, table in tables.items() if name not in self._created})


def _call_as_emulator(database: Database, send: Callable[[Any], Any], operation: str, request: dict[str, Any]) -> Any:
    if "IndexName" in request:
        database.settle()
    if operation not in (*CHANGES, "DescribeTable"):
        return send(request)
    answer = _with_units(send(_with_units(request, HEADROOM)), -HEADROOM)
    if operation in CHANGES:
        database.settle()
    if operation == "CreateTable" and "TableDescription" in answer:  # a stubbed answer may be empty
        answer["TableDescription"]["TableStatus"] = "ACTIVE"
    if operation == "DescribeTable" and "Table" in answer and not database.faults_injected:
        _count_items(database, answer["Table"])
    return answer


def _completed_as_by_moto(table: dict[str, Any]) -> dict[str, Any]:
    """A CreateTable request with the parts of its global indexes that AWS demands and moto does not."""
    if "GlobalSecondaryIndexes" not in table:
        return table
    indexes = []
    for given in table["GlobalSecondaryIndexes"]:
        index = dict(given)
        if "ProvisionedThroughput" in table and "BillingMode" not in table:
            index.setdefault("ProvisionedThroughput", table["ProvisionedThroughput"])
        if index.get("Projection") == {"ProjectionType": "INCLUDE"}:
            index["Projection"] = {"ProjectionType": "KEYS_ONLY"}
        indexes.append(index)
    return table | {"GlobalSecondaryIndexes": indexes}


def _count_items(database: Database, description: dict[str, Any]) -> None:
    from blackstart.testing import BlackstartError

    with suppress(BlackstartError, KeyError):  # too much for a snapshot, or a table that is going
        description["ItemCount"] = len(database.snapshot()[description["TableName"]].get("items", ()))


def _with_units(value: Any, more: int) -> Any:
    """A copy of a request or response with more provisioned units. Zero, which means on demand, stays zero."""
    if isinstance(value, list):
        return [_with_units(each, more) for each in value]
    if not isinstance(value, dict):
        return value
    units = {name: it for name, it in value.items() if name.endswith("CapacityUnits") and isinstance(it, int)}
    copy = {name: _with_units(each, more) for name, each in value.items()}
    return copy | {name: it + more for name, it in units.items() if min(it, it + more) > 0}
