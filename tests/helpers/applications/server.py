"""Serves a generated application in a container, on PostgreSQL. ``TRAITS`` has its traits as JSON."""

import json
import os
import socket
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

import pg8000.native
import redis
from application import Application, StoreDown, Traits


class PostgresStore:
    def __init__(self):
        self._connection = None

    def insert(self, note, key):
        insert = "INSERT INTO orders VALUES (coalesce(:key, nextval('ids')), :note) ON CONFLICT DO NOTHING RETURNING id"
        rows = self._run(insert, key=key, note=note)
        return key or str(rows[0][0])

    def get(self, key):
        return next((note for (note,) in self._run("SELECT note FROM orders WHERE id = :key", key=key)), None)

    def all(self):
        return self._run("SELECT id::text AS key, note FROM orders ORDER BY id")

    def _run(self, sql, **values):
        try:
            if self._connection is None:
                login = {"host": "db", "password": "unused", "timeout": 2, "ssl_context": False}
                self._connection = pg8000.native.Connection("postgres", **login)
            return self._connection.run(sql, **values)
        except (OSError, pg8000.native.Error):
            self._connection = None
            raise StoreDown from None


class Handler(BaseHTTPRequestHandler):
    def respond(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        status, headers, text = application.handle(self.command, self.path, self.headers, body)
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text.encode())

    do_GET = do_POST = respond


cache = redis.Redis(os.environ["REDIS"], decode_responses=True) if os.environ.get("REDIS") else {}
application = Application(Traits(**json.loads(os.environ["TRAITS"])), PostgresStore(), cache, time.time)
socket.getfqdn, HTTPServer.request_queue_size = str, 200
HTTPServer(("", 8000), Handler).serve_forever()
