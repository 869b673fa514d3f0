"""An audit, a search and canaries, each played for real on a small system. Every landing runs these tests.

The fourth way in, a game day on our database in containers, is in ``tests/e2e/test_installed.py``.
"""

import json
import signal
import threading
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.e2e.audit.notes_project import audit, notes
from tests.e2e.search.searching import ON_A_COPY, found, set_up
from tests.helpers.blackstart import Blackstart, wait_until
from tests.helpers.programs import needs
from tests.helpers.servers.receiver import receiving

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(900),
    *map(needs, ("docker-compose", "haproxy", "pg_createcluster")),
]


def audit_sqlite(project, synchronous, experiments):
    """Audit an application that keeps its notes in SQLite, on a volume that a second service reads."""
    web = notes("data:/data", DATABASE="/data/notes.db", SYNCHRONOUS=synchronous)
    backup = {"image": "${PYTHON_IMAGE}", "command": "sleep 999", "init": True, "volumes": ["data:/data:ro"]}
    return audit(project, "--journey=notes.yaml", f"--only={experiments}", web=web, backup=backup)


def test_an_audit_finds_the_writes_that_sqlite_loses_if_it_does_not_sync(project):
    code, findings, _ = audit_sqlite(project, "OFF", "power-off:web:writes")
    assert (code, "loss:web" in findings) == (1, True)
    assert "synchronous=EXTRA" in findings["loss:web"]["remedy"]


def test_an_audit_passes_its_twin_that_syncs(project):
    code, _, result = audit_sqlite(project, "EXTRA", "recreate,power-off:web:writes,and-restart")
    assert (code, "of the journeys outlasted 3 power cuts of web" in result["headline"]) == (0, True)
    assert [outcome["intact"] for outcome in result["experiments"]] == [[], *[["/data/notes.db"]] * 2]


def test_a_search_finds_the_one_fault_through_which_postgresql_loses_writes_without_synchronous_commit(project):
    # With the usual delay, a power cut now and then loses nothing.
    blackstart = set_up(project, "postgresql", SYNCHRONOUS_COMMIT="off", WAL_WRITER_DELAY="10s")
    violation = found(blackstart, shrink_for="3m")
    assert (violation["kind"], len(violation["faults"])) == ("durability", 1)
    code, repeated = blackstart.call("run", violation["playbook"], *ON_A_COPY, "--repeat", "3", "--json", timeout_s=600)
    assert (code, len(repeated["plays"])) == (1, 3), blackstart.said()


@pytest.fixture
def service():
    """A server on loopback that answers every GET with its attribute ``status``."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response_only(server.status)
            self.end_headers()

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.status = HTTPStatus.OK
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_canaries_page_a_receiver_when_a_service_fails_and_when_it_is_back(service, without_database, tmp_path):
    blackstart = Blackstart(tmp_path, "docker", cwd=tmp_path, installation=without_database)
    endpoint = f"--endpoint=shop=get:http://127.0.0.1:{service.server_port}/"
    with receiving() as receiver:

        def pages():
            return [state for alarm, state in receiver.taken() if alarm == "cfa-endpoint-shop"]

        receivers = {"version": 1, "receivers": [{"name": "on-call", "webhook": receiver.url}]}
        (tmp_path / "notify.json").write_text(json.dumps(receivers))
        canaries = blackstart.start("canaries", endpoint, "--interval=500ms", "--window=3s", "--notify=notify.json")
        try:
            wait_until(lambda: blackstart.said().count(" probes") >= 3, 120, blackstart.said)
            assert pages() == []
            service.status = HTTPStatus.SERVICE_UNAVAILABLE
            wait_until(lambda: pages() == ["fired"], 60, blackstart.said)
            service.status = HTTPStatus.OK
            wait_until(lambda: pages() == ["fired", "cleared"], 60, blackstart.said)
            canaries.send_signal(signal.SIGINT)
            assert canaries.wait() == 0, blackstart.said()
        finally:
            canaries.kill()
