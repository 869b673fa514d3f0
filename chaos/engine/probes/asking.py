"""Runs one HTTP, TCP or command probe (:class:`~chaos.playbook.questions.Question`)."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from blackstart._shared.web.bodies import BODY_BYTES_MAX, body_objection, output_objection
from blackstart._shared.web.client import exchange
from blackstart._shared.web.network import connect_tcp
from blackstart._shared.web.tls_settings import tls_of
from blackstart.errors import PlatformError
from chaos.machines.errors import RuntimeFailed
from chaos.playbook.questions import ADDRESS, Question

GRACE_S = 1.0
"""How long after its timeout a probe that has not returned is overdue. Until then it may still give its own reason."""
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

    def connect(self, host: str, port: int, timeout_s: float) -> socket.socket:
        if self.open_connection and host == self.address:
            return self.open_connection(port, timeout_s)
        return connect_tcp(host, port, timeout_s)


def no_answer(timeout_s: float) -> str:
    """Why a probe failed that was too slow."""
    return f"no answer within {timeout_s:g} s"


def objection(question: Question, who: ProbeTarget) -> str:
    """Run a probe and return why it failed; empty on success. Never quotes the response, which may hold secrets."""
    if not who.address and (question.tcp or ADDRESS in question.asks()):
        return "the node is off"
    allowed_s = question.timeout_s
    began = time.monotonic()
    try:
        if question.tcp:
            # Where a machine cannot see a connection succeed, it waits the whole timeout for a refusal.
            allowed_s += GRACE_S
            _check_port(question.tcp, who, question.timeout_s)
            why = ""
        elif question.command:
            why = _command_objection(question.command, question, who)
        else:
            why = _http_objection(question, who)
    except TimeoutError:
        return no_answer(question.timeout_s)
    except (OSError, RuntimeFailed, PlatformError) as error:
        return str(getattr(error, "strerror", None) or error)
    except ValueError as error:
        return f"it cannot be asked ({type(error).__name__})"
    if not why and time.monotonic() - began > allowed_s:
        return no_answer(question.timeout_s)
    return why


def _check_port(port: int, who: ProbeTarget, timeout_s: float) -> None:
    if who.check_port:
        who.check_port(port, timeout_s)
    else:
        who.connect(who.address, port, timeout_s).close()


def _command_objection(command: Sequence[str], question: Question, who: ProbeTarget) -> str:
    argv = [word.replace(ADDRESS, who.address) for word in command]
    code, output = who.execute(argv, question.timeout_s)
    if code != (question.status or 0):
        return f"exit code {code}"
    return output_objection(question.body, output)


def _http_objection(question: Question, who: ProbeTarget) -> str:
    """GET without proxies or redirects, which could reach a host that the user did not name."""
    url = str(question.http).replace(ADDRESS, who.address)
    headers = {}
    if question.authorization_file:
        headers["Authorization"] = Path(question.authorization_file).expanduser().read_text()
    wanted = range(200, 300) if question.status is None else [question.status]
    tls = tls_of(question.tls)
    with exchange(
        url,
        timeout_s=question.timeout_s,
        headers=headers,
        connect=who.connect,
        tls=tls.context() if url.startswith("https:") else None,
        server_name=tls.server_name,
    ) as response:
        if response.status not in wanted:
            return f"HTTP {response.status}"
        return body_objection(question.body, response, question.timeout_s)
