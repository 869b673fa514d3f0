"""An application with one flaw in most of its functions."""

import time
import uuid

from botocore.exceptions import ClientError


def charge(table):
    table.update_item(Key={"pk": "ann"}, UpdateExpression="ADD n :n", ExpressionAttributeValues={":n": 5})


def register(table):
    try:
        table.put_item(Item={"pk": str(uuid.uuid4())}, ConditionExpression="attribute_not_exists(pk)")
    except ClientError:
        register(table)


def store(table):
    table.meta.client.batch_write_item(RequestItems={table.name: [{"PutRequest": {"Item": {"pk": k}}} for k in "ab"]})


def count(table):
    return table.scan()["Count"]


def load(table, key):
    return table.get_item(Key={"pk": key})["Item"]


def load_all(table, keys):
    wanted = {table.name: {"Keys": [{"pk": key} for key in keys], "ConsistentRead": True}}
    items = table.meta.client.batch_get_item(RequestItems=wanted)["Responses"][table.name]
    by_key = {item["pk"]: item for item in items}
    return [by_key[key] for key in keys]


def remove(table, key):
    table.delete_item(Key={"pk": key}, ConditionExpression="attribute_exists(pk)")


def create(dynamodb, name="orders"):
    return dynamodb.create_table(
        TableName=name,
        KeySchema=[{"AttributeName": "pk", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": "pk", "AttributeType": "S"}],
        ProvisionedThroughput={"ReadCapacityUnits": 1, "WriteCapacityUnits": 1},
    )


def log(table):
    table.put_item(Item={"pk": str(uuid.uuid4()), "at": int(time.time())})


def save(table, item, **options):
    try:
        table.put_item(Item=item, **options)
    except ClientError:
        return False
    return True


def reserve(table, key):
    return save(table, {"pk": key}, ConditionExpression="attribute_not_exists(pk)")


def reserve_if_free(table, key):
    reserve(table, key)
