"""TLS over any stream of bytes, so that the caller chooses how to wait for I/O.

Certificates are checked against the machine's authorities, or the bundle that AWS's tools would use.
"""

from __future__ import annotations

import os
import ssl
import time
from functools import cache
from typing import Final, Protocol

from blackstart._shared.aws.profile import current_profile
from blackstart._shared.web.authorities import trusting

READ_BYTES: Final = 65536


class Bytes(Protocol):
    """A connected stream; see :class:`loadgen.transport.stream.SocketStream`."""

    def send(self, data: bytes, timeout_s: float) -> None: ...
    def receive(self, timeout_s: float) -> bytes: ...
    def is_idle(self) -> bool: ...
    def close(self) -> None: ...


@cache
def context() -> ssl.SSLContext:
    """TLS context with the trusted CAs. Raises :class:`OSError` if their bundle cannot be read."""
    bundle = os.getenv("AWS_CA_BUNDLE") or current_profile().get("ca_bundle") or os.getenv("REQUESTS_CA_BUNDLE")
    try:
        made = trusting(os.path.expanduser(bundle) if bundle else None)
    except OSError as error:
        raise OSError(f"the CA bundle {bundle} cannot be read: {error.strerror}") from error
    # Early releases of Python 3.11 take a connection that was cut for one that was closed.
    made.options &= ~getattr(ssl, "OP_IGNORE_UNEXPECTED_EOF", 0)
    return made


class TlsStream:
    """Wraps a byte stream in TLS. Every wait is bounded and raises :class:`TimeoutError`."""

    __slots__ = ("_incoming", "_outgoing", "_stream", "_tls")

    def __init__(self, stream: Bytes, host: str, timeout_s: float) -> None:
        """Perform the TLS handshake. On failure, close the stream and raise :class:`OSError` (such as ``SSLError``)."""
        self._stream = stream
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        deadline = time.monotonic() + timeout_s
        try:
            self._tls = context().wrap_bio(self._incoming, self._outgoing, server_hostname=host)
            while True:
                try:
                    self._tls.do_handshake()
                    break
                except ssl.SSLWantReadError:
                    self._await(deadline)
            self._flush(deadline)
        except BaseException:
            stream.close()
            raise

    def send(self, data: bytes, timeout_s: float) -> None:
        """Encrypt and send all of ``data`` within ``timeout_s``."""
        self._tls.write(data)
        self._flush(time.monotonic() + timeout_s)

    def receive(self, timeout_s: float) -> bytes:
        """Wait for bytes and return them; empty when the peer has said that it closes."""
        deadline = time.monotonic() + timeout_s
        while True:
            try:
                return self._tls.read(READ_BYTES)
            except ssl.SSLWantReadError:
                self._await(deadline)
            except ssl.SSLZeroReturnError:
                return b""

    def is_idle(self) -> bool:
        """True while the peer has neither closed nor sent anything unasked."""
        return not self._incoming.pending and not self._tls.pending() and self._stream.is_idle()

    def close(self) -> None:
        """Close the underlying stream; idempotent."""
        self._stream.close()

    def _await(self, deadline: float) -> None:
        """Send pending TLS records, then wait for input."""
        self._flush(deadline)
        data = self._stream.receive(seconds_left(deadline))
        if data:
            self._incoming.write(data)
        else:
            self._incoming.write_eof()

    def _flush(self, deadline: float) -> None:
        if self._outgoing.pending:
            self._stream.send(self._outgoing.read(), seconds_left(deadline))


def seconds_left(deadline: float) -> float:
    left = deadline - time.monotonic()
    if left <= 0:
        raise TimeoutError("no answer in time")
    return left
