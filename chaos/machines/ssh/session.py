"""Privileged operations on a host, by the agent (:mod:`cluster.runtime.victimops.agent`) at the end of a connection."""

from __future__ import annotations

import contextlib
import itertools
import json
import shlex
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from typing import Any

import paramiko

from chaos.machines.ssh.connection import TOO_SLOW, SshSettings, connect
from cluster.runtime.base import RuntimeUnusable
from cluster.runtime.host import ANSWER_TIMEOUT_S, HostError
from cluster.runtime.victimops.programs import BOOTSTRAP, first_line

AS_ROOT = '[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@" blackstart-agent "$SSH_CONNECTION"'
AGENT = f"exec {shlex.join(['sh', '-c', AS_ROOT, 'sh', 'python3', '-I', '-S', '-c', BOOTSTRAP])}"
PYTHON_MIN = [3, 10]
NEEDS = "it needs python3 (3.10 or newer), and root or sudo without a password"
LOST = (OSError, EOFError, paramiko.SSHException)


class SshSession:
    """An SSH connection to the agent on a remote host. Any number of threads may wait for answers at once."""

    def __init__(self, settings: SshSettings) -> None:
        self.ended = False
        self._transport = connect(settings)
        self._numbers = itertools.count(1)
        self._sending = threading.Lock()
        self._last_words = ""
        greeting: Future[Any] = Future()
        self._waiting = {b"0": greeting}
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

    def _listen(self) -> None:
        with contextlib.suppress(ValueError, *LOST):
            for line in self._channel.makefile("rb"):
                number, mark, rest = line.partition(b' {"')
                if mark and (waiting := self._waiting.get(number)) is not None:  # else it is login shell output
                    waiting.set_result(json.loads(mark + rest))
                    del self._waiting[number]
            self._last_words = self._channel.recv_stderr(4096).decode(errors="replace").strip()[-300:]
        self.close()
        with self._sending:
            for waiting in self._waiting.values():
                waiting.set_exception(ConnectionError("the connection ended"))

    def call(self, operation: str, /, **args: Any) -> Any:
        try:
            answer = self._ask(operation, args)
        except LOST as error:
            self.close()
            raise HostError(operation, f"{self.address}: {str(error) or 'no answer'}") from None
        if "error" in answer:
            raise HostError(operation, answer["error"])
        return answer["ok"]

    def _ask(self, operation: str, args: dict[str, Any]) -> Any:
        answer: Future[Any] = Future()
        with self._sending:
            if self.ended:
                raise ConnectionError("the connection ended")
            number = b"%d" % next(self._numbers)
            self._waiting[number] = answer
            self._channel.sendall(b"%s %s\n" % (number, json.dumps({"op": operation, "args": args}).encode()))
        return answer.result(ANSWER_TIMEOUT_S + args.get("timeout_s", 0.0))

    def close(self) -> None:
        """Disconnect. The agent then runs any pending undo."""
        self.ended = True
        self._transport.close()


class SshHost:
    """Runs privileged operations on a remote host over SSH. Connects on first use, and again after a disconnect."""

    def __init__(self, name: str, config: str = "") -> None:
        self.name = name
        self._config = config
        self._session: SshSession | None = None
        self._connecting = threading.Lock()
        self._pinned = False

    @contextlib.contextmanager
    def pinned(self) -> Iterator[None]:
        """Keep to the current SSH session while the context is open: a lost connection is not reopened."""
        self.session()
        self._pinned = True
        try:
            yield
        finally:
            self._pinned = False

    def session(self) -> SshSession:
        """Return the SSH session, connecting or reconnecting if needed. Raises :class:`RuntimeUnusable`."""
        with self._connecting:
            if self._session is None or (self._session.ended and not self._pinned):
                self._session = SshSession(SshSettings(self.name, self._config))
            return self._session

    def call(self, operation: str, /, **args: Any) -> Any:
        try:
            session = self.session()
        except RuntimeUnusable as error:
            raise HostError(operation, str(error)) from None
        return session.call(operation, **args)

    def close(self) -> None:
        if self._session is not None:
            self._session.close()
