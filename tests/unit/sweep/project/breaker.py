"""A circuit breaker that never closes again, and tests that run before and after it has opened."""

import shop
from botocore.exceptions import ClientError

pytest_plugins = ["swept"]  # for its table
errors = []


def lock(orders):
    if errors:
        raise RuntimeError("the breaker is open")
    try:
        orders.put_item(Item={"pk": "lock"}, ConditionExpression="attribute_not_exists(pk)")
    except ClientError as error:
        errors.append(error)


def test_fails_anyway():
    raise ValueError


def test_opens_the_breaker(table):
    lock(table)


def test_meets_the_open_breaker(table):
    lock(table)


def test_has_a_flaw_of_its_own(table):
    shop.charge(table)
