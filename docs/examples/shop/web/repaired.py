"""The shop without its flaws."""

import fcntl

import redis
import shop

pool = []


def query(sql, **values):
    try:
        connection = pool.pop()
    except IndexError:
        connection = shop.connect(timeout=2)
    try:
        rows = connection.run(sql, **values)
    except Exception:
        pool.clear()  # the others are probably broken too
        raise
    pool.append(connection)
    return rows


def cached(sql):
    try:
        return shop.through_cache(query, sql)
    except redis.RedisError:
        return query(sql)


with open(shop.LOCK, "w") as lock:
    fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)  # the kernel frees it when the process dies
    shop.serve(query, cached)
