"""An application for pods: it keeps notes in one Redis, and in another as its cache.

On SIGTERM it exits at once, or with DRAIN_S goes on serving for so long.
"""

import json
import os
import signal
import socket
import threading
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import redis

STORES = [redis.Redis(host, socket_timeout=1) for host in os.environ.get("STORES", "").split()]


class Notes(BaseHTTPRequestHandler):
    def answer(self, status, **body):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_POST(self):
        name, text = uuid.uuid4().hex, json.loads(self.rfile.read(int(self.headers["Content-Length"])))["text"]
        for store in reversed(STORES):
            store.set(name, text)
        self.answer(201, name=name)

    def do_GET(self):
        if self.path == "/":
            time.sleep(0.2)  # so that some request is always under way
            return self.answer(200, pod=socket.gethostname())
        texts = filter(None, (store.get(self.path.rpartition("/")[2]) for store in STORES))
        text = next(texts, b"").decode()
        return self.answer(200 if text else 404, text=text)


if __name__ == "__main__":
    signal.signal(
        signal.SIGTERM, lambda *_: threading.Timer(float(os.environ.get("DRAIN_S", 0)), os._exit, [0]).start()
    )
    ThreadingHTTPServer.request_queue_size = 128
    ThreadingHTTPServer(("", 8080), Notes).serve_forever()
