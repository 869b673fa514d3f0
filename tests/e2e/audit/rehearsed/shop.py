"""Keeps orders in the store that STORE names, and uploads in files. With an argument, it migrates its SQLite file."""

import json
import os
import signal
import socket
import sqlite3
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

RELEASE = 1
COLUMN = "TEXT NOT NULL"
"""Of release 2."""
STORE = os.environ.get("STORE", "sqlite")


def ask(statement, *values):
    if STORE == "sqlite":
        return database.execute(statement, values).fetchall()
    import pg8000.dbapi

    with pg8000.dbapi.connect("postgres", "db", "shop", password="sesame") as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute("CREATE TABLE IF NOT EXISTS orders (note TEXT)")
        cursor.execute(statement.replace("?", "%s"), values)
        return list(cursor.fetchall()) if cursor.description else []


def save(note):
    if STORE == "redis":
        return cache().set(note, note)
    if RELEASE == 1:
        return ask("INSERT INTO orders (note) VALUES (?)", note)
    return ask("INSERT INTO orders (note, currency) VALUES (?, 'EUR')", note)


def find(note):
    if STORE == "redis":
        return (cache().get(note) or b"").decode()
    return json.dumps(ask("SELECT note FROM orders WHERE note = ?", note))


def cache():
    import redis

    return redis.Redis("db", socket_timeout=5)


def migrate():
    """As Django does in SQLite, with a new table. A default that only the application knows does not stay."""
    columns = [column for _, column, *_ in database.execute("PRAGMA table_info(orders)")]
    if RELEASE == 2 and "currency" not in columns:
        database.executescript(f"""BEGIN IMMEDIATE; CREATE TABLE new (note TEXT, currency {COLUMN});
            INSERT INTO new SELECT note, 'EUR' FROM orders; DROP TABLE orders;
            ALTER TABLE new RENAME TO orders; COMMIT""")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        url = urlsplit(self.path)
        (note,) = parse_qs(url.query).get("note", ["none"])
        upload = Path("/uploads", note)
        if url.path == "/uploads":
            self.answer(lambda: upload.read_text() if upload.exists() else "")
        else:
            self.answer(lambda: find(note))

    def do_POST(self):
        note = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.answer(lambda: Path("/uploads", note).write_text(note) if self.path == "/uploads" else save(note))

    def answer(self, work):
        try:
            status, body = 200, str(work())
        except Exception as error:
            print(f"error: {error!r}", flush=True)
            status, body = 500, ""
        self.send_response_only(status)
        self.end_headers()
        self.wfile.write(body.encode())


if STORE == "sqlite":
    database = sqlite3.connect("/data/shop.db", isolation_level=None)
    database.execute("PRAGMA journal_mode = WAL")
    database.execute("CREATE TABLE IF NOT EXISTS orders (note TEXT)")
if sys.argv[1:]:
    migrate()
    sys.exit()
if "IGNORES_ITS_STOP" not in os.environ:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
socket.getfqdn, HTTPServer.request_queue_size = str, 200
HTTPServer(("", 8000), Handler).serve_forever()
