"""An audit beside the running original changes nothing of it, sends it nothing, and leaves nothing behind."""

import json
import re
import socket

import pytest

from chaos.machines.docker import engine
from chaos.nemesis.leftovers import OwnerMarks, collect
from tests.helpers.blackstart import wait_until
from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(1800),
    needs("docker-compose"),
    needs("haproxy"),
]
COMPOSE = """services:
  web:
    build: {context: ., args: [PYTHON_IMAGE]}
    image: NAME-web
    container_name: NAME
    command: python3 -u /app.py
    restart: always
    ports: ["127.0.0.1:PORT:8000"]
    volumes: ["data:/data", "./uploads:/uploads", "./note:/note"]
networks:
  default: {name: NAME}
volumes:
  data: {name: NAME}
"""
DOCKERFILE = """ARG PYTHON_IMAGE
FROM $PYTHON_IMAGE
RUN mkdir -p /data && chown 999:998 /data && python3 -c "import os; os.chmod('/data', 0o750)"
COPY app.py /
"""
APP = """import http.server, os
for path in "/data/starts", "/uploads/starts", "/note":
    print(os.urandom(4).hex(), file=open(path, "a"), flush=True)
class Handler(http.server.BaseHTTPRequestHandler):
    def handle(self):
        print("connection")
        super().handle()
    def do_GET(self):
        self.send_response(204)
        self.end_headers()
http.server.socket.getfqdn = str
server = http.server.ThreadingHTTPServer(("", 8000), Handler)
print("ready")
server.serve_forever()
"""


@pytest.fixture
def api():
    with engine.connect() as api:
        yield api


@pytest.fixture
def original(project, api):
    """The running project. After the test it must be as before, and the copy gone."""
    folder, name = project.folder, project.folder.name
    with socket.create_server(("127.0.0.1", 0)) as free:
        project.port = free.getsockname()[1]
    (folder / "compose.yaml").write_text(COMPOSE.replace("NAME", name).replace("PORT", str(project.port)))
    (folder / "Dockerfile").write_text(DOCKERFILE)
    (folder / "app.py").write_text(APP)
    (folder / "note").touch()

    def state():
        files = {path: path.is_file() and path.read_bytes() for path in folder.rglob("*")}
        data = api.exec_start(api.exec_create(name, ["cat", "/data/starts"]))
        return files, data, api.logs(name), project.inspect("web")["State"], api.inspect_image(f"{name}-web")["Id"]

    try:
        project.compose("up", "-d")
        project.await_output("ready", "web")
        (folder / "app.py").write_text(f"{APP}# a build would now move the tag")
        before = state()
        yield project
        wait_until(lambda: not leftovers(project, api), 90, lambda: leftovers(project, api))
        assert state() == before
    finally:
        project.compose("down", "--volumes", "--rmi", "all", "--timeout", "0")


def copies(project):
    return re.findall(r"making the private copy (\w+)", project.blackstart.said())


def leftovers(project, api):
    things = [*api.containers(all=True), *api.networks(), *api.images(), *(api.volumes()["Volumes"] or ())]
    found = list(project.blackstart.home.glob("state/blackstart/*/bs*"))
    for copy in copies(project):
        found += [it for it in things if copy in json.dumps(it)]
        found += [line for lines in collect(OwnerMarks(copy))[0].values() for line in lines]
    return found


def reaches(api, container, address, port):
    program = f"import socket; socket.create_connection(({address!r}, {port}), 2); print('connected')"
    return api.exec_start(api.exec_create(container, ["python3", "-c", program])).strip() == b"connected"


@pytest.mark.parametrize("allowed", [[], ["--allow=dns"], ["--allow=host"]])
def test_the_copy_is_confined_and_goes_when_the_audit_is_killed_during_a_fault(original, api, allowed):
    blackstart = original.blackstart
    audit = blackstart.start("audit", str(original.folder), "--only=pause", "--timeout=60", *allowed)
    wait_until(lambda: "looking at ports" in blackstart.said(), 180, blackstart.said)
    ours = {"label": f"com.docker.compose.project={copies(original)[0]}"}
    (container,), (network,) = api.containers(filters=ours), api.networks(filters=ours)
    gateway = network["IPAM"]["Config"][0]["Gateway"]
    with socket.create_server((gateway, 0)) as on_the_host:
        assert reaches(api, container, *on_the_host.getsockname()) == ("--allow=host" in allowed)
    with socket.create_server((gateway, 53)):
        assert reaches(api, container, gateway, 53) == bool(allowed)
    forwards_lookups = api.inspect_container(container)["HostConfig"]["Dns"] != ["127.0.0.1"]
    assert forwards_lookups == ("--allow=dns" in allowed)
    assert not reaches(api, container, original.address("web"), 8000)
    wait_until(lambda: any(blackstart.home.glob("state/blackstart/targets/*/journal/*.json")), 120, blackstart.said)
    assert leftovers(original, api)
    audit.kill()


def test_without_root_and_with_a_locustfile_that_names_the_original(original, monkeypatch):
    monkeypatch.setenv("BLACKSTART_HELPER", "1")
    (original.blackstart.home / "locustfile.py").write_text(f"""from locust import HttpUser, constant, task
class Visitor(HttpUser):
    wait_time = constant(1)
    @task
    def visit(self):
        self.client.get("http://127.0.0.1:{original.port}/absolute")
""")
    arguments = [str(original.folder), "--only=crash", "--locustfile=locustfile.py", "--json"]
    code, result = original.blackstart.call("audit", *arguments, timeout_s=900)
    assert code == 0, original.blackstart.said()
    assert result["experiments"][0]["routes"]["GET /absolute"]["effect"] == "errors"


def test_init_overwrites_nothing_and_its_playbooks_play(original):
    blackstart, folder = original.blackstart, str(original.folder)
    (mine := blackstart.home / "pause.web.yaml").write_text("mine")
    assert blackstart.start("init", folder, "--out=.").wait() == 0, blackstart.said()
    code, verdict = blackstart.call("audit", folder, "--play=crash.web.yaml", "--targets=targets.yaml", "--json")
    assert (code, verdict.get("verdict"), mine.read_text()) == (0, "passed", "mine"), blackstart.said()


IS_FIRST_START = """import os
root = os.stat("/data")
assert (root.st_uid, root.st_gid, root.st_mode & 0o777) == (999, 998, 0o750), root
assert os.listdir("/data") == ["starts"] and len(open("/data/starts").readlines()) == 1
"""
LOSS = {
    "title": "A disk is lost",
    "targets": {"web": {"select": "node=web"}},
    "method": [{"action": "disk-lost", "targets": "web", "for": "1s"}],
    "safety": {"unsafe": True},
    "report": {"before": "1s", "after": "3s"},
}


@pytest.mark.parametrize(
    "helper", [False, pytest.param(True, marks=pytest.mark.repeat)], ids=["as-root", "without-root"]
)
def test_a_disk_is_lost_in_the_copy_and_never_in_the_original(original, monkeypatch, helper):
    blackstart, home = original.blackstart, original.blackstart.home
    if helper:
        monkeypatch.setenv("BLACKSTART_HELPER", "1")
    (home / "day.yaml").write_text(json.dumps(LOSS))

    def play(project, node, *more):
        (home / "targets.yaml").write_text(json.dumps({"compose": project, "nodes": {"web": node}}))
        return blackstart.call("run", "day.yaml", "--targets=targets.yaml", "--json", *more)

    assert play(original.folder.name, {"data": "/data"})[0] == 2
    assert "destroys data for good" in blackstart.said()

    # The application appends a line at each start, so only a new disk has one line after the fault.
    node = {"data": "/data", "health": {"command": ["python3", "-c", IS_FIRST_START]}}
    code, verdict = play("${BLACKSTART_PROJECT}", node, f"--compose={original.folder / 'compose.yaml'}")
    assert "1 disk with a new identity" in blackstart.said()
    assert (code, verdict.get("verdict")) == (0, "passed"), blackstart.said()
