"""Delivers a notification to its receiver and returns the result, within a time limit even if the receiver hangs.

Redirects are not followed: a POST would become a GET, and an alarm a success that nobody heard of.
"""

from __future__ import annotations

import os
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import IO, Final, NamedTuple

from blackstart._shared.web.client import ExchangeFailed, HungUp, Response, exchange
from canaries.notify.bodies import as_alerts, as_annotation, as_environment, as_json, as_slack, digest, encoded
from canaries.notify.episodes import Notice
from canaries.notify.file import Receiver

SAID_MAX: Final = 65536
BAD_CONTENT: Final = (400, 413, 422)
"""Statuses that blame the message. Others, such as 401 or 404, pass when somebody repairs the receiver."""
UNKNOWN_URL: Final = 3
APPRISE: Final = f"""
import apprise, json, sys
url, message = json.load(sys.stdin)
service = apprise.Apprise()
if not service.add(url):
    sys.exit({UNKNOWN_URL})
sys.exit(not service.notify(**message, body_format="text"))
"""
"""Runs in its own process, which can be ended at the time limit, and keeps Apprise out of the monitor's memory."""


class DeliveryResult(NamedTuple):
    """The result of a delivery attempt. ``why`` quotes neither request nor response; ``said`` may contain secrets."""

    ok: bool
    why: str
    refused: bool = False
    """The receiver rejected the message's content."""
    said: str = ""


def deliver(receiver: Receiver, notices: Sequence[Notice]) -> DeliveryResult:
    """Send notifications to a receiver in one message; only Alertmanager and people take several. Never raises."""
    try:
        now_s = time.time()
        if receiver.alertmanager is not None:
            url = receiver.alertmanager.rstrip("/") + "/api/v2/alerts"
            return request(url, encoded(as_alerts(notices, now_s)), receiver.headers, receiver.timeout)
        if receiver.apprise is not None:
            return _through_apprise(receiver.apprise, notices, receiver.timeout)
        if receiver.webhook is not None and receiver.format == "slack":
            return request(receiver.webhook, encoded(as_slack(notices)), receiver.headers, receiver.timeout)
        (notice,) = notices
        if receiver.grafana is not None:
            url = receiver.grafana.rstrip("/") + "/api/annotations"
            return request(url, encoded(as_annotation(notice)), receiver.headers, receiver.timeout)
        if receiver.webhook is None:
            return run(receiver.command, encoded(as_json(notice, now_s)), as_environment(notice), receiver.timeout)
        return request(receiver.webhook, encoded(as_json(notice, now_s)), receiver.headers, receiver.timeout)
    except Exception as error:  # its text may have the address in it
        return DeliveryResult(False, f"could not be notified: {type(error).__name__}")


def _through_apprise(url: str, notices: Sequence[Notice], limit_s: float) -> DeliveryResult:
    """Send one message through Apprise. Its output is left out, since it may quote any part of the URL."""
    lines = digest(notices)
    is_trouble = any(notice.state in ("fired", "firing") for notice in notices)
    kind = "failure" if is_trouble else "success"
    message = {"title": " ".join(lines[0].split()), "body": "\n".join(lines), "notify_type": kind}
    result = run([sys.executable, "-P", "-c", APPRISE], encoded([url, message]), {}, limit_s)
    reasons = {
        "ended with code 0": "accepted the message",
        "ended with code 1": "cannot be reached, or did not accept the message",
        f"ended with code {UNKNOWN_URL}": "has a URL that Apprise does not understand",
    }
    return DeliveryResult(result.ok, reasons.get(result.why, result.why))


def request(url: str, body: bytes, headers: Mapping[str, str], limit_s: float, method: str = "POST") -> DeliveryResult:
    """Send an HTTP request with a JSON body. ``limit_s`` bounds the whole exchange, even a trickling response."""
    headers = {"Content-Type": "application/json", **headers}
    try:
        with exchange(url, timeout_s=limit_s, method=method, headers=headers, body=body, use_proxy=True) as response:
            return _answered(response)
    except OSError as error:
        return DeliveryResult(False, _failure(error, limit_s))


def _answered(response: Response) -> DeliveryResult:
    """The result that a response's status stands for, whatever becomes of its body: a retry would notify twice."""
    said = bytearray()
    with suppress(OSError):
        for piece in response.pieces():
            said += piece
            if len(said) >= SAID_MAX or response.is_event_stream:
                break
    status = response.status
    refused = status in BAD_CONTENT
    return DeliveryResult(200 <= status < 300, f"answered {status}", refused, response.decode(said[:SAID_MAX]))


def _failure(error: OSError, limit_s: float) -> str:
    """Describe a connection error without revealing the receiver's address, which the error's text may contain."""
    if isinstance(error, TimeoutError):
        return f"did not answer within {limit_s:g} s"
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"has a certificate that is not trusted: {error.verify_message}"
    if isinstance(error, ssl.SSLError):
        return f"does not speak TLS as expected: {error.reason}"
    if isinstance(error, socket.gaierror):
        return "has an address that is not known"
    if isinstance(error, HungUp):
        return "closed the connection without an answer"
    if isinstance(error, ExchangeFailed):
        return f"cannot be reached: {error}"
    if error.errno:
        return f"cannot be reached: {os.strerror(error.errno)}"
    return f"cannot be reached: {type(error).__name__}"


def run(command: Sequence[str], body: bytes, told: Mapping[str, str], limit_s: float) -> DeliveryResult:
    """Run a notification command with ``body`` as standard input: a file, since an unread pipe would block."""
    with _scratch_file() as given, _scratch_file() as said:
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


def _scratch_file() -> IO[bytes]:
    """A file without a name. On Linux it is in memory, so that a full disk stops no page."""
    if hasattr(os, "memfd_create"):
        return open(os.memfd_create("notification"), "w+b")
    return tempfile.TemporaryFile()


def _text(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read(SAID_MAX).decode("utf-8", "replace")
