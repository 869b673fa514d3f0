"""The log of the calls that applications made to an embedded cluster. An SDK's retries belong to their call."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Sequence
from typing import Final, NamedTuple

from cluster.wire.http import Request

CALL_ID: Final = "amz-sdk-invocation-id"
CALLS_MAX: Final = 20_000
REQUEST_BYTES_MAX: Final = 600


class LoggedCall(NamedTuple):
    serial: int
    access_key: str
    id: str
    operation: str
    request: str


class CallLog:
    """The latest calls at all routers, in order of arrival."""

    def __init__(self) -> None:
        self.serial = 0
        """That of the latest call."""
        self._calls: OrderedDict[str, LoggedCall] = OrderedDict()

    def note(self, access_key: str, request: Request) -> None:
        """Log a request, and give it a call id if its client sent none."""
        call = request.headers.setdefault(CALL_ID, f"call-{self.serial + 1}")
        if call not in self._calls:
            self.serial += 1
            operation = request.headers.get("x-amz-target", "").rpartition(".")[2]
            shown = request.body[:REQUEST_BYTES_MAX].decode(errors="replace")
            self._calls[call] = LoggedCall(self.serial, access_key, call, operation, shown)
        if len(self._calls) > CALLS_MAX:
            self._calls.popitem(last=False)

    def of(self, access_key: str, operations: Sequence[str] = (), after: int = 0) -> list[LoggedCall]:
        """The calls after a serial number. An empty key or list of operations matches all."""
        calls = (call for call in self._calls.values() if call.serial > after and access_key in ("", call.access_key))
        return [call for call in calls if not operations or call.operation in operations]

    def forget(self, access_key: str) -> None:
        for call in self.of(access_key):
            del self._calls[call.id]
