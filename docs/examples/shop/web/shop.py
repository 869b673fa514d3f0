"""The routes of the shop. How it uses its database and its cache is up to flawed.py and repaired.py."""

import json
import os
import signal
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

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
        "/orders": lambda: query("SELECT * FROM orders ORDER BY id DESC LIMIT 20"),
        "/health": lambda: "ok",
    }

    def get(url):
        if note := parse_qs(url.query).get("note"):
            return 200, query("SELECT * FROM orders WHERE note = :note", note=note[0])
        if url.path in routes:
            return 200, routes[url.path]()
        number = url.path.removeprefix("/orders/")
        if number.isdecimal() and (rows := query("SELECT * FROM orders WHERE id = :id", id=int(number))):
            return 200, rows[0]
        return 404, "not found"

    def place(order):
        insert = "INSERT INTO orders (product, note) VALUES (:product, :note) RETURNING id"
        rows = query(insert, product=order["product"], note=order["note"])
        return 201, {"id": rows[0][0]}

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            if self.path == "/metrics":
                self.answer(200, "".join(f"{name} {value}\n" for name, value in metrics.items()))
            else:
                self.handle_with(lambda: get(urlsplit(self.path)))

        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            self.handle_with(lambda: place(json.loads(body)))

        def handle_with(self, route):
            count("shop_requests_in_progress")
            try:
                status, body = route()
            except Exception as error:
                status, body = 500, type(error).__name__
                count("shop_errors_total")
                self.log_error("%s failed: %r", self.path, error)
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
