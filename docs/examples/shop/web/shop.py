"""The routes of the shop. How it uses its database and its cache is up to flawed.py and repaired.py."""

import json
import os
import signal
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pg8000.native
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

LOCK = "/tmp/shop.lock"
metrics = {"shop_requests_in_progress": 0, "shop_errors_total": 0, "shop_cache_errors_total": 0}
metrics_lock = threading.Lock()
cache = redis.Redis("cache", socket_timeout=0.5, socket_connect_timeout=0.5, retry=Retry(NoBackoff(), 0))


def connect(timeout=None):
    password = os.environ["DB_PASSWORD"]
    return pg8000.native.Connection("shop", host="db", password=password, timeout=timeout, ssl_context=False)


def count(metric, step=1):
    with metrics_lock:
        metrics[metric] += step


def through_cache(query, sql):
    try:
        if (rows := cache.get(sql)) is None:
            cache.set(sql, rows := json.dumps(query(sql)), ex=3600)
    except redis.RedisError:
        count("shop_cache_errors_total")
        raise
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
            if self.path == "/metrics":
                self.answer(200, "".join(f"{name} {value}\n" for name, value in metrics.items()))
                return
            count("shop_requests_in_progress")
            try:
                status, body = (200, routes[self.path]()) if self.path in routes else (404, "not found")
            except Exception as error:
                status, body = 500, type(error).__name__
                count("shop_errors_total")
            count("shop_requests_in_progress", -1)
            self.answer(status, json.dumps(body))

        def answer(self, status, text):
            self.send_response(status)
            self.send_header("Content-Type", "text/plain")
            self.end_headers()
            self.wfile.write(text.encode())

    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    ThreadingHTTPServer.request_queue_size = 128
    ThreadingHTTPServer(("", 8000), Handler).serve_forever()
