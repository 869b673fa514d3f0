"""A shop on DynamoDB: visitors browse a catalogue, buyers fill carts and check out, and a back office imports prices.

    locust -f shop.py --host http://127.0.0.1:8000 --users 90

Credentials and the region come from where boto3 looks for them. The shop creates five tables under a prefix of its own,
touches no others, and deletes them when Locust quits. It needs only Locust and boto3.
"""

from __future__ import annotations

from locust import LoadTestShape, SequentialTaskSet, User, between, events, task  # isort: skip  # it patches ssl

import logging
import math
import random
import secrets
import sys
import time
from argparse import ArgumentParser
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from functools import cache
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from locust.runners import WorkerRunner

VALIDATED_AS = "shop"
"""With this line, a game day checks the tables against the evidence of each checkout."""

PEAK_USERS = 90
NIGHT_SHARE = 0.6
DAY_S = 120
SKUS = [f"sku-{number:03}" for number in range(120)]
POPULARITY = [1 / rank for rank in range(1, len(SKUS) + 1)]
CATEGORIES = ["books", "garden", "kitchen", "music", "sports", "toys"]
DELIVERED = 1_000_000
CART_LIFE_S = 60
BATCH_ITEMS = 25
ATTEMPTS = 3
IMPATIENT = Config(
    connect_timeout=1,
    read_timeout=2,
    retries={"mode": "standard", "total_max_attempts": ATTEMPTS},
    max_pool_connections=1000,
)
PATIENT = Config(retries={"mode": "standard", "total_max_attempts": 5})
CONTENTION = ("ConditionalCheckFailedException", "TransactionCanceledException")
"""The right answers of a healthy database to two users who want the same item."""

Json = dict[str, Any]


# The tables.


def key_schema(*names: str) -> list[Json]:
    return [{"AttributeName": name, "KeyType": kind} for name, kind in zip(names, ("HASH", "RANGE"), strict=False)]


def attributes(**types: str) -> list[Json]:
    return [{"AttributeName": name, "AttributeType": kind} for name, kind in types.items()]


def index(name: str, keys: list[Json], *shown: str) -> list[Json]:
    projection = {"ProjectionType": "INCLUDE", "NonKeyAttributes": list(shown)}
    return [{"IndexName": name, "KeySchema": keys, "Projection": projection}]


TABLES = {
    "catalogue": {
        "KeySchema": key_schema("sku", "part"),
        "AttributeDefinitions": attributes(sku="S", part="S", category="S", price="N"),
        "GlobalSecondaryIndexes": index("by-category", key_schema("category", "price"), "title"),
    },
    "stock": {"KeySchema": key_schema("sku"), "AttributeDefinitions": attributes(sku="S")},
    "carts": {"KeySchema": key_schema("visit"), "AttributeDefinitions": attributes(visit="S")},
    "orders": {
        "KeySchema": key_schema("order"),
        "AttributeDefinitions": attributes(order="S", customer="S", placed="N"),
        "GlobalSecondaryIndexes": index("by-customer", key_schema("customer", "placed"), "total"),
    },
    "payments": {"KeySchema": key_schema("order"), "AttributeDefinitions": attributes(order="S")},
}


@cache
def connect(host: str, config: Config) -> Any:
    """One client for all users of a process. That of a resource takes and returns plain Python values."""
    return boto3.resource("dynamodb", endpoint_url=host, config=config).meta.client


def product(sku: str) -> Json:
    """A product at today's price. Most descriptions are short, and one in forty is a manual of 100 KB."""
    number = SKUS.index(sku)
    size = 200 * 2 ** (number % 6)
    if number % 40 == 39:
        size = 100_000
    return {
        "sku": sku,
        "part": "details",
        "title": f"Product {number}",
        "category": CATEGORIES[number % len(CATEGORIES)],
        "price": random.randrange(100, 10_000),
        "description": secrets.token_hex(size // 2),
    }


def review(sku: str, number: int) -> Json:
    """The shop's smallest item, of about 100 bytes."""
    return {"sku": sku, "part": f"review-{number}", "stars": random.randint(1, 5), "text": secrets.token_hex(35)}


def put_all(send: Callable[..., Json], table: str, items: list[Json]) -> None:
    """Write in batches through ``send``, and send again what DynamoDB has left unprocessed."""
    pending = [{"PutRequest": {"Item": item}} for item in items]
    while pending:
        batch, pending = pending[:BATCH_ITEMS], pending[BATCH_ITEMS:]
        unprocessed = send(RequestItems={table: batch})["UnprocessedItems"].get(table, [])
        if unprocessed:
            pending += unprocessed
            time.sleep(0.2)


def await_table(client: Any, table: str) -> None:
    client.get_waiter("table_exists").wait(TableName=table, WaiterConfig={"Delay": 1})


def delete_table(client: Any, table: str) -> None:
    await_table(client, table)  # one that is still being created cannot be deleted
    client.delete_table(TableName=table)


def open_shop(client: Any, prefix: str, closing: ExitStack) -> None:
    """Create and fill the tables. A table that exists is an error, so only the shop's own are ever deleted."""
    for name, definition in TABLES.items():
        client.create_table(TableName=f"{prefix}-{name}", BillingMode="PAY_PER_REQUEST", **definition)
        closing.callback(delete_table, client, f"{prefix}-{name}")
    for name in TABLES:
        await_table(client, f"{prefix}-{name}")
    expiry = {"Enabled": True, "AttributeName": "expires"}
    client.update_time_to_live(TableName=f"{prefix}-carts", TimeToLiveSpecification=expiry)
    reviews = [review(sku, number) for sku in SKUS for number in range(3)]
    put_all(client.batch_write_item, f"{prefix}-catalogue", [*map(product, SKUS), *reviews])
    stock = [{"sku": sku, "delivered": DELIVERED, "available": DELIVERED} for sku in SKUS]
    put_all(client.batch_write_item, f"{prefix}-stock", stock)


@events.init_command_line_parser.add_listener
def add_options(parser: ArgumentParser) -> None:
    # Locust hands the master's value to the workers.
    parser.add_argument("--table-prefix", default=f"shop-{secrets.token_hex(3)}", help="of the tables that it creates")


@events.init.add_listener
def set_up(environment: Any, **_: Any) -> None:
    if isinstance(environment.runner, WorkerRunner):
        return
    if not environment.host:
        sys.exit("The shop creates tables and writes to them. Say where: --host http://127.0.0.1:8000")
    prefix = environment.parsed_options.table_prefix
    with ExitStack() as closing:
        try:
            open_shop(connect(environment.host, PATIENT), prefix, closing)
        except (BotoCoreError, ClientError) as error:
            sys.exit(f"The shop cannot create its tables {prefix}-* at {environment.host}: {error}")
        close_shop = closing.pop_all().close
    environment.events.quit.add_listener(lambda **_: close_shop())
    logging.info("The shop's tables are %s-*", prefix)


# The users.


class ShopUser(User):
    abstract = True

    def table(self, name: str) -> str:
        return f"{self.environment.parsed_options.table_prefix}-{name}"

    def table_in(self, parameters: Json) -> str:
        """The table whose alarm a call counts for, without the prefix. A checkout's transaction counts as an order."""
        tables = [parameters["TableName"]] if "TableName" in parameters else parameters.get("RequestItems", ["orders"])
        return str(next(iter(tables))).removeprefix(self.table(""))

    def call(self, name: str, operation: str, evidence: Json | None = None, **parameters: Any) -> Json | None:
        """Call DynamoDB, and count the call with its retries under the task's ``name``. None unless it succeeded."""
        began = time.perf_counter()
        answer = failure = None
        metadata: Json = {}
        try:
            answer = getattr(connect(self.host, IMPATIENT), operation)(**parameters)
            metadata = answer["ResponseMetadata"]
        except ClientError as error:
            metadata = error.response["ResponseMetadata"]
            if error.response["Error"]["Code"] not in CONTENTION:
                failure = error
        except BotoCoreError as error:
            failure = error
        context: Json = {"table": self.table_in(parameters)}
        if evidence is not None:
            attempts = metadata.get("RetryAttempts", ATTEMPTS - 1) + 1
            context["evidence"] = {**evidence, "confirmed": answer is not None, "attempts": attempts}
        self.environment.events.request.fire(
            request_type=operation,
            name=name,
            response_time=1000 * (time.perf_counter() - began),
            response_length=int(metadata.get("HTTPHeaders", {}).get("content-length", 0)),
            exception=failure,
            context=context,
        )
        return answer

    def list_category(self) -> None:
        self.call(
            "list a category",
            "query",
            TableName=self.table("catalogue"),
            IndexName="by-category",
            KeyConditionExpression="category = :category",
            ExpressionAttributeValues={":category": random.choice(CATEGORIES)},
            Limit=10,
        )

    def view_product(self) -> Json | None:
        """Read a product with its reviews, and three recommendations. Returns the product."""
        sku, *recommended = random.choices(SKUS, POPULARITY, k=4)
        page = self.call(
            "view a product",
            "query",
            TableName=self.table("catalogue"),
            KeyConditionExpression="sku = :sku",
            ExpressionAttributeValues={":sku": sku},
        )
        keys = [{"sku": other, "part": "details"} for other in set(recommended)]
        wanted = {"Keys": keys, "ProjectionExpression": "sku, title, price"}
        self.call("view a product", "batch_get_item", RequestItems={self.table("catalogue"): wanted})
        if page is None:
            return None
        return dict(page["Items"][0])


class Visitor(ShopUser):
    """Looks around, and buys nothing."""

    weight = 3
    wait_time = between(0.3, 1.0)

    @task(2)
    def list_a_category(self) -> None:
        self.list_category()

    @task(3)
    def view_a_product(self) -> None:
        self.view_product()


class Visit(SequentialTaskSet):
    """A buyer's session, from the catalogue to the list of orders. One cart in five is abandoned, and expires."""

    user: Buyer

    @task
    def arrive(self) -> None:
        self.cart_key = {"visit": secrets.token_hex(8)}
        self.version = 0
        self.lines: Counter[str] = Counter()
        self.total = 0
        self.user.list_category()

    @task(2)
    def add_to_cart(self) -> None:
        chosen = self.user.view_product()
        if chosen is None:
            return
        lines = self.lines + Counter([chosen["sku"]])
        # If the SDK repeats an update that has worked, its condition fails, and nothing is added twice.
        saved = self.user.call(
            "add to the cart",
            "update_item",
            TableName=self.user.table("carts"),
            Key=self.cart_key,
            UpdateExpression="SET contents = :contents, expires = :expires ADD version :one",
            ConditionExpression="attribute_not_exists(version) OR version = :version",
            ExpressionAttributeValues={
                ":contents": dict(lines),
                ":expires": int(time.time()) + CART_LIFE_S,
                ":one": 1,
                ":version": self.version,
            },
        )
        if saved is not None:
            self.lines = lines
            self.total += int(chosen["price"])
            self.version += 1

    @task
    def check_out(self) -> None:
        if not self.lines or random.random() < 0.2:
            return
        order = {"order": secrets.token_hex(8), "lines": dict(self.lines), "total": self.total}
        placed = {**order, "customer": self.user.customer, "placed": int(time.time())}
        actions = [self.take_from_stock(sku, quantity) for sku, quantity in self.lines.items()]
        actions.append({"Put": {"TableName": self.user.table("orders"), "Item": placed}})
        actions.append(self.charge(order))
        # boto3 adds a ClientRequestToken, with which DynamoDB applies a repeated transaction only once.
        evidence = {**order, "prefix": self.user.environment.parsed_options.table_prefix}
        if self.user.call("check out", "transact_write_items", evidence, TransactItems=actions) is not None:
            self.user.call("check out", "delete_item", TableName=self.user.table("carts"), Key=self.cart_key)

    def take_from_stock(self, sku: str, quantity: int) -> Json:
        update = {
            "TableName": self.user.table("stock"),
            "Key": {"sku": sku},
            "UpdateExpression": "SET available = available - :quantity",
            "ConditionExpression": "available >= :quantity",
            "ExpressionAttributeValues": {":quantity": quantity},
        }
        return {"Update": update}

    def charge(self, order: Json) -> Json:
        update = {
            "TableName": self.user.table("payments"),
            "Key": {"order": order["order"]},
            "UpdateExpression": "ADD amount :total, charges :one",
            "ExpressionAttributeValues": {":total": order["total"], ":one": 1},
        }
        return {"Update": update}

    @task
    def list_orders(self) -> None:
        self.user.call(
            "list own orders",
            "query",
            TableName=self.user.table("orders"),
            IndexName="by-customer",
            KeyConditionExpression="customer = :customer",
            ExpressionAttributeValues={":customer": self.user.customer},
            ScanIndexForward=False,
            Limit=5,
        )


class Buyer(ShopUser):
    """A customer who comes back for one visit after another."""

    weight = 2
    wait_time = between(0.3, 1.0)
    tasks = [Visit]  # noqa: RUF012

    def on_start(self) -> None:
        self.customer = secrets.token_hex(4)


class BackOffice(ShopUser):
    """Reports on the orders, and imports a supplier's prices."""

    fixed_count = 1
    wait_time = between(2, 4)

    @task
    def work(self) -> None:
        self.import_prices()
        self.report_on_orders()

    def report_on_orders(self) -> None:
        # One segment a time keeps the report short, however many orders there are.
        scan: Json = {
            "TableName": self.table("orders"),
            "Segment": random.randrange(8),
            "TotalSegments": 8,
            "Limit": 100,
        }
        while (page := self.call("report on orders", "scan", **scan)) and "LastEvaluatedKey" in page:
            scan["ExclusiveStartKey"] = page["LastEvaluatedKey"]

    def import_prices(self) -> None:
        def send(**parameters: Any) -> Json:
            # A batch that fails waits for the next import.
            return self.call("import prices", "batch_write_item", **parameters) or {"UnprocessedItems": {}}

        put_all(send, self.table("catalogue"), [*map(product, random.sample(SKUS, 40))])


class CompressedDay(LoadTestShape):
    """A day in two minutes, again and again. It begins in the morning, and ``--users`` shop at its peak."""

    use_common_options = True
    runner: Any

    def tick(self) -> tuple[int, float] | None:
        options = self.runner.environment.parsed_options
        if options.run_time and self.get_run_time() >= options.run_time:
            return None
        daylight = (1 + math.sin(2 * math.pi * self.get_run_time() / DAY_S)) / 2
        share = NIGHT_SHARE + (1 - NIGHT_SHARE) * daylight
        peak = options.num_users or PEAK_USERS
        return math.ceil(share * peak), peak / 3
