"""Runs one HTTP, TCP or command probe (:class:`~chaos.playbook.questions.Question`)."""

from __future__ import annotations

import contextlib
import http.client
import os
import re
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

from blackstart.errors import PlatformError
from chaos.playbook.questions import ADDRESS, TIMEOUT_S, Question
from cluster.runtime.base import RuntimeFailed

BODY_BYTES_MAX = 4 << 20
Execute = Callable[[Sequence[str], float], tuple[int, str]]
"""``execute(argv, timeout_s)``: exit code and output."""


def execute_here(argv: Sequence[str], timeout_s: float) -> tuple[int, str]:
    """Run a command on the controller's machine. On timeout its process group is killed."""
    with tempfile.TemporaryFile() as output:
        process = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True)
        try:
            code = process.wait(timeout_s)
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            raise TimeoutError from None
        output.seek(0)
        return code, output.read(BODY_BYTES_MAX).decode(errors="replace")


class ProbeTarget(NamedTuple):
    """The target of a probe. Without an address it is the controller's machine, or a node that is off."""

    address: str = ""
    execute: Execute = execute_here
    open_connection: Callable[[int, float], socket.socket] | None = None
    check_port: Callable[[int, float], None] | None = None
    """Both take a port of the node and a timeout."""

    def connect(self, to: tuple[str, int], timeout_s: float, *_: object) -> socket.socket:
        if self.open_connection and to[0] == self.address:
            return self.open_connection(to[1], timeout_s)
        return socket.create_connection(to, timeout_s)


def objection(question: Question, who: ProbeTarget) -> str:
    """Run a probe and return why it failed; empty on success. Never quotes the response, which may hold secrets."""
    timeout_s, began = question.timeout or TIMEOUT_S, time.monotonic()
    late = f"no answer within {timeout_s:g} s"
    if not who.address and (question.tcp or ADDRESS in question.asks()):
        return "the node is off"
    try:
        if question.tcp and who.check_port:
            who.check_port(question.tcp, timeout_s)
            return ""
        if question.tcp:
            who.connect((who.address, question.tcp), timeout_s).close()
            return ""
        if question.command:
            status, body = who.execute([word.replace(ADDRESS, who.address) for word in question.command], timeout_s)
        else:
            status, body = _get(str(question.http).replace(ADDRESS, who.address), question, who, timeout_s)
    except TimeoutError:
        return late
    except (OSError, RuntimeFailed, PlatformError) as error:
        return str(getattr(error, "strerror", None) or error)
    except (http.client.HTTPException, ValueError) as error:
        return f"no HTTP exchange ({type(error).__name__})"
    usual = range(1) if question.command else range(200, 300)
    if status not in (usual if question.status is None else [question.status]):
        return f"{'exit code' if question.command else 'HTTP'} {status}"
    if question.body is not None and not re.search(question.body, body, re.MULTILINE):
        return f"an answer without '{question.body}'"
    return late if time.monotonic() - began > timeout_s else ""


def _get(url: str, question: Question, who: ProbeTarget, timeout_s: float) -> tuple[int, str]:
    """GET without proxies or redirects, which could reach a host that the user did not name."""
    parts, deadline = urlsplit(url), time.monotonic() + timeout_s
    headers = {}
    if question.authorization_file:
        headers["Authorization"] = Path(question.authorization_file).expanduser().read_text().strip()
    connect = http.client.HTTPSConnection if parts.scheme == "https" else http.client.HTTPConnection
    with contextlib.closing(connect(parts.netloc, timeout=timeout_s)) as connection:
        connection._create_connection = who.connect  # type: ignore[attr-defined]
        connection.request("GET", f"{parts.path or '/'}?{parts.query}".removesuffix("?"), headers=headers)
        response, body = connection.getresponse(), bytearray()
        while len(body) < BODY_BYTES_MAX and (part := response.read1(1 << 16)):
            if time.monotonic() > deadline:
                raise TimeoutError
            body += part
        return response.status, body.decode(errors="replace")
