"""A stand-in for the Kubernetes API server on loopback. It answers every request, and records who asked."""

from __future__ import annotations

import base64
import hashlib
import ssl
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

WEBSOCKET_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"


class ApiServer(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.requests: list[Message] = []
        self.on_stream: Callable[[Handler], object] = lambda _: None
        """What happens on a WebSocket, which is closed afterwards."""


class Handler(BaseHTTPRequestHandler):
    server: ApiServer

    def do_GET(self) -> None:
        self.server.requests.append(self.headers)
        if key := self.headers["Sec-WebSocket-Key"]:
            self._upgrade(key)
            return
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(200)
        self.send_header("Content-Length", "13")
        self.end_headers()
        self.wfile.write(b'{"items": []}')

    do_POST = do_PATCH = do_DELETE = do_GET

    def _upgrade(self, key: str) -> None:
        digest = hashlib.sha1((key + WEBSOCKET_GUID).encode()).digest()
        self.send_response(101)
        self.send_header("Upgrade", "websocket")
        self.send_header("Connection", "Upgrade")
        self.send_header("Sec-WebSocket-Accept", base64.b64encode(digest).decode())
        self.end_headers()
        with suppress(OSError):
            self.server.on_stream(self)

    def send_on(self, channel: int, data: bytes) -> None:
        """Send a message of less than 125 bytes on a channel of the WebSocket."""
        self.wfile.write(bytes([0x82, len(data) + 1, channel]) + data)

    def log_message(self, *_: object) -> None:
        """Tests assert that stderr holds no token."""


@contextmanager
def api_server(tls: ssl.SSLContext | None = None) -> Iterator[ApiServer]:
    with ApiServer() as server:
        if tls is not None:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
            server.url = server.url.replace("http", "https")
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
