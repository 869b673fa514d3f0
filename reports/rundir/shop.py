"""The shop's evidence: its checkouts in the history, and ``shop.json`` with its tables after the load."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from reports.rundir.history import Operation
from reports.rundir.locust import is_its_table

ORDERS = "shop_orders"
"""The name of the check that holds the orders against the checkouts."""


class Order(msgspec.Struct, frozen=True, kw_only=True):
    order: str
    lines: dict[str, int]
    """The quantity of each product."""
    total: int


class Checkout(Order, frozen=True, kw_only=True):
    """An order as its buyer sent it, to the tables that begin with ``prefix``. ``attempts`` are the SDK's."""

    prefix: str
    confirmed: bool
    attempts: int


class Payment(msgspec.Struct, frozen=True, kw_only=True):
    """Each application of a checkout adds its total to ``amount``, and 1 to ``charges``."""

    order: str
    amount: int
    charges: int


class Stock(msgspec.Struct, frozen=True, kw_only=True):
    sku: str
    delivered: int
    available: int


class ShopTables(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of ``shop.json``. ``error``, if set, says why the tables could not be read."""

    schema: int = 1
    orders: list[Order] = []
    payments: list[Payment] = []
    stock: list[Stock] = []
    error: str | None = None


def checkouts_in(operations: Iterable[Operation]) -> list[tuple[Operation, Checkout]]:
    """Raises :class:`msgspec.ValidationError` for evidence that is not a checkout's."""
    requests = [operation for operation in operations if is_its_table(operation.table)]
    return [(request, msgspec.json.decode(request.value, type=Checkout)) for request in requests if request.value]
