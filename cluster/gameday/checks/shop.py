"""The shop's checks: its tables after the load, held against the checkouts that its buyers recorded.

A checkout is one transaction that takes its lines from the stock, puts the order, and adds a charge to its payment.
Only its client token keeps a repeated one from applying twice. The check ``indexes`` covers the shop's indexes.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

import msgspec

from reports.checkers.evidence import Check, History, conclude, finding
from reports.phrases import counted, every
from reports.rundir import CheckResult, Finding, Operation, RunDir
from reports.rundir.shop import ORDERS, Checkout, Order, Payment, ShopTables, checkouts_in

STOCK, RETRIES = "shop_stock", "shop_retries"
NAMES = (ORDERS, STOCK, RETRIES)
CONFIRMED_MIN = 100
"""Fewer confirmed orders have met too little of a game day to prove anything."""

Checkouts = Sequence[tuple[Operation, Checkout]]


class Violation(NamedTuple):
    what: str
    request: Operation | None = None
    """The checkout, if one was recorded. A buyer who was stopped in the middle of one has recorded none."""


class Examined(NamedTuple):
    """What one check has looked at and found, and its sentence for finding nothing."""

    looked_at: int
    violations: list[Violation]
    fine: str


def examine_orders(checkouts: Checkouts, tables: ShopTables) -> Examined:
    orders = {order.order: order for order in tables.orders}
    payments = {payment.order: payment for payment in tables.payments}
    recorded = {checkout.order: (request, checkout) for request, checkout in checkouts}
    violations = []
    for name in recorded | orders | payments:
        request, checkout = recorded.get(name, (None, None))
        if problem := _problem_of(checkout, orders.get(name), payments.get(name)):
            violations.append(Violation(f"order {name} {problem}", request))
    for name, copies in Counter(order.order for order in tables.orders).items():
        if copies > 1:
            violations.append(Violation(f"order {name} is there {copies} times"))
    confirmed = sum(checkout.confirmed for _, checkout in checkouts)
    fine = f"{every(confirmed, 'confirmed order is', 'confirmed orders are')} there once, each with its payment"
    if unconfirmed := len(checkouts) - confirmed:
        placed = sum(checkout.order in orders and not checkout.confirmed for _, checkout in checkouts)
        fine += f"; of {unconfirmed:,} unconfirmed, {placed:,} went through whole and the others not at all"
    return Examined(len(checkouts), violations, fine)


def _problem_of(checkout: Checkout | None, order: Order | None, payment: Payment | None) -> str:
    if order is None and payment is None:
        if checkout is not None and checkout.confirmed:
            return "was confirmed, and is lost"
        return ""
    if order is None:
        return "was paid for, but is missing"
    if payment is None:
        return "has no payment"
    if checkout is not None and (order.lines, order.total) != (checkout.lines, checkout.total):
        return "is not what its buyer ordered"
    if payment.amount != payment.charges * order.total:
        return f"costs {order.total}, but {counted(payment.charges, 'charge')} took {payment.amount}"
    is_retried = checkout is not None and checkout.attempts > 1
    if payment.charges != 1 and not is_retried:  # the check of retries has the others
        return f"was charged {payment.charges} times"
    return ""


def examine_stock(checkouts: Checkouts, tables: ShopTables) -> Examined:
    sold: Counter[str] = Counter()
    for order in tables.orders:
        sold.update(order.lines)
    fine = f"stock plus sales is what was delivered, for {every(len(tables.stock), 'product')}"
    return Examined(len(tables.stock), list(_imbalances(sold, tables)), f"{fine} and {sold.total():,} items sold")


def _imbalances(sold: Counter[str], tables: ShopTables) -> Iterator[Violation]:
    for stock in tables.stock:
        taken = stock.delivered - stock.available
        if taken != sold[stock.sku]:
            yield Violation(f"{taken:,} of {stock.sku} left the stock, but the orders have {sold[stock.sku]:,}")
    for sku in sorted(sold.keys() - {stock.sku for stock in tables.stock}):
        yield Violation(f"{sku} was sold, but its stock is gone")


def examine_retries(checkouts: Checkouts, tables: ShopTables) -> Examined:
    charges = {payment.order: payment.charges for payment in tables.payments}
    retried = [(request, checkout) for request, checkout in checkouts if checkout.attempts > 1]
    violations = []
    for request, checkout in retried:
        if (times := charges.get(checkout.order, 1)) != 1:
            what = f"order {checkout.order} was charged {times} times in {checkout.attempts} attempts"
            violations.append(Violation(what, request))
    fine = f"the SDK retried {counted(len(retried), 'checkout')}, and none was applied twice"
    return Examined(len(retried), violations, fine)


EXAMINATIONS: dict[str, Callable[[Checkouts, ShopTables], Examined]] = {
    ORDERS: examine_orders,
    STOCK: examine_stock,
    RETRIES: examine_retries,
}


def has_violations(checkouts: Checkouts, tables: ShopTables) -> bool:
    return tables.error is None and any(examine(checkouts, tables).violations for examine in EXAMINATIONS.values())


def check_run(name: str, run: RunDir, history: History) -> CheckResult:
    return check(name, history, run.read_shop())


def check(name: str, history: History, tables: ShopTables | None) -> CheckResult:
    try:
        checkouts = checkouts_in(history.operations)
    except msgspec.ValidationError as error:
        return CheckResult(name=name, result="unknown", why=f"the evidence of a checkout is not the shop's: {error}")
    confirmed = sum(checkout.confirmed for _, checkout in checkouts)
    unsure = ""
    if confirmed < CONFIRMED_MIN:
        too_few = f"only {counted(confirmed, 'order was', 'orders were')} confirmed, and {CONFIRMED_MIN} are needed"
        unsure = f"{too_few}: play for longer, or raise load.locust-users"
    if tables is None:
        return CheckResult(name=name, result="unknown", why=unsure or "the shop's tables were not read")
    if tables.error is not None:
        return CheckResult(name=name, result="unknown", why=tables.error)
    examined = EXAMINATIONS[name](checkouts, tables)
    if name == RETRIES and not (examined.looked_at or unsure or history.problems):
        return CheckResult(name=name, result="skipped", why="the SDK retried no checkout")
    findings = [_finding(violation, history.start_ns) for violation in examined.violations]

    def bad(count: int) -> str:
        return f"{counted(count, 'violation')}: {examined.violations[0].what}"

    return conclude(name, history, examined.looked_at, findings, unsure=unsure, fine=examined.fine, bad=bad)


def _finding(violation: Violation, start_ns: int) -> Finding:
    if violation.request is None:
        return {"what": violation.what}
    return finding(violation.what, violation.request, start_ns)


ORDERS_CHECK = Check(
    partial(check_run, ORDERS),
    title="Every confirmed order is there once, with its payment",
    meaning="An order that was not confirmed is there whole or not at all.",
    failure="the shop's orders and payments do not match its checkouts",
    proof="every confirmed order is there with its payment",
    validates="checkout",
)
STOCK_CHECK = Check(
    partial(check_run, STOCK),
    title="Stock plus sales is constant",
    failure="the shop's stock does not match its sales",
    validates="stock item",
)
RETRIES_CHECK = Check(
    partial(check_run, RETRIES),
    title="A retried transaction applies once",
    meaning="The SDK repeats a checkout with the same client token. A plain update has none, and may apply twice.",
    failure="retried checkouts were applied twice",
    validates="retried transaction",
)
