"""Made-up histories of journeys."""

import json

from reports.rundir.history import CHANGE, JOURNEYS, QUERY, Operation

TERMS = {"source": "shop.yaml", "request": "POST /orders", "read": "GET /orders/{id}", "listed": True}
MILLISECOND = 1_000_000


def _operation(writer, op, key, value, at_ns, observed):
    times = (at_ns, at_ns, at_ns + 1000, at_ns + 1000)
    return Operation(writer, at_ns, op, JOURNEYS, key, value, None, "", "", *times, "ok", 0, None, observed)


def history_of(writes, lost=(), duplicated=(), control="0"):
    """A write each millisecond, which is read at once, and is read and listed at the end."""
    operations = [_operation("load", "read", "bsabcdef0000000001", None, 0, control)] if control else []
    keys = [f"bsabcdef{10**9 + number}" for number in range(writes)]
    for number, key in enumerate(keys):
        at_ns = number * MILLISECOND
        operations.append(_operation("load", CHANGE, key, json.dumps(["write", TERMS]), at_ns, f'{{"id": {number}}}'))
        operations.append(_operation("load", "read", key, None, at_ns + 2000, "1"))
    for number, key in enumerate(keys):
        at_ns = (writes + number) * MILLISECOND
        copies = (number not in lost) + (number in duplicated)
        operations.append(_operation("sweep", "read", key, None, at_ns, str(min(copies, 1))))
        operations.append(_operation("sweep", QUERY, key, '["list", null]', at_ns + 2000, str(copies)))
    return operations
