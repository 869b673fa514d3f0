"""Canaries on a real PostgreSQL, through an application and through the client: a restart is no loss, a restore is."""

import json
import re
import shutil
import signal
import subprocess
import tempfile
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import psycopg
import pytest
import yaml

from tests.helpers.blackstart import Blackstart, wait_until
from tests.helpers.programs import needs
from tests.helpers.servers.ports import reserved_port

pytestmark = [pytest.mark.slow, pytest.mark.root, pytest.mark.timeout(600), needs("psql")]
JOURNEY = """
write: {post: /orders, text: "{value}", capture: {id: {json: id}}}
read: {get: "/orders/{id}"}
delete: {delete: "/orders/{id}"}
"""


class PostgreSQL:
    def __init__(self, home, port):
        self.port, self.data, self.backup = port, home / "data", home / "backup"
        self.run("initdb", "--auth=trust", "--no-sync", self.data)

    def run(self, program, *words):
        path = max(Path("/usr/lib/postgresql").iterdir()) / "bin" / program
        subprocess.run([path, *words], user="postgres", cwd="/", check=True, stdout=subprocess.DEVNULL)

    def start(self):
        self.run(
            "pg_ctl", "start", "-D", self.data, "-l", self.data / "log", "-o", f"-p {self.port} -h 127.0.0.1 -k ''"
        )

    def stop(self):
        self.run("pg_ctl", "stop", "-D", self.data, "-m", "immediate")

    def back_up(self):
        self.run("pg_basebackup", "-h", "127.0.0.1", "-p", str(self.port), "-D", self.backup, "--checkpoint=fast")

    def restore(self):
        self.stop()
        shutil.rmtree(self.data)
        self.backup.rename(self.data)
        self.start()

    def query(self, sql, *values):
        with psycopg.connect(host="127.0.0.1", port=self.port, user="postgres", autocommit=True) as connection:
            cursor = connection.execute(sql, values)
            return cursor.fetchall() if cursor.description else []


@pytest.fixture
def database():
    with tempfile.TemporaryDirectory() as home:
        shutil.chown(home, "postgres")
        server = PostgreSQL(Path(home), reserved_port())
        server.start()
        server.query("CREATE TABLE orders (id serial PRIMARY KEY, note text)")
        yield server
        server.stop()


@contextmanager
def application(database):
    """Without its database it answers 404, as some proxies do without a backend."""

    class Handler(BaseHTTPRequestHandler):
        def answer(self, sql, value):
            try:
                rows = database.query(sql, value)
            except psycopg.Error:
                rows = []
            self.send_response_only(200 if rows else 404)
            self.end_headers()
            self.wfile.write(json.dumps({"id": rows[0][0], "note": rows[0][1]} if rows else {}).encode())

        def do_POST(self):
            note = self.rfile.read(int(self.headers["Content-Length"])).decode()
            self.answer("INSERT INTO orders (note) VALUES (%s) RETURNING *", note)

        def do_GET(self):
            self.answer("SELECT * FROM orders WHERE id = %s", self.path.rpartition("/")[2])

        def do_DELETE(self):
            self.answer("DELETE FROM orders WHERE id = %s RETURNING *", self.path.rpartition("/")[2])

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_an_outage_pages_a_restart_loses_nothing_and_a_restore_does(database, without_database, tmp_path):
    blackstart = Blackstart(tmp_path, "docker", cwd=tmp_path, installation=without_database)
    (tmp_path / "orders.yaml").write_text(JOURNEY)

    def await_lines(*texts, times=1):
        wait_until(lambda: all(blackstart.said().count(text) >= times for text in texts), 120, blackstart.said)

    def await_windows(count):
        await_lines(" probes", times=blackstart.said().count(" probes") + count)

    def stop(process):
        process.send_signal(signal.SIGINT)
        assert process.wait() == 0, blackstart.said()

    with application(database) as url:
        endpoints = [
            {"name": "orders", "journey": "orders.yaml", "host": url},
            {"name": "db", "client": "postgresql", "host": "localhost", "settings": {"port": database.port}},
        ]
        watch = {"version": 1, "interval": 0.5, "window": 3, "timeout": 5}
        watch["endpoints"] = [endpoint | {"recheck": ["10s", "1h"]} for endpoint in endpoints]
        (tmp_path / "watch.yaml").write_text(yaml.safe_dump(watch))
        command = ("canaries", "--watch=watch.yaml", "--allow-writes")
        process = blackstart.start(*command)
        try:
            await_windows(2)
            database.stop()
            await_lines("alarm cfa-endpoint-orders fired", "alarm cfa-endpoint-db fired")
            await_windows(4)  # so that old writes fall due meanwhile
            database.start()
            await_lines("alarm cfa-endpoint-orders cleared", "alarm cfa-endpoint-db cleared")
            await_windows(4)
            assert "data-lost" not in blackstart.said()

            database.back_up()
            await_windows(2)
            stop(process)
            database.restore()
            # They take ids that the canary's lost orders had.
            database.query("INSERT INTO orders (note) SELECT 'theirs' FROM generate_series(1, 100)")
            process = blackstart.start(*command)
            await_lines("alarm data-lost-orders fired", "alarm data-lost-db fired")
            assert re.search(r"data written from .* UTC to .* UTC is lost .* last earlier write", blackstart.said())
            stop(process)
        finally:
            process.kill()
        assert blackstart.start(*command, "--delete-writes").wait() == 0
    assert database.query("SELECT count(*) FROM orders WHERE note = 'theirs'") == [(100,)]
