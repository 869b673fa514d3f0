"""Connects the controller to Blackstart's worker pods, and runs a load driver or a canary in one.

The pod's side is :mod:`chaos.kubernetes.worker`.
"""

from __future__ import annotations

import importlib.metadata
import signal
import socket
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from chaos.kubernetes import streams
from chaos.kubernetes.api import Api
from chaos.kubernetes.pods import Pod
from chaos.kubernetes.worker import SOCKET
from chaos.machines.agent.host import HostError
from chaos.machines.agent.mirror import PAUSE_S, ClientFiles, offset_of
from chaos.machines.errors import RuntimeUnusable
from chaos.machines.session import AgentHost, AgentSession

HEARTBEAT_S, SILENCE_S = 5.0, 15.0
EXIT_WAIT_S = 2.0
"""The pod does the waiting, since each question passes through the API server, a kubelet and a container runtime."""
LOST = 255
"""The exit code of a program whose pod cannot be reached."""
RELAY = f"""
import os, socket, sys, threading, time
worker = socket.socket(socket.AF_UNIX)
while worker.connect_ex({SOCKET!r}):
    time.sleep(0.05)
def requests():
    while data := os.read(0, 1 << 16):
        worker.sendall(data)
    os._exit(0)
threading.Thread(target=requests, daemon=True).start()
while data := worker.recv(1 << 16):
    sys.stdout.buffer.write(data)
    sys.stdout.buffer.flush()
"""


class WorkerSession(AgentSession):
    """The controller's connection to one worker pod.

    Its heartbeat keeps the worker alive, and ends the session if the worker's node has gone silent.
    """

    def __init__(self, api: Api, pod: Pod) -> None:
        super().__init__()
        self.pod, self.address = pod, f"pod {pod.name} on {pod.host}"
        self._socket = streams.pipe(api, pod, ["python", "-I", "-S", "-c", RELAY])
        threading.Thread(target=self._listen, name=pod.name, daemon=True).start()
        if (theirs := self.call("version")) != (ours := importlib.metadata.version("blackstart")):
            self.close()
            raise RuntimeUnusable(f"the image has Blackstart {theirs}, and this is {ours}: build it again")
        threading.Thread(target=self._beat, name=f"heartbeat of {pod.name}", daemon=True).start()

    def _send(self, line: bytes) -> None:
        self._socket.sendall(line)

    def _lines(self) -> Iterator[bytes]:
        with self._socket, self._socket.makefile("rb") as lines:
            yield from lines

    def _beat(self) -> None:
        with suppress(OSError):
            while self._ask("boot_ns", {}).result(SILENCE_S):
                time.sleep(HEARTBEAT_S)
        self.close()

    def close(self) -> None:
        super().close()
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)


Worker = AgentHost[WorkerSession]


class PodProgram:
    """A load driver or canary in a pod of its own. It has exited only once all its files have been fetched."""

    def __init__(self, worker: Worker, az: str, log: Path, remove: Callable[[], None]) -> None:
        pod = worker.session().pod
        self.name, self.address, self.az, self.log = pod.name, pod.address, az, log
        self._worker, self._remove = worker, remove
        self._code: int | None = None
        self._ended = threading.Event()

    def start(self, argv: Sequence[str], mounts: Sequence[Path], env: Mapping[str, str]) -> None:
        self._files = ClientFiles(self._worker, "", mounts, self.log)
        environment = {**env, **offset_of(self._worker).environment()}
        self._worker.call("start_program", argv=argv, env=environment, log=str(self.log))
        for work in (self._files.follow, self._await_exit):
            threading.Thread(target=work, name=self.name, daemon=True).start()

    def _await_exit(self) -> None:
        code, heard = None, time.monotonic()
        while code is None:
            try:
                if (code := self._worker.call("await_program", timeout_s=EXIT_WAIT_S)) is not None:
                    self._files.close()
                heard = time.monotonic()
            except HostError as error:
                code = None
                if time.monotonic() - heard > SILENCE_S:
                    code = LOST
                    self._files.abandon()
                    with self.log.open("a") as log:
                        print(f"its pod was lost, and with it the end of its records: {error.reason}", file=log)
                time.sleep(2 * PAUSE_S)
        self._code = code
        self._ended.set()
        self._remove()

    def pid(self) -> None:
        """It has none on this machine."""

    def poll(self) -> int | None:
        return self._code

    def wait(self, timeout_s: float) -> int:
        self._ended.wait(timeout_s)
        if self._code is None:
            raise TimeoutError(f"{self.name} still runs")
        return self._code

    def terminate(self, number: int = signal.SIGTERM) -> None:
        if self._code is None:
            with suppress(HostError):
                self._worker.call("signal_program", number=number)

    def kill(self) -> None:
        self.terminate(signal.SIGKILL)
        self._ended.wait(2 * SILENCE_S)
