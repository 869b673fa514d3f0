"""The built-in load client for any DynamoDB endpoint, through botocore.

It never uses the AWS credentials of the environment.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from http import HTTPStatus
from typing import Any, ClassVar

from blackstart import Node, Replaced
from loadgen.clients.base import HTTP_HEAD, TABLE, TIMEOUT_S, Container, Greeting, Login, StoreClient

_LIST_TABLES = (
    b"X-Amz-Target: DynamoDB_20120810.ListTables\r\nContent-Type: application/x-amz-json-1.0\r\n"
    b"Content-Length: 2\r\n\r\n{}"
)
_lock = threading.Lock()
"""A session is not thread-safe."""


@cache
def _session() -> Any:
    """Shared, because each session loads the API's model again."""
    import botocore.session

    return botocore.session.get_session()


class DynamoDB(StoreClient):
    """The shipped client for DynamoDB endpoints."""

    name = "dynamodb"
    driver = "botocore.session"
    extra = "dynamodb"
    defaults: ClassVar = {"port": "8000", "user": "blackstart", "region": "us-east-1"}
    has_table = True
    images = "dynamodb-local"
    greeting = Greeting(
        b"POST /" + HTTP_HEAD + _LIST_TABLES, rb'.*("TableNames"|"__type": ?"com\.amazon)', needs_http=True
    )

    @classmethod
    def logins(cls, container: Container) -> Iterator[Login]:
        yield Login(container.variable("AWS_ACCESS_KEY_ID"), container.variable("AWS_SECRET_ACCESS_KEY"))

    def open(self, node: Node) -> None:
        from botocore.config import Config

        once = Config(retries={"total_max_attempts": 1}, connect_timeout=TIMEOUT_S, read_timeout=TIMEOUT_S, proxies={})
        with _lock:
            self.api = _session().create_client(
                "dynamodb",
                self.setting("region"),
                endpoint_url=f"http://{node.address}:{self.port}",
                aws_access_key_id=self.setting("user"),
                aws_secret_access_key=self.password or "blackstart",
                config=once,
            )
        with suppress(self.api.exceptions.ResourceInUseException):
            self.api.create_table(
                TableName=TABLE,
                KeySchema=[{"AttributeName": "k", "KeyType": "HASH"}],
                AttributeDefinitions=[{"AttributeName": "k", "AttributeType": "S"}],
                BillingMode="PAY_PER_REQUEST",
            )
        self.api.get_waiter("table_exists").wait(TableName=TABLE, WaiterConfig={"Delay": 0.2, "MaxAttempts": 25})

    def close(self) -> None:
        self.api.close()

    def is_refusal(self, error: Exception) -> bool:
        from botocore.exceptions import ClientError

        if not isinstance(error, ClientError):
            return False
        return bool(error.response["ResponseMetadata"]["HTTPStatusCode"] == HTTPStatus.BAD_REQUEST)

    def read(self, key: str) -> str | None:
        return _value(self.api.get_item(TableName=TABLE, Key={"k": {"S": key}}, ConsistentRead=True).get("Item"))

    def write(self, key: str, value: str) -> Replaced:
        return Replaced(_value(self._put(key, value, ReturnValues="ALL_OLD").get("Attributes")))

    def compare_and_set(self, key: str, expected: str, value: str) -> bool:
        try:
            self._put(key, value, ConditionExpression="v = :v", ExpressionAttributeValues={":v": {"S": expected}})
        except self.api.exceptions.ConditionalCheckFailedException:
            return False
        return True

    def _put(self, key: str, value: str, **options: Any) -> Any:
        return self.api.put_item(TableName=TABLE, Item={"k": {"S": key}, "v": {"S": value}}, **options)


def _value(item: dict[str, dict[str, str]] | None) -> str | None:
    return item["v"]["S"] if item else None
