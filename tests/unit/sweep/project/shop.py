"""An application with one flaw in each function but the last."""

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


def log(table):
    table.put_item(Item={"pk": str(uuid.uuid4()), "at": int(time.time())})
