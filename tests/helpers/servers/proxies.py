"""A proxy on loopback that speaks SOCKS5 and HTTP's CONNECT. Whatever is asked for, it connects to one local port."""

import base64
import select
import socket
import threading
from contextlib import contextmanager, suppress
from socketserver import StreamRequestHandler, ThreadingTCPServer


class Handler(StreamRequestHandler):
    rbufsize = 0

    def handle(self):
        self.server.asked.append(self.socks() if self.rfile.read(1) == b"\5" else self.connect())
        with socket.create_connection(("127.0.0.1", self.server.to_port)) as far, suppress(OSError):
            while True:
                source = select.select([self.request, far], [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                (self.request if source is far else far).sendall(data)

    def counted(self):
        return self.rfile.read(self.rfile.read(1)[0])

    def socks(self):
        login = None
        if 2 in self.counted():
            self.wfile.write(b"\5\2")
            self.rfile.read(1)
            login = f"{self.counted().decode()}:{self.counted().decode()}"
            self.wfile.write(b"\1\0")
        else:
            self.wfile.write(b"\5\0")
        is_name = self.rfile.read(4)[3] == 3
        host = self.counted().decode() if is_name else socket.inet_ntoa(self.rfile.read(4))
        self.rfile.read(2)
        self.wfile.write(b"\5\0\0\1" + bytes(6))
        return "socks", host, login

    def connect(self):
        host, login = self.rfile.readline().split()[1].decode().rpartition(":")[0], None
        while line := self.rfile.readline().strip():
            if line.lower().startswith(b"proxy-authorization"):
                login = base64.b64decode(line.split()[-1]).decode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        return "http", host, login


@contextmanager
def proxy_to(port):
    """Its ``asked`` has the protocol, the host and the login of each connection."""
    with ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads, server.to_port, server.asked = True, port, []
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield server
        server.shutdown()
