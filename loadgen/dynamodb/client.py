"""DynamoDB over raw sockets under gevent: one connection per user and endpoint, one attempt per operation.

What can happen on the way is told apart by the one question that matters to a checker, whether the operation may have
happened: :class:`NotSent` says that it certainly did not, :class:`MaybeSent` that it may have. Nothing is ever retried.
"""

from __future__ import annotations

import os
import ssl
import time
import zlib
from collections.abc import Callable, Sequence

import gevent
import gevent.socket

from blackstart._shared.aws.signing import Signer
from blackstart._shared.web.responses import BadResponse, Response, ResponseParser, uncompressed
from blackstart._shared.web.timing import Lap, untimed
from loadgen.address import Address, Diversions, Timeouts
from loadgen.dynamodb.recording import Exchange
from loadgen.transport.route import ProxyRefused, Route
from loadgen.transport.stream import SocketStream
from loadgen.transport.tls import Bytes, seconds_left

SLACK_S = 0.01
"""A request sent within this time leaves the whole timeout to the first byte: the stream can then reuse its timer."""

_diversions = Diversions(path) if (path := os.environ.get("BLACKSTART_DIVERSIONS")) else None


class NotSent(Exception):
    """No byte of the request left us: the operation did not happen. The message names the reason."""


class MaybeSent(Exception):
    """The request was sent, wholly or in part, and no proper answer came: the operation may have happened."""


class ConnectionLost(MaybeSent):
    """The endpoint reset or closed the connection in place of an answer."""

    def __init__(self) -> None:
        super().__init__("ConnectionLost")


class Connection:
    """One keep-alive connection to one endpoint; opened on first use, dropped on any trouble."""

    __slots__ = ("_ips", "_parser", "_route", "_stream", "timeouts")

    def __init__(self, address: Address, timeouts: Timeouts) -> None:
        self._route = Route(address)
        self.timeouts = timeouts
        self._ips = self._route.first_hop.ips
        self._stream: Bytes | None = None
        self._parser = ResponseParser()

    def exchange(self, request: bytes, lap: Lap = untimed) -> Response:
        """Send one request and return its answer. Raises :class:`NotSent` or :class:`MaybeSent`."""
        stream = self._ready(lap)
        timeout_s = self.timeouts.answer_s
        deadline = time.monotonic() + timeout_s
        try:
            stream.send(self._route.addressed(request), timeout_s)
            if deadline - time.monotonic() < timeout_s - SLACK_S:
                timeout_s = seconds_left(deadline)
            first = stream.receive(timeout_s)
            if first:
                lap("first_byte")
            responses = self._feed(first)
            if not responses:
                responses = self._read_on(stream, deadline)
        except TimeoutError:
            self.close()
            raise MaybeSent("AnswerTimeout") from None
        except OSError:
            self.close()
            raise ConnectionLost from None
        except BadResponse:
            self.close()
            raise MaybeSent("BadResponse") from None
        except BaseException:  # a greenlet killed in the middle must not leave an answer to the next request
            self.close()
            raise
        lap("answer")
        response = responses[0]
        if not response.keep_alive or len(responses) > 1:
            self.close()
        return _checked(response)

    def _read_on(self, stream: Bytes, deadline: float) -> list[Response]:
        """Read the rest of a partly received HTTP response; ``deadline`` bounds all reads together."""
        while True:
            responses = self._feed(stream.receive(seconds_left(deadline)))
            if responses:
                return responses

    def _feed(self, data: bytes) -> list[Response]:
        if data:
            return self._parser.feed(data)
        last = self._parser.eof()
        if last is None:
            raise ConnectionResetError("closed without an answer")
        return [last]

    def _ready(self, lap: Lap) -> Bytes:
        """Return an open connection, reconnecting if the peer closed it; nothing was sent yet, so this is no retry."""
        route = self._route
        if _diversions is not None and (ips := tuple(map(_diversions.ip_for, route.first_hop.ips))) != self._ips:
            self._ips = ips
            self.close()
        stream = self._stream
        if stream is not None:
            if stream.is_idle():
                return stream
            self.close()
        # One bound for all that comes before the request.
        deadline = time.monotonic() + self.timeouts.connect_s
        ips = self._ips
        if not ips:
            ips = _looked_up(route.first_hop, self.timeouts.connect_s).ips
            lap("lookup")
        try:
            stream = route.connect(SocketStream, ips, deadline)
            lap("connect")
            stream = route.secure(stream, deadline)
            if route.endpoint.tls:
                lap("tls")
        except ProxyRefused:
            raise NotSent("ProxyRefused") from None
        except TimeoutError:
            raise NotSent("ConnectTimeout") from None
        except ssl.SSLCertVerificationError:
            raise NotSent("CertificateRefused") from None
        except ssl.SSLError:
            raise NotSent("TlsFailed") from None
        except ConnectionRefusedError:
            raise NotSent("ConnectRefused") from None
        except OSError:
            raise NotSent("ConnectFailed") from None
        self._stream = stream
        self._parser = ResponseParser()
        return stream

    def close(self) -> None:
        if self._stream is not None:
            self._stream.close()
            self._stream = None


def _looked_up(address: Address, timeout_s: float) -> Address:
    """Resolve the address's host name without blocking other greenlets. Raises :class:`NotSent`."""
    try:
        with gevent.Timeout(timeout_s, TimeoutError):
            return address.at(gevent.socket.getaddrinfo(address.host, address.port, type=gevent.socket.SOCK_STREAM))
    except TimeoutError:
        raise NotSent("LookupTimeout") from None
    except OSError:
        raise NotSent("LookupFailed") from None


def _checked(response: Response) -> Response:
    """Verify the CRC32 of the body as it was sent, and decompress it; a corrupt response leaves the outcome unknown."""
    crc = response.headers.get("x-amz-crc32")
    if crc is not None and crc != str(zlib.crc32(response.body)):
        raise MaybeSent("ChecksumMismatch")
    if "content-encoding" not in response.headers:
        return response
    try:
        return uncompressed(response)
    except BadResponse:
        raise MaybeSent("BadResponse") from None


class LoadClient:
    """The DynamoDB client of one simulated user, with a connection and a request signer for each endpoint.

    An endpoint that lost power has forgotten all its connections without closing them. Clients that share their
    ``losses`` reconnect once one of them has lost a connection, so that not each pays for the news with a request.
    """

    __slots__ = ("_connections", "_known_losses", "_losses", "_signers")

    def __init__(
        self,
        addresses: tuple[Address, ...],
        signers: Sequence[Signer],
        timeouts: Timeouts,
        losses: list[int] | None = None,
    ) -> None:
        self._connections = [Connection(address, timeouts) for address in addresses]
        self._signers = signers
        self._losses = losses or [0] * len(addresses)
        self._known_losses = list(self._losses)

    def call(self, endpoint: int, operation: str, body: bytes, lap: Lap = untimed) -> Response:
        """One DynamoDB call, such as ``GetItem``, at one endpoint. Raises :class:`NotSent` or :class:`MaybeSent`."""
        request = self._signers[endpoint].request(operation, body, time.time())
        if self._known_losses[endpoint] != self._losses[endpoint]:
            self._known_losses[endpoint] = self._losses[endpoint]
            self.hang_up(endpoint)
        try:
            return self._connections[endpoint].exchange(request, lap)
        except ConnectionLost:
            self._losses[endpoint] += 1
            raise

    def hang_up(self, endpoint: int) -> None:
        """Close the connection; the next call reconnects."""
        self._connections[endpoint].close()

    def close(self) -> None:
        for connection in self._connections:
            connection.close()


def perform(exchange: Exchange, call: Callable[[int, str, bytes], Response]) -> None:
    """The loop for greenlets: make the attempts of one operation. ``call`` is like :meth:`LoadClient.call`."""
    while True:
        try:
            response = call(exchange.endpoint, exchange.api, exchange.body)
        except NotSent as error:
            exchange.failed("fail", str(error))
        except MaybeSent as error:
            exchange.failed("unknown", str(error))
        else:
            exchange.answered(response.status, response.body)
        if exchange.is_over:
            return
        gevent.sleep(exchange.pause_s)
        exchange.retry()


def signers_for(
    addresses: tuple[Address, ...], access_key: str, secret_key: str, region: str, session_token: str = ""
) -> tuple[Signer, ...]:
    """Create one request signer per endpoint, to be shared by all users of the process."""
    return tuple(
        Signer(access_key, secret_key, region, address.host_header, session_token=session_token)
        for address in addresses
    )
