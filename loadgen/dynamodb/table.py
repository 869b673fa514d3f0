"""Creates the DynamoDB table that the load runs on, if it is missing, and waits until it serves requests.

Blocking calls over standard sockets: the controller uses this, and it has no gevent.
"""

from __future__ import annotations

import socket
import time
from collections.abc import Mapping, Sequence
from contextlib import closing
from typing import Any

import msgspec

from blackstart._shared.aws.signing import Signer
from blackstart._shared.web.responses import BadResponse, Response, ResponseParser, uncompressed
from loadgen.address import Address
from loadgen.dynamodb.plan import PlannedOperation, key_name
from loadgen.dynamodb.schema import later_body, table_body
from loadgen.dynamodb.translate import body_of
from loadgen.profiles import profile_named
from loadgen.transport.route import Route
from loadgen.transport.tls import seconds_left

CALL_TIMEOUT_S = 5.0
PAUSE_S = 0.1
PROBES = 32
NOT_YET = ("ResourceNotFound", "ResourceInUse", "Thrott", "ThroughputExceeded")
NOT_DYNAMODB = "is not a DynamoDB response"


class TableFailed(RuntimeError):
    """Raised if the load's DynamoDB table could not be made ready; the message has the server's last answer."""


class Admin:
    """A DynamoDB client for set-up calls, which fails over between endpoints; never used for recorded traffic."""

    def __init__(
        self, endpoints: Sequence[str], access_key: str, secret_key: str, region: str, session_token: str = ""
    ) -> None:
        self.addresses = [Address.of(url) for url in endpoints]
        self._signers = [
            Signer(access_key, secret_key, region, address.host_header, session_token=session_token)
            for address in self.addresses
        ]
        self._region = region
        self._next = 0
        self.clock_offset_s = 0.0
        """How far an endpoint's clock is ahead, once it has refused a request for that."""
        self.last_response: Response | None = None
        """Also one whose body is not JSON."""

    def call(self, operation: str, body: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        """Make one API call, trying each endpoint in turn; return the status and decoded body. Raises
        :class:`TableFailed` if no endpoint answers."""
        raw, problems = msgspec.json.encode(body), []
        for _ in self.addresses:
            address, signer = self.addresses[self._next], self._signers[self._next]
            route = Route(address)
            where = address.url + (f" through {route.first_hop.url}" if route.proxy else "")
            try:
                response = _exchange(route, signer.request(operation, raw, time.time()))
                if signer.adopt_clock(response.status, response.body, response.headers.get("date", ""), time.time()):
                    self.clock_offset_s = signer.clock_offset_s
                    response = _exchange(route, signer.request(operation, raw, time.time()))
                self.last_response = response
                return response.status, msgspec.json.decode(response.body, type=dict[str, Any]) if response.body else {}
            except msgspec.MsgspecError:
                asked = f"; does it know the region {self._region}?" if response.status >= 500 else ""
                problems.append(f"{where}: HTTP {response.status} {NOT_DYNAMODB}{asked}")
            except (OSError, BadResponse) as error:
                problems.append(f"{where}: {error}")
            self._next = (self._next + 1) % len(self.addresses)
        raise TableFailed("no endpoint answered: " + "; ".join(problems))


class _BlockingStream:
    """A :class:`loadgen.transport.tls.Bytes` for a single request."""

    def __init__(self, host: str, port: int, timeout_s: float) -> None:
        self._socket = socket.create_connection((host, port), timeout_s)

    def send(self, data: bytes, timeout_s: float) -> None:
        self._socket.settimeout(timeout_s)
        self._socket.sendall(data)

    def receive(self, timeout_s: float) -> bytes:
        self._socket.settimeout(timeout_s)
        return self._socket.recv(65536)

    def is_idle(self) -> bool:
        return False

    def close(self) -> None:
        self._socket.close()


def _exchange(route: Route, request: bytes) -> Response:
    parser, hop, deadline = ResponseParser(), route.first_hop, time.monotonic() + CALL_TIMEOUT_S
    with closing(route.secure(route.connect(_BlockingStream, hop.ips or [hop.host], deadline), deadline)) as stream:
        stream.send(route.addressed(request), seconds_left(deadline))
        while data := stream.receive(seconds_left(deadline)):
            if responses := parser.feed(data):
                return uncompressed(responses[0])
    if (last := parser.eof()) is None:
        raise ConnectionError("closed without an answer")
    return uncompressed(last)


def error_of(answer: Mapping[str, Any]) -> str:
    return str(answer.get("__type", "")).rpartition("#")[2]


def described(status: int, answer: Mapping[str, Any]) -> str:
    """An answer for a message: its error and the server's explanation."""
    text = answer.get("message") or answer.get("Message") or answer.get("Table", {}).get("TableStatus") or ""
    return f"{error_of(answer) or f'HTTP {status}'}{': ' if text else ''}{text}"


def ensure_table(
    admin: Admin,
    table: str,
    *,
    partitions: int | None = None,
    units: tuple[int, int] | None = None,
    limit_s: float = 30.0,
    profile: str = "mixed",
) -> None:
    """Create ``table`` as ``profile`` needs it unless it exists, and wait until it serves.

    Raises :class:`TableFailed` at the limit, or at once where the answer says that waiting will not help.
    """
    deadline = time.monotonic() + limit_s
    body = table_body(profile_named(profile), table, partitions, units)
    _until(admin, "CreateTable", body, deadline, lambda status, answer: status == 200 or _is(answer, "ResourceInUse"))
    await_table(admin, table, deadline, profile)


def await_table(admin: Admin, table: str, deadline: float, profile: str = "mixed") -> None:
    """Wait until a table is active and every partition answers a strong read, as far as :data:`PROBES` keys tell."""
    chosen = profile_named(profile)
    _until(admin, "DescribeTable", {"TableName": table}, deadline, _active)
    for index in range(PROBES):
        probe = PlannedOperation("get", table, key_name(index), None, None)
        read = msgspec.json.decode(body_of(probe, chosen.item_bytes, indexed=chosen.indexed))
        _until(admin, "GetItem", read, deadline, lambda status, answer: status == 200)


def add_index(admin: Admin, table: str, profile: str, limit_s: float = 60.0) -> bool:
    """Add the secondary index that a profile creates under load, retrying until the request is accepted. Returns False
    if the profile has no such index. Raises :class:`TableFailed`."""
    body = later_body(profile_named(profile), table)
    if body is None:
        return False
    exists = "already exists"

    def done(status: int, answer: dict[str, Any]) -> bool:
        return status == 200 or exists in str(answer.get("message", ""))

    _until(admin, "UpdateTable", body, time.monotonic() + limit_s, done)
    return True


def _is(answer: dict[str, Any], name: str) -> bool:
    return name in error_of(answer)


def _active(status: int, answer: dict[str, Any]) -> bool:
    return status == 200 and answer.get("Table", {}).get("TableStatus") == "ACTIVE"


def _until(admin: Admin, operation: str, body: dict[str, Any], deadline: float, done: Any) -> None:
    """Retry an API call until ``done`` accepts the response. A permanent error raises at once."""
    while True:
        try:
            status, answer = admin.call(operation, body)
        except TableFailed as error:
            last = str(error)
        else:
            if done(status, answer):
                return
            last = described(status, answer)
            if status == 400 and not any(_is(answer, name) for name in NOT_YET):
                raise TableFailed(f"{operation} {body['TableName']}: {last}")
        if time.monotonic() >= deadline:
            raise TableFailed(f"{operation} {body['TableName']}: no success in time; last answer: {last}")
        time.sleep(PAUSE_S)
