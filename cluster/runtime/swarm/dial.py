"""Connects to remote Docker engines through the Docker CLI, so that contexts, SSH settings and certificates work as
they do there; the ``docker`` Python package interprets each of them differently."""

from __future__ import annotations

import socket
import subprocess
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import docker.errors
import requests
from urllib3 import HTTPConnectionPool
from urllib3.connection import HTTPConnection

from chaos.machines.docker.docker_api import Engine
from chaos.machines.docker.engine import TIMEOUT_S, WORKERS
from chaos.machines.errors import RuntimeFailed

GREETING_S = 30


def docker_at(place: str) -> list[str]:
    """The ``docker`` command prefix that selects an engine, given its context name or URL from the topology."""
    if "://" not in place:
        return ["docker", "--context", place]
    return ["docker", *(["--tlsverify"] if place.startswith("tcp:") else []), "--host", place]


class Dialer(requests.adapters.HTTPAdapter):
    """An HTTP adapter that runs one ``docker system dial-stdio`` process for the lifetime of each connection."""

    def __init__(self, place: str) -> None:
        super().__init__()
        self._place = place
        dial = self._dial

        class Connection(HTTPConnection):
            def connect(self) -> None:
                self.sock = dial()

        self._pool = HTTPConnectionPool("localhost", maxsize=2 * WORKERS)
        self._pool.ConnectionCls = Connection
        self._last_words = ""

    def _dial(self) -> socket.socket:
        ours, theirs = socket.socketpair()
        threading.Thread(target=self._carry, args=(theirs,), name=f"dial {self._place}", daemon=True).start()
        return ours

    def _carry(self, end: socket.socket) -> None:
        argv, ends = [*docker_at(self._place), "system", "dial-stdio"], end.fileno()
        with end, tempfile.TemporaryFile() as said:
            try:
                # In a session of its own, because after Ctrl-C we heal through it.
                subprocess.run(argv, stdin=ends, stdout=ends, stderr=said, start_new_session=True, check=False)
            except FileNotFoundError:
                said.write(b"the program docker is not installed here")
            said.seek(0)
            self._last_words = said.read().decode(errors="replace").strip()[-400:]

    def get_connection_with_tls_context(self, *args: Any, **settings: Any) -> HTTPConnectionPool:
        return self._pool

    def send(self, *args: Any, **settings: Any) -> requests.Response:
        try:
            return super().send(*args, **settings)
        except requests.ConnectionError as error:
            why, docker = self._last_words or error, " ".join(docker_at(self._place))
            raise RuntimeFailed(f"the engine {self._place} cannot be reached: {why}; try: {docker} info") from None

    def close(self) -> None:
        self._pool.close()


def connect(place: str) -> Any:
    """Create a client for a remote Docker engine, using that engine's API version. Raises :class:`RuntimeFailed`."""
    api: Any = Engine(base_url="unix:///dev/null", version="1.41", timeout=GREETING_S)
    api.trust_env = False
    api.mount("http+docker://", Dialer(place))
    with naming(place):
        api._version = api.version(api_version=False)["ApiVersion"]
    api.timeout = TIMEOUT_S
    return api


@contextmanager
def naming(place: str) -> Iterator[None]:
    """Convert Docker API errors in the block to :class:`RuntimeFailed` errors that name the engine."""
    try:
        yield
    except docker.errors.APIError as error:
        raise RuntimeFailed(f"the engine {place} refuses: {error.explanation}") from error
