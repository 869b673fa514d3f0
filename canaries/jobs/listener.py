"""The HTTP server at which jobs report: ``/job/NAME/SECRET``, and with ``/start``, ``/fail`` or an exit code."""

from __future__ import annotations

import hmac
import re
import socket
import threading
from collections.abc import Callable
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from typing import Any, Final, NamedTuple
from urllib.parse import unquote

PATH: Final = re.compile(r"/job/(?P<name>[^/?]+)/(?P<secret>[\w.~-]+)(?:/(?P<event>start|fail|\d{1,3}))?/?(?:\?.*)?")
FAILURE_IN_QUERY: Final = re.compile(r"[?&](success=false|status=down)(&|$)", re.IGNORECASE)
"""As scripts that were written for other monitors say it. That must not count as a success."""
BODY_BYTES_MAX: Final = 1 << 20
"""A job may send its output. That is read, so that it gets its answer, and dropped."""
CONNECTIONS_MAX: Final = 200


class Job(NamedTuple):
    secret: str
    hear: Callable[[str], None]
    """Gets ``start``, ``fail`` or an exit code."""


class Handler(BaseHTTPRequestHandler):
    server: Listener
    timeout = 5

    def do_GET(self) -> None:
        length = self.headers.get("Content-Length", "")
        if length.isdecimal():
            self.rfile.read(min(int(length[:10]), BODY_BYTES_MAX))
        self.send_response_only(self._take_report())
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_POST = do_PUT = do_GET

    def _take_report(self) -> HTTPStatus:
        path = PATH.fullmatch(self.path)
        if path is None:
            return HTTPStatus.NOT_FOUND
        job = self.server.jobs.get(unquote(path["name"]))
        if job is None or not hmac.compare_digest(job.secret.encode(), path["secret"].encode()):
            return HTTPStatus.NOT_FOUND
        if FAILURE_IN_QUERY.search(self.path):
            job.hear("fail")
        else:
            job.hear(path["event"] or "0")
        return HTTPStatus.OK

    def log_message(self, format: str, *args: Any) -> None:
        """Paths have secrets."""


class Listener(ThreadingTCPServer):
    """Takes the reports of all ``jobs`` that share an address."""

    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = 1024

    def __init__(self, host: str, port: int) -> None:
        self.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        self.jobs: dict[str, Job] = {}
        self._room = threading.Semaphore(CONNECTIONS_MAX)
        self._opening = threading.Lock()
        self._is_open = False
        super().__init__((host, port), Handler, bind_and_activate=False)

    def open(self) -> None:
        """Listen, unless it does already. Raises :class:`OSError`."""
        with self._opening:
            if not self._is_open:
                self.server_bind()
                self.server_activate()
                threading.Thread(target=self.serve_forever, args=(0.1,), name="jobs", daemon=True).start()
                self._is_open = True

    def close(self) -> None:
        if self._is_open:
            self.shutdown()
        self.server_close()

    def process_request(self, request: Any, client_address: Any) -> None:
        self._room.acquire()
        super().process_request(request, client_address)

    def shutdown_request(self, request: Any) -> None:
        super().shutdown_request(request)
        self._room.release()

    def handle_error(self, request: Any, client_address: Any) -> None:
        """A caller that hangs up is not worth a traceback."""
