"""A small application for notes. Variables give it the flaws that audits have missed in others, or have caused."""

import json
import os
import socket
import sqlite3
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit


def redis(*words):
    """One command, on a connection of its own and without a timeout."""
    with socket.create_connection(("redis", 6379)) as connection:
        ask(connection, *words)


def ask(connection, *words):
    connection.sendall(" ".join(words).encode() + b"\r\n")
    if not connection.recv(1000):
        raise ConnectionResetError("redis has closed the connection")


def file_of(text):
    return Path(os.environ["DIRECTORY"], text.encode().hex())


def all_notes():
    try:
        return json.loads(Path(os.environ["ONE_FILE"]).read_text())
    except (FileNotFoundError, ValueError):
        return []


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        url = urlsplit(self.path)
        if url.path == "/" and "FRONT" in os.environ:
            self.answer(302, "", Location=f"http://localhost{os.environ['FRONT']}")
        elif url.path == "/":
            self.answer(200, '<a href="/logout">Leave</a> <a href="/about">About</a>', **{"Content-Type": "text/html"})
        elif url.path == "/about":
            self.answer(200, "Notes")
        elif url.path in ("/login", "/ready", "/enqueue"):
            try:
                redis("RPUSH jobs x" if url.path == "/enqueue" else "PING")
                self.answer(200, "")
            except OSError:
                self.answer(503, "")
        elif url.path == "/notes" and "DIRECTORY" in os.environ:
            file = file_of(parse_qs(url.query).get("text", [""])[0])
            self.answer(200, file.read_text() if file.exists() else "")
        elif url.path == "/notes" and "ONE_FILE" in os.environ:
            wanted = parse_qs(url.query).get("text", [""])[0]
            self.answer(200, wanted if wanted in all_notes() else "")
        elif url.path == "/notes":
            rows = database.execute("SELECT text FROM notes WHERE text = ?", parse_qs(url.query).get("text", [""]))
            self.answer(200, json.dumps(rows.fetchall()))
        else:
            self.answer(404, "")

    def do_POST(self):
        text = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if "DIRECTORY" in os.environ:
            file_of(text).write_text(text)
        elif "ONE_FILE" in os.environ:
            Path(os.environ["ONE_FILE"]).write_text(json.dumps([*all_notes(), text]))
        else:
            database.execute("INSERT INTO notes VALUES (?)", [text])
        self.answer(201, "")

    def answer(self, status, body, **headers):
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body.encode())


def await_redis():
    """A worker may start before Redis listens, and must not give up before the fault."""
    while not succeeds(lambda: redis("PING")):
        time.sleep(0.2)


def consume():
    """After an error it asks once more, as a worker does that greets its peers, and then it is done."""
    await_redis()
    try:
        while True:
            redis("BLPOP", "jobs", "1")
    except OSError as error:
        with open("/tmp/worker.log", "a") as log:
            print(f"ERROR the consumer gives up: {error!r}", file=log)
    for _ in range(100):
        try:
            redis("BLPOP", "replies", "1")
            break
        except OSError:
            time.sleep(0.2)


def poll():
    """It ends when its connection breaks. A new one for each call could wait out a restart, and meet no error."""
    await_redis()
    with socket.create_connection(("redis", 6379)) as connection:
        while succeeds(lambda: ask(connection, "GET", "job")):
            time.sleep(0.2)


def subscribe():
    import pika

    def connect():
        channel = pika.BlockingConnection(pika.ConnectionParameters("rabbitmq")).channel()
        channel.queue_declare("jobs")
        channel.basic_consume("jobs", print)
        channels.append(channel)

    channels = []
    while not channels or "RECONNECT" in os.environ:
        if succeeds(connect):
            succeeds(channels[-1].start_consuming)
        time.sleep(0.5)


def succeeds(call):
    try:
        call()
    except Exception:
        return False
    return True


if sys.argv[1:]:
    with open("/tmp/worker.log", "w") as log:
        print("starting", file=log)
    threading.Thread(target={"worker": consume, "poller": poll, "subscriber": subscribe}[sys.argv[1]]).start()
    threading.Event().wait()
database = sqlite3.connect(os.environ.get("DATABASE", ":memory:"), isolation_level=None)
database.execute(f"PRAGMA synchronous = {os.environ.get('SYNCHRONOUS', 'EXTRA')}")
database.execute("CREATE TABLE IF NOT EXISTS notes (text)")
if "BUFFERS" in os.environ:
    database.execute("BEGIN")  # and it never commits
socket.getfqdn, HTTPServer.request_queue_size = str, 200
HTTPServer(("", 8000), Handler).serve_forever()
