"""The system under test: ``python -m acme.store DIRECTORY ADDRESS`` starts one server of a shared SQLite file."""

import fcntl
import json
import os
import socket
import sqlite3
import sys
from contextlib import suppress

PORT = 18461
STATEMENTS = {"read": "SELECT value FROM items WHERE key = :key", "write": "REPLACE INTO items VALUES (:key, :value)"}


def serve(directory, address):
    os.makedirs(directory, exist_ok=True)
    server = socket.create_server((address, PORT))
    with open(f"{directory}/{address}.pid", "w") as pidfile:
        fcntl.flock(pidfile, fcntl.LOCK_EX)  # held until the server ends
        if pid := os.fork():
            print(pid, file=pidfile)
            return
        os.setsid()
        for stream in range(3):
            os.dup2(os.open(os.devnull, os.O_RDWR), stream)
        sql = sqlite3.connect(f"{directory}/store.db", isolation_level=None).execute
        sql("CREATE TABLE IF NOT EXISTS items (key PRIMARY KEY, value)")
        while True:
            with (
                suppress(OSError, ValueError, sqlite3.Error),
                server.accept()[0] as peer,
                peer.makefile("rw") as stream,
            ):
                function, key, value = json.loads(stream.readline())
                rows = sql(STATEMENTS[function], {"key": key, "value": value}).fetchall()
                print(json.dumps(rows[0][0] if rows else None), file=stream)


if __name__ == "__main__":
    serve(*sys.argv[1:])
