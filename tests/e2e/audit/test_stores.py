"""Data stores are found by what answers, their losses are explained, and the shipped clients keep the contract."""

import pytest

from loadgen.clients.base import PASSWORD_VARIABLE
from tests.helpers.platform.clients import keeps_the_contract
from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(1800),
    needs("docker-compose"),
    needs("haproxy"),
]
PASSWORD = "op3n-sesame"
STORES = f"""services:
  postgres:
    image: ${{POSTGRES_IMAGE}}
    command: sh -c 'exec postgres -c synchronous_commit=off -c wal_writer_delay=2s'
    environment: {{POSTGRES_PASSWORD_FILE: /run/secrets/password}}
    secrets: [password]
    volumes: [postgres:/var/lib/postgresql/data]
  mysql:
    image: ${{MARIADB_IMAGE}}
    command: mariadbd --innodb-flush-log-at-trx-commit=2
    environment: {{MARIADB_ROOT_PASSWORD: {PASSWORD}}}
    volumes: [mysql:/var/lib/mysql]
  redis:
    image: ${{PYTHON_IMAGE}}
    command: redis-server --dir /data --requirepass {PASSWORD}
    volumes: [./redis:/data]
  etcd:
    image: ${{PYTHON_IMAGE}}
    command: etcd --data-dir /data --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://0.0.0.0:2379
    volumes: [etcd:/data]
volumes: {{postgres: {{}}, mysql: {{}}, etcd: {{}}}}
secrets:
  password: {{file: ./password}}
"""


@pytest.fixture
def stores(project):
    (project.folder / "compose.yaml").write_text(STORES)
    (project.folder / "password").write_text(f"{PASSWORD}\n")
    yield project
    project.compose("down", "--volumes", "--timeout", "0")


def test_losses_are_found_and_gone_with_the_safe_setting(stores):
    code, result = stores.blackstart.call(
        "audit", str(stores.folder), "--only=power-off:*:writes", "--json", timeout_s=1200
    )
    found = {it["id"]: it["detail"] for it in result.get("findings", ())}
    assert (code, set(found)) == (1, {"loss:postgres", "loss:mysql", "loss:redis"}), stores.blackstart.said()
    assert all(", 0 of " in detail for detail in found.values()), found
    assert all(it["store"] == it["name"] for it in result["services"])
    assert not any(it["blocks"] for it in result["untested"])
    written = [path.read_bytes() for path in (stores.blackstart.home / "runs").rglob("*") if path.is_file()]
    assert PASSWORD.encode() not in b"".join(written) + stores.blackstart.said().encode()


@pytest.mark.parametrize("client", ["postgres", "mysql", "redis", "etcd"])
def test_a_client_keeps_the_contract(stores, client, monkeypatch):
    monkeypatch.setenv(PASSWORD_VARIABLE, "" if client == "etcd" else PASSWORD)
    stores.compose("up", "-d", client)
    keeps_the_contract(client, stores.address(client), lambda: stores.compose("kill"))


def test_a_worker_that_needs_its_store_to_start_stays_down_after_a_restart_of_everything(project):
    (project.folder / "compose.yaml").write_text("""services:
      queue: {image: "${REDIS_IMAGE}"}
      worker: {image: "${PYTHON_IMAGE}", command: redis-cli -h queue blpop jobs 0, stop_signal: SIGKILL}""")
    code, result = project.blackstart.call("audit", str(project.folder), "--only=restart-all", "--recovery=5", "--json")
    found = [it["id"] for it in result.get("findings", ())]
    assert (code, found) == (1, ["down:worker:after:all"]), project.blackstart.said()


@pytest.mark.alone
def test_a_server_that_never_works_off_its_backlog_is_overloaded(project):
    """Its work for a request grows with its queue, up to exactly the time between two requests."""
    (project.folder / "app.py").write_text("""import http.server, threading, time
turn, waiting = threading.Lock(), []
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        waiting.append(self)
        with turn:
            time.sleep(0.2 if len(waiting) > 4 else 0.01)
        waiting.remove(self)
        self.send_response(204)
        self.end_headers()
http.server.socket.getfqdn, http.server.ThreadingHTTPServer.request_queue_size = str, 100
http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
""")
    (project.folder / "compose.yaml").write_text("""services:
      web: {image: "${PYTHON_IMAGE}", command: python3 /app.py, volumes: ["./app.py:/app.py:ro"], ports: [8000]}""")
    code, result = project.blackstart.call("audit", str(project.folder), "--only=pause", "--recovery=10", "--json")
    assert (code, [it["id"] for it in result.get("findings", ())]) == (1, ["overload:web"]), project.blackstart.said()


def test_data_that_is_never_tested_keeps_the_audit_from_passing(project):
    """Volumes that no journey writes to, a Redis that the load does not reach, and a store that takes no test data."""
    (project.folder / "compose.yaml").write_text("""services:
      web:
        image: "${PYTHON_IMAGE}"
        command: sh -c 'echo 1 > /data/orders && exec python3 -m http.server'
        ports: [8000]
        volumes: [data:/data, uploads:/uploads, /never-written]
        stop_signal: SIGKILL
      jobs: {image: "${REDIS_IMAGE}", labels: {blackstart.cache: "true"}}
      db:
        image: "${POSTGRES_IMAGE}"
        environment: {POSTGRES_PASSWORD: unused}
        command: postgres -c default_transaction_read_only=on
        volumes: [db:/var/lib/postgresql/data]
volumes: {data: {}, uploads: {}, db: {}}""")
    only = "--only=crash:jobs,power-off"
    code, result = project.blackstart.call("audit", str(project.folder), only, "--json", timeout_s=900)
    gaps = {gap["id"].removeprefix("untested:") for gap in result.get("untested", ()) if gap["blocks"]}
    assert (code, gaps) == (3, {"volume:web:/data", "volume:web:/uploads", "load:jobs", "writes:db"}), (
        project.blackstart.said()
    )
