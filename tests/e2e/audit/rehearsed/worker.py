"""One worker that takes 50 ms for a request, and so almost no processor time; with an argument, a service before it."""

import os
import signal
import socket
import sys
import time
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, HTTPServer, ThreadingHTTPServer


class Worker(BaseHTTPRequestHandler):
    def do_GET(self):
        age_s = time.time() - float(self.headers.get("X-Request-Start", time.time()))
        if age_s > float(os.environ.get("DROPS_AFTER", "inf")):
            self.send_response_only(503)
        else:
            time.sleep(0.05)
            self.send_response_only(200)
        self.end_headers()


class Front(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response_only(200 if any(self.attempt() for _ in range(int(sys.argv[1]))) else 503)
        self.end_headers()

    def attempt(self):
        connection = HTTPConnection("worker", 8000, timeout=1)
        try:
            connection.request("GET", "/", headers={"X-Request-Start": str(time.time())})
            return connection.getresponse().status == 200
        except OSError:
            return False
        finally:
            connection.close()


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
socket.getfqdn, HTTPServer.request_queue_size, HTTPServer.handle_error = str, 1024, lambda *_: None
server = ThreadingHTTPServer(("", 8000), Front) if sys.argv[1:] else HTTPServer(("", 8000), Worker)
server.serve_forever()
