"""Whole audits of projects whose flaws leave every container running, and of one with hooks."""

import subprocess

import pytest

from chaos.machines.docker.compose import compose_command
from tests.e2e.audit.notes_project import audit, notes
from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(900),
    needs("docker-compose"),
    needs("haproxy"),
]
WORKER = """import os, threading, time, redis
from redis.backoff import NoBackoff
from redis.retry import Retry
queue = redis.Redis("redis", retry=Retry(NoBackoff(), 0))
def work(is_fragile):
    while True:
        try:
            queue.execute_command(*os.environ["ASK"].split())
        except redis.RedisError:
            if is_fragile:
                return
            time.sleep(0.5)
        if "GET" in os.environ["ASK"]:
            time.sleep(0.5)
life = queue.info()["run_id"]  # a clone has the counters of the first start
for _ in range(int(os.environ["THREADS"])):
    is_fragile = os.environ["FRAGILE"] and queue.incr(os.environ["FRAGILE"] + str(life)) == 1
    threading.Thread(target=work, args=[is_fragile]).start()
threading.Event().wait()
"""
SITE = """import http.server, os, redis
has_run_before = os.path.exists("/data/started.lock")
open("/data/started.lock", "w").close()
redis.Redis("bus").publish("room", "hello")
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(302 if has_run_before else 200)
        self.send_header("Location", "/install")
        self.end_headers()
http.server.socket.getfqdn = str
http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
"""
REDIS = {"image": "${REDIS_IMAGE}"}


def worker(fragile="", threads=1, scale=1, ask="BLPOP jobs 2"):
    service = notes(ports=(), FRAGILE=fragile, THREADS=str(threads), ASK=ask)
    return service | {"command": ["python3", "-c", WORKER], "scale": scale, "depends_on": ["redis"]}


def blocking(result):
    return {gap["id"].removeprefix("untested:") for gap in result["untested"] if gap["blocks"]}


def test_one_dead_worker_of_several_is_found(project):
    workers = {
        "pollers": worker("pollers", scale=2, ask="GET job"),
        "replicas": worker("replicas", scale=2),
        "threads": worker("threads", threads=3),
    }
    sound = worker(threads=2, scale=2)
    _, findings, _ = audit(project, "--only=restart:redis", "--recovery=20", redis=REDIS, sound=sound, **workers)
    assert set(findings) == {f"down:{name}:after:redis" for name in workers}


def test_an_installer_and_an_unlogged_table_are_noticed_and_a_bus_is_not_blamed(project):
    (project.folder / "init.sql").write_text("CREATE UNLOGGED TABLE orders (id int)\n")
    volumes = ["data:/var/lib/postgresql/data", "./init.sql:/docker-entrypoint-initdb.d/init.sql:ro"]
    db = {"image": "${POSTGRES_IMAGE}", "environment": {"POSTGRES_PASSWORD": "unused"}, "volumes": volumes}
    web = notes("./site:/data") | {"command": ["python3", "-c", SITE], "depends_on": ["bus"]}
    only = "--only=recreate,restart:web,power-off:*:writes"
    _, findings, result = audit(project, only, "--recovery=10", "--copies=1", web=web, db=db, bus=REDIS)
    assert set(findings) == {"recovery:recreate", "recovery:web"}
    assert "durability:db" in blocking(result)
    assert not [label for label in blocking(result) if "bus" in label and not label.startswith("link")]


def test_hooks_run_in_the_copy(project):
    """The service starts only after its hooks, and a second time only if ``pre_stop`` has run."""
    trial = b"services: {web: {image: web, pre_start: [{command: migrate}]}}"
    if subprocess.run([*compose_command(), "--file=-", "config"], input=trial, capture_output=True).returncode:
        pytest.skip("pre_start needs Compose 5.3")
    migrate = 'redis-cli -h cache ping && test ! -s /data/open.lock && echo "$$STEP" > /data/open.lock'
    serve = "until test -s /data/open.lock -a -e /tmp/posted; do sleep 1; done; exec python3 /notes.py"
    web = notes("data:/data", STEP="1") | {
        "command": ["sh", "-c", serve],
        "depends_on": ["cache"],
        "pre_start": [{"command": ["sh", "-c", migrate]}],
        "post_start": [{"command": "sh -c ': > /tmp/posted'"}, {"command": "sh -c 'exit 1'", "privileged": True}],
        "pre_stop": [{"command": "sh -c ': > /data/open.lock'"}],
    }
    code, findings, result = audit(project, "--only=recreate", web=web, cache=REDIS)
    assert (code, findings, blocking(result)) == (3, {}, {"hooks:web"})
