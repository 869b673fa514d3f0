"""The routes of the shop. How it uses its database and its cache is up to flawed.py and repaired.py."""

import json
import os
import signal
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pg8000.native
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

LOCK = "/tmp/shop.lock"
cache = redis.Redis("cache", socket_timeout=0.5, socket_connect_timeout=0.5, retry=Retry(NoBackoff(), 0))


def connect(timeout=None):
    password = os.environ["DB_PASSWORD"]
    return pg8000.native.Connection("shop", host="db", password=password, timeout=timeout, ssl_context=False)


def through_cache(query, sql):
    if (rows := cache.get(sql)) is None:
        cache.set(sql, rows := json.dumps(query(sql)), ex=3600)
    return json.loads(rows)


def serve(query, cached):
    routes = {
        "/": lambda: [routes["/products"](), query("SELECT count(*) FROM orders")],
        "/products": lambda: cached("SELECT name FROM products"),
        "/orders": lambda: query("SELECT * FROM orders"),
        "/health": lambda: "ok",
    }

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            try:
                status, body = (200, routes[self.path]()) if self.path in routes else (404, "not found")
            except Exception as error:
                status, body = 500, type(error).__name__
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())

    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    ThreadingHTTPServer.request_queue_size = 128
    ThreadingHTTPServer(("", 8000), Handler).serve_forever()
