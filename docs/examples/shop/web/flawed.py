"""The shop as it is often written. It works until something fails."""

import os
import queue
import sys

import shop

pool = queue.Queue()
for _ in range(4):
    pool.put(None)


def query(sql, **values):
    connection = pool.get()
    try:
        connection = connection or shop.connect()  # Flaw: no timeout.
        return connection.run(sql, **values)
    finally:
        pool.put(connection)  # Flaw: a broken connection goes back into the pool.


def cached(sql):
    return shop.through_cache(query, sql)  # Flaw: without the cache there is no answer.


if os.path.exists(shop.LOCK):  # Flaw: after a crash, the file is still there.
    sys.exit(f"{shop.LOCK} exists: is the shop running already?")
with open(shop.LOCK, "x"):
    try:
        shop.serve(query, cached)
    finally:
        os.remove(shop.LOCK)
