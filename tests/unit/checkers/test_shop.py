"""The shop's checks, on made-up checkouts and tables."""

import json

import pytest
from msgspec.structs import replace

from cluster.gameday.checks.shop import CONFIRMED_MIN, NAMES, ORDERS, RETRIES, STOCK, check
from reports.checkers.evidence import History
from reports.rundir.history import REQUEST
from reports.rundir.locust import TABLE
from reports.rundir.shop import Order, Payment, ShopTables, Stock
from tests.helpers.report_synth import operation

DELIVERED, TOTAL = 1000, 7


class Shop:
    """Enough sound orders for a verdict, one of them retried. Each is for one candle."""

    def __init__(self, confirmed=CONFIRMED_MIN, attempts=2):
        self.requests, self.orders, self.payments, self.taken = [], [], [], 0
        for number in range(confirmed):
            self.check_out(f"sound-{number}", attempts=attempts if number == 0 else 1)

    def check_out(self, name, *, confirmed=True, attempts=1, recorded=True, orders=1, charges=1, taken=1, lines=1):
        if recorded:
            sent = {"order": name, "lines": {"candle": 1}, "total": TOTAL}
            evidence = json.dumps({**sent, "prefix": "shop", "confirmed": confirmed, "attempts": attempts})
            self.requests.append(replace(operation(REQUEST, len(self.requests), 1, 2, value=evidence), table=TABLE))
        self.orders += [Order(order=name, lines={"candle": lines}, total=TOTAL)] * orders
        if charges:
            self.payments.append(Payment(order=name, amount=charges * TOTAL, charges=charges))
        self.taken += taken

    def results(self, **changes):
        stock = Stock(sku="candle", delivered=DELIVERED, available=DELIVERED - self.taken)
        tables = replace(ShopTables(orders=self.orders, payments=self.payments, stock=[stock]), **changes)
        return {name: check(name, History(self.requests), tables).result for name in NAMES}


def failing(*names):
    return dict.fromkeys(NAMES, "ok") | dict.fromkeys(names, "failed")


NOTHING = {"orders": 0, "charges": 0, "taken": 0}
CASES = {
    "whole": ({}, ()),
    "unconfirmed and whole": ({"confirmed": False, "attempts": 3}, ()),
    "unconfirmed and absent": ({"confirmed": False, "attempts": 3, **NOTHING}, ()),
    "whole, by a buyer who was stopped": ({"recorded": False}, ()),
    "confirmed and lost": (NOTHING, (ORDERS,)),
    "without its payment": ({"charges": 0}, (ORDERS,)),
    "unconfirmed, without its payment": ({"confirmed": False, "charges": 0}, (ORDERS,)),
    "unrecorded, only paid": ({**NOTHING, "recorded": False, "charges": 1}, (ORDERS,)),
    "there twice": ({"orders": 2, "taken": 2}, (ORDERS,)),
    "with other lines": ({"lines": 2, "taken": 2}, (ORDERS,)),
    "charged twice in one attempt": ({"charges": 2}, (ORDERS,)),
    "unrecorded, charged twice": ({"recorded": False, "charges": 2}, (ORDERS,)),
    "not taken from the stock": ({"taken": 0}, (STOCK,)),
    "unconfirmed, only taken from the stock": ({**NOTHING, "confirmed": False, "taken": 1}, (STOCK,)),
    "applied by both attempts": ({"attempts": 2, "charges": 2, "taken": 2}, (STOCK, RETRIES)),
}


@pytest.mark.parametrize("case", CASES)
def test_each_fate_of_a_checkout_fails_the_checks_that_it_breaks(case):
    how, broken = CASES[case]
    shop = Shop()
    shop.check_out("odd", **how)
    assert shop.results() == failing(*broken)


def test_a_wrong_amount_fails():
    shop = Shop()
    shop.payments[5] = replace(shop.payments[5], amount=TOTAL + 1)
    assert shop.results() == failing(ORDERS)


def test_stock_that_is_gone_fails():
    assert Shop().results(stock=[]) == failing(STOCK)


def test_too_few_confirmed_orders_prove_nothing_but_a_loss_among_them_counts():
    shop = Shop(CONFIRMED_MIN - 2)
    shop.check_out("unconfirmed", confirmed=False)
    shop.check_out("confirmed")
    assert shop.results() == dict.fromkeys(NAMES, "unknown")
    shop.orders.pop()
    assert shop.results()[ORDERS] == "failed"


def test_without_a_retry_nothing_is_claimed_of_retries():
    assert Shop(attempts=1).results() == failing() | {RETRIES: "skipped"}


def test_unreadable_tables_and_foreign_evidence_prove_nothing():
    shop = Shop()
    assert shop.results(error="no answer") == dict.fromkeys(NAMES, "unknown")
    shop.requests[0] = replace(shop.requests[0], value='{"basket": 1}')
    assert shop.results() == dict.fromkeys(NAMES, "unknown")
