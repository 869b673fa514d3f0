"""Translates the keys, items and writes of the API workload's model to DynamoDB's JSON and back. Pure."""

from __future__ import annotations

from typing import Any, Final

from cluster.explore.side_loads.api_model import Key, Row, Value, Write, WrongAnswer
from loadgen.dynamodb.schema import PARTITIONS_TAG

Json = dict[str, Any]

TABLE: Final = "api"
NAMED: Final = {"TableName": TABLE}
SHOW_FAILED: Final = {"ReturnValuesOnConditionCheckFailure": "ALL_OLD"}


def table(units: int) -> Json:
    """The CreateTable request; on demand if ``units`` is 0."""
    provisioned = {"ProvisionedThroughput": {"ReadCapacityUnits": units, "WriteCapacityUnits": units}}
    return {
        **NAMED,
        "AttributeDefinitions": [
            {"AttributeName": "pk", "AttributeType": "S"},
            {"AttributeName": "sk", "AttributeType": "N"},
        ],
        "KeySchema": [{"AttributeName": "pk", "KeyType": "HASH"}, {"AttributeName": "sk", "KeyType": "RANGE"}],
        "Tags": [{"Key": PARTITIONS_TAG, "Value": "2"}],
        **(provisioned if units else {"BillingMode": "PAY_PER_REQUEST"}),
    }


def item(key: Key, value: Value = None) -> Json:
    """An item, or only its key."""
    return {"pk": {"S": key[0]}, "sk": {"N": str(key[1])}} | ({"v": {"S": value}} if value else {})


def key_of(found: Json) -> Key:
    return found["pk"]["S"], int(found["sk"]["N"])


def value_of(key: Key, found: Json | None) -> Value:
    if found is None:
        return None
    value: Value = found.get("v", {}).get("S")
    if not value or found != item(key, value):
        raise WrongAnswer(f"{found} is no item with the key {key}")
    return value


def rows_of(items: list[Json]) -> list[Row]:
    return [(key_of(found), value_of(key_of(found), found)) for found in items]


def action(kind: str, write: Write) -> Json:
    """A ``Put``, ``Update`` or ``Delete``, as a request of its own or as part of a transaction."""
    body: Json = {"Item": item(write.key, write.value)} if kind == "Put" else {"Key": item(write.key)}
    values = {}
    if kind == "Update":
        body["UpdateExpression"] = "SET v = :new"
        values[":new"] = {"S": write.value}
    if write.conditional and write.expected:
        body["ConditionExpression"] = "v = :old"
        values[":old"] = {"S": write.expected}
    elif write.conditional:
        body["ConditionExpression"] = "attribute_not_exists(v)"
    return NAMED | SHOW_FAILED | body | ({"ExpressionAttributeValues": values} if values else {})


def batch_entry(write: Write) -> Json:
    content = item(write.key, write.value)
    return {"PutRequest": {"Item": content}} if write.value else {"DeleteRequest": {"Key": content}}


def select(key: Key) -> Json:
    return {"Statement": f"SELECT * FROM {TABLE} WHERE pk = ? AND sk = ?", "Parameters": [*item(key).values()]}


def statement(write: Write) -> Json:
    """An unconditional deletion or a conditional put in PartiQL."""
    if write.value is None:
        text = f"DELETE FROM {TABLE} WHERE pk = ? AND sk = ?"
    elif write.expected is None:
        text = f"INSERT INTO {TABLE} VALUE {{'pk': ?, 'sk': ?, 'v': '{write.value}'}}"
    else:
        text = f"UPDATE {TABLE} SET v = '{write.value}' WHERE pk = ? AND sk = ? AND v = '{write.expected}'"
    return {"Statement": text, "Parameters": [*item(write.key).values()], **SHOW_FAILED}
