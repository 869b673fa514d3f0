"""What is asked of etcd in the place of each DynamoDB request, through its HTTP/JSON gateway. Pure."""

from __future__ import annotations

import base64
from collections.abc import Callable
from typing import NamedTuple

from benchmarks.requests import FILLED, LONG_QUERY, TRANSACTION, Items, collection_part
from loadgen.dynamodb.translate import filler


def _text(plain: str) -> str:
    return base64.b64encode(plain.encode()).decode()


def _put(it: Items, key: str, number: int) -> str:
    return f'{{"key":"{_text(key)}","value":"{_text(filler(key, f"bench.{number}", it.item_bytes))}"}}'


def _puts(it: Items, keys: list[str], number: int) -> str:
    puts = ",".join(f'{{"request_put":{_put(it, key, number)}}}' for key in keys)
    return f'{{"success":[{puts}]}}'


def _fill_collections(it: Items, number: int) -> str:
    key, sorts = collection_part(it, number)
    return _puts(it, [f"{key}/{sort}" for sort in sorts], number)


def _collection(it: Items, number: int) -> str:
    key = it.any()
    return f'{{"key":"{_text(key + "/")}","range_end":"{_text(key + "0")}"}}'


class Request(NamedTuple):
    """``values``: how many an answer must have; None: nobody looks."""

    method: str
    body: Callable[[Items, int], str]
    values: int | None = None


REQUESTS = {
    "put": Request("put", lambda it, number: _put(it, it.any(), number)),
    "get": Request("range", lambda it, number: f'{{"key":"{_text(it.any())}"}}'),
    "query-100": Request("range", _collection, LONG_QUERY),
    "transact-write-4": Request("txn", lambda it, number: _puts(it, it.turn(TRANSACTION, number), number)),
    "transact-write-apart": Request("txn", lambda it, number: _puts(it, it.apart(number), number)),
    "batch-write-25": Request("txn", lambda it, number: _puts(it, it.several(FILLED), number)),
    "fill-collections": Request("txn", _fill_collections),
}
"""By the operation of a job. Ranges are linearizable."""


def trouble(operation: str, status: int, body: bytes) -> str | None:
    """What is wrong with an answer, or None."""
    wanted = REQUESTS[operation].values
    if status == 200 and (wanted is None or body.count(b'"value"') == wanted):
        return None
    return f"{status} {body[:200].decode('utf-8', 'replace')}"
