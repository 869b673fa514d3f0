"""Runs privileged operations on a remote host, by calling Blackstart's agent there over an SSH connection.

The agent is :mod:`chaos.machines.agent.targetops.agent`.
"""

from __future__ import annotations

import contextlib
import shlex
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from typing import Any

import paramiko

from chaos.machines.agent.targetops.programs import BOOTSTRAP, first_line
from chaos.machines.errors import RuntimeUnusable
from chaos.machines.session import AgentHost, AgentSession
from chaos.machines.ssh.connection import TOO_SLOW, SshSettings, connect

AS_ROOT = '[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@" blackstart-agent "$SSH_CONNECTION"'
AGENT = f"exec {shlex.join(['sh', '-c', AS_ROOT, 'sh', 'python3', '-I', '-S', '-c', BOOTSTRAP])}"
PYTHON_MIN = [3, 10]
NEEDS = "it needs python3 (3.10 or newer), and root or sudo without a password"
LOST = (OSError, EOFError, paramiko.SSHException)


class SshSession(AgentSession):
    """One SSH connection to the agent on a host."""

    lost = LOST

    def __init__(self, settings: SshSettings) -> None:
        super().__init__()
        self._transport = connect(settings)
        self._last_words = ""
        greeting = self._waiting[b"0"] = Future[Any]()
        try:
            self._channel = self._transport.open_session(timeout=settings.timeout_s)
            self._channel.exec_command(AGENT)
            threading.Thread(target=self._listen, name=f"ssh {settings.host}", daemon=True).start()
            with contextlib.suppress(OSError):  # the agent has exited; its stderr has the reason
                self._channel.sendall(first_line("serve_controller"))
            told = greeting.result(2 * settings.timeout_s)["ok"]
            if told["python"] < PYTHON_MIN or len(told["ssh"]) != 4:
                raise OSError(f"it has Python {'.'.join(map(str, told['python']))}, SSH_CONNECTION {told['ssh']}")
        except LOST as error:
            self.close()
            why = TOO_SLOW if isinstance(error, TimeoutError) else f"{NEEDS}: {self._last_words or error}"
            raise RuntimeUnusable(f"{settings.host}: {why}") from None
        self.controller, _, self.address, port = told["ssh"]
        self.port = int(port)

    def _send(self, line: bytes) -> None:
        self._channel.sendall(line)

    def _lines(self) -> Iterator[bytes]:
        yield from self._channel.makefile("rb")
        self._last_words = self._channel.recv_stderr(4096).decode(errors="replace").strip()[-300:]

    def close(self) -> None:
        """Disconnect. The agent then runs any pending undo."""
        super().close()
        self._transport.close()


class SshHost(AgentHost[SshSession]):
    """Runs privileged operations on one host over SSH."""

    def __init__(self, name: str, config: str = "") -> None:
        super().__init__(lambda: SshSession(SshSettings(name, config)))
        self.name = name
