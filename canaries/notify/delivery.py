"""Delivers a notification to its receiver and returns the result, within a time limit even if the receiver hangs.

Redirects are not followed: a POST would become a GET, and an alarm a success that nobody heard of.
"""

from __future__ import annotations

import http.client
import os
import signal
import socket
import ssl
import subprocess
import tempfile
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Mapping, Sequence
from typing import IO, Any, Final, NamedTuple

from canaries.notify.bodies import as_alerts, as_annotation, as_environment, as_json, as_slack, encoded
from canaries.notify.episodes import Notice
from canaries.notify.file import Receiver

SAID_MAX: Final = 65536
TRY_AGAIN: Final = (408, 425, 429)
"""4xx statuses that are worth retrying."""


class DeliveryResult(NamedTuple):
    """The result of a delivery attempt. ``why`` quotes neither request nor response; ``said`` may contain secrets."""

    ok: bool
    why: str
    refused: bool = False
    """Another try would bring the same."""
    said: str = ""


def deliver(receiver: Receiver, notices: Sequence[Notice]) -> DeliveryResult:
    """Send notifications to a receiver in one message; only Alertmanager takes several at once. Never raises."""
    try:
        now_s = time.time()
        if receiver.alertmanager is not None:
            url = receiver.alertmanager.rstrip("/") + "/api/v2/alerts"
            return request(url, encoded(as_alerts(notices, now_s)), receiver.headers, receiver.timeout)
        (notice,) = notices
        if receiver.grafana is not None:
            url = receiver.grafana.rstrip("/") + "/api/annotations"
            return request(url, encoded(as_annotation(notice)), receiver.headers, receiver.timeout)
        if receiver.webhook is None:
            return run(receiver.command, encoded(as_json(notice, now_s)), as_environment(notice), receiver.timeout)
        body = as_slack(notice) if receiver.format == "slack" else as_json(notice, now_s)
        return request(receiver.webhook, encoded(body), receiver.headers, receiver.timeout)
    except Exception as error:  # its text may have the address in it
        return DeliveryResult(False, f"could not be notified: {type(error).__name__}")


class _Sockets(list[socket.socket]):
    """The sockets opened for one HTTP request, tracked so that all of them can be shut down."""

    def cut(self) -> None:
        for it in self:
            try:
                socket.socket.shutdown(it, socket.SHUT_RDWR)  # an SSL socket's own would wait for its peer
            except OSError:
                pass

    def kept(self, kind: type[http.client.HTTPConnection]) -> Any:
        """A subclass of the connection class ``kind`` that adds its socket to this list when it connects."""
        sockets = self

        class Kept(kind):  # type: ignore[misc, valid-type]
            def connect(self) -> None:
                super().connect()
                sockets.append(self.sock)

        return Kept


class _Plain(urllib.request.HTTPHandler):
    def __init__(self, sockets: _Sockets) -> None:
        super().__init__()
        self._kind = sockets.kept(http.client.HTTPConnection)

    def http_open(self, req: urllib.request.Request) -> http.client.HTTPResponse:
        return self.do_open(self._kind, req)


class _Secure(urllib.request.HTTPSHandler):
    def __init__(self, sockets: _Sockets) -> None:
        super().__init__()
        self._kind = sockets.kept(http.client.HTTPSConnection)

    def https_open(self, req: urllib.request.Request) -> http.client.HTTPResponse:
        return self.do_open(self._kind, req)


class _NoRedirect(urllib.request.HTTPRedirectHandler):
    def redirect_request(self, *_: Any) -> None:
        return None


def request(url: str, body: bytes, headers: Mapping[str, str], limit_s: float, method: str = "POST") -> DeliveryResult:
    """Send an HTTP request with a JSON body. ``limit_s`` bounds the whole exchange, even a trickling response."""
    sockets = _Sockets()
    opener = urllib.request.build_opener(_Plain(sockets), _Secure(sockets), _NoRedirect)
    asked = urllib.request.Request(
        url, body, {"Content-Type": "application/json", "User-Agent": "blackstart", **headers}, method=method
    )
    late = threading.Event()

    def cut() -> None:
        late.set()
        sockets.cut()

    timer = threading.Timer(limit_s, cut)
    timer.daemon = True
    timer.start()
    try:
        try:
            with opener.open(asked, timeout=limit_s) as response:
                return _answered(response.status, response)
        except urllib.error.HTTPError as error:
            with error:
                return _answered(error.code, error)
    except (OSError, http.client.HTTPException) as error:
        return DeliveryResult(
            False, f"did not answer within {limit_s:g} s" if late.is_set() else _failure(error, limit_s)
        )
    finally:
        timer.cancel()


def _answered(status: int, response: Any) -> DeliveryResult:
    """Convert an HTTP response to a delivery result by its status, even if the body is truncated."""
    try:
        said = response.read(SAID_MAX).decode("utf-8", "replace")
    except (OSError, http.client.HTTPException):
        said = ""
    return DeliveryResult(
        200 <= status < 300, f"answered {status}", 300 <= status < 500 and status not in TRY_AGAIN, said
    )


def _failure(error: BaseException, limit_s: float) -> str:
    """Describe a connection error without revealing the receiver's address, which the error's text may contain."""
    reason = getattr(error, "reason", error)
    if isinstance(reason, TimeoutError):
        return f"did not answer within {limit_s:g} s"
    if isinstance(reason, ssl.SSLCertVerificationError):
        return f"has a certificate that is not trusted: {reason.verify_message}"
    if isinstance(reason, ssl.SSLError):
        return f"does not speak TLS as expected: {reason.reason}"
    if isinstance(reason, socket.gaierror):
        return "has an address that is not known"
    if isinstance(reason, http.client.RemoteDisconnected):
        return "closed the connection without an answer"
    if isinstance(reason, OSError) and reason.errno:
        return f"cannot be reached: {os.strerror(reason.errno)}"
    return f"cannot be reached: {type(reason).__name__}"


def run(command: Sequence[str], body: bytes, told: Mapping[str, str], limit_s: float) -> DeliveryResult:
    """Run a notification command with ``body`` as standard input: a file, since an unread pipe would block."""
    with tempfile.TemporaryFile() as given, tempfile.TemporaryFile() as said:
        given.write(body + b"\n")
        given.seek(0)
        try:
            process = subprocess.Popen(
                command, stdin=given, stdout=said, stderr=said, env={**os.environ, **told}, start_new_session=True
            )
        except OSError as error:
            return DeliveryResult(False, f"cannot be started: {error.strerror}")
        try:
            code = process.wait(limit_s)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)  # a session of its own: with whatever it started
            process.wait()
            return DeliveryResult(False, f"did not end within {limit_s:g} s", said=_text(said))
        return DeliveryResult(code == 0, f"ended with code {code}", said=_text(said))


def _text(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read(SAID_MAX).decode("utf-8", "replace")
