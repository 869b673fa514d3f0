"""A web application that has RQ write reports, and its worker."""

import json
import os
import threading
import time

import psycopg2
from redis import Redis
from rq import Queue, Retry, Worker

IS_CAREFUL = os.environ["CAREFUL"] == "yes"
TIMEOUTS = {"connect_timeout": 3, "tcp_user_timeout": 3000, "keepalives_idle": 1, "keepalives_interval": 1}
queue = Queue(connection=Redis("redis", socket_timeout=3, socket_connect_timeout=3))
own = threading.local()


def query(statement, *values):
    """Each thread keeps its connection. A job has a process of its own."""
    if not hasattr(own, "connection") or own.connection.closed:
        own.connection = psycopg2.connect(host="db", user="reports", password="only-an-example", **TIMEOUTS)
        own.connection.autocommit = True
    with own.connection.cursor() as cursor:
        cursor.execute(statement, values)
        return [title for (title,) in cursor]


def write_report(title):
    time.sleep(0.015)
    query("INSERT INTO reports VALUES (%s) ON CONFLICT DO NOTHING RETURNING title", title)


def web(environ, start_response):
    title = environ["PATH_INFO"].removeprefix("/reports").strip("/")
    if environ["REQUEST_METHOD"] == "POST":
        retry = Retry(max=1000) if IS_CAREFUL else None
        queue.enqueue("report_service.write_report", json.load(environ["wsgi.input"])["title"], retry=retry)
        status, body = "202 Accepted", {}
    elif not title:
        status, body = "200 OK", query("SELECT title FROM reports")
    elif query("SELECT title FROM reports WHERE title = %s", title):
        status, body = "200 OK", {"title": title}
    else:
        status, body = "404 Not Found", {}
    start_response(status, [("Content-Type", "application/json")])
    return [json.dumps(body).encode()]


if __name__ == "__main__":
    import report_service  # noqa: F401 - or each job would import it

    # RQ calls a job abandoned a minute after its next heartbeat was due, and by default looks every ten minutes.
    haste = {"maintenance_interval": 2, "job_monitoring_interval": 1, "worker_ttl": 17} if IS_CAREFUL else {}
    Worker([queue.name], connection=Redis("redis"), **haste).work()
