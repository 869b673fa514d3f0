"""Decides whether an endpoint has shown itself to be DynamoDB, before which it gets none of the user's credentials.

The endpoint is asked for a table with throw-away keys. A request without any signature would not do: moto
finds the service by the signature's scope. This guards against a mistaken URL, not against a server that pretends.
"""

from __future__ import annotations

from typing import Any, Final

import msgspec

from blackstart._shared.web.responses import Response
from loadgen.address import Address, on_aws
from loadgen.dynamodb.table import error_of

QUESTION: Final = "DescribeTable"
ABOUT: Final = {"TableName": "blackstart-canaries"}
"""Whether that table exists does not matter."""
CHECKSUM: Final = "x-amz-crc32"
REFUSALS: Final = (400, 401, 403)
OF_ANOTHER_SERVICE: Final = "UnknownOperationException"


def is_known_by_name(address: Address) -> bool:
    """Whether an endpoint is AWS's DynamoDB, and so need not be asked."""
    return on_aws(address.host)


def is_from_dynamodb(response: Response, *, is_vouched_for: bool = False) -> bool:
    """Whether the response to :data:`QUESTION` is a table's description, or an error in DynamoDB's form."""
    if is_vouched_for and response.status in REFUSALS:
        return True
    try:
        answer = msgspec.json.decode(response.body, type=dict[str, Any])
    except (msgspec.MsgspecError, RecursionError):
        return CHECKSUM in response.headers  # moto refuses an unknown key in XML
    if response.status == 200:
        table = answer.get("Table")
        return isinstance(table, dict) and "TableStatus" in table
    return response.status >= 400 and error_of(answer) not in ("", OF_ANOTHER_SERVICE)
