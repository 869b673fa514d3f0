"""An application whose inner function leaves a failed condition to its caller."""


def take(table):
    table.put_item(Item={"pk": "lock"}, ConditionExpression="attribute_not_exists(pk)")


def try_to_take(table):
    try:
        take(table)
    except table.meta.client.exceptions.ConditionalCheckFailedException:
        return False
    return True
