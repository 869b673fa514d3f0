"""Projects as people write them: where the load must go, where the data lies, and what the audit must not cause."""

import signal

import pytest

from tests.e2e.audit.notes_project import audit, notes, write
from tests.helpers.blackstart import wait_until
from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(900),
    needs("docker-compose"),
    needs("haproxy"),
]
REDIS = {"image": "${REDIS_IMAGE}", "restart": "always"}
FETCH = "import sys, urllib.request; urllib.request.urlopen(sys.argv[1])"


@pytest.mark.parametrize(
    ("volumes", "database", "settings"),
    [
        (["./site:/site", "/site/modules"], "/site/notes.db", {}),
        (["./site:/site", "./site/data:/data"], "/site/data/notes.db", {}),
        (["data:/data"], "/data/notes.db", {"scale": 2}),
    ],
    ids=["mount-below", "mounted-twice", "replicas"],
)
def test_a_volume_loses_power_however_it_is_mounted(project, volumes, database, settings):
    (project.folder / "site/data").mkdir(parents=True)
    web = notes(*volumes, DATABASE=database, SYNCHRONOUS="OFF") | settings
    code, found, _ = audit(project, "--journey=notes.yaml", "--only=power-off:web:writes,disk-full:web", web=web)
    assert (code, "loss:web" in found) == (1, True)
    assert not list((project.folder / "site").rglob("*.db"))


def test_a_file_that_is_rewritten_in_place_is_lost_on_a_full_disk(project):
    web = notes("data:/data", ONE_FILE="/data/notes.json")
    _, found, _ = audit(project, "--journey=notes.yaml", "--only=disk-full:web:writes", web=web)
    assert list(found) == ["loss:web:disk-full"]


def test_the_anonymous_volume_of_a_replica_loses_power_and_fills_up(project):
    web = notes("/data", DATABASE="/data/notes.db") | {"scale": 2}
    _, _, result = audit(project, "--only=power-off:web,disk-full:web", web=web)
    # On a busy host an experiment is played again, and the result names the play that counts.
    runs = {outcome["name"]: outcome["run"] for outcome in result["experiments"]}
    for fault in ("power-off", "disk-full"):
        (run,) = project.folder.rglob(runs[f"{fault}:web"])
        lines = (run / "events.jsonl").read_text()
        assert f'"fault_kind":"{fault}"' in lines
        assert '"state":"confirmed"' in lines
    assert "cannot lose power" not in str(result)


def test_a_journey_judges_a_volume_with_a_new_file_for_each_write(project):
    web = notes("data:/data", DIRECTORY="/data")
    code, found, result = audit(project, "--journey=notes.yaml", "--only=power-off:web:writes", web=web)
    assert (code, list(found), [gap for gap in result["untested"] if "volume" in gap["id"]]) == (1, ["loss:web"], [])


def test_data_outside_the_declared_volumes_is_found_with_the_power_cut_that_it_would_survive(project):
    postgres = {"image": "${POSTGRES_IMAGE}", "environment": {"POSTGRES_PASSWORD": "unused"}}
    services = {
        "misplaced": postgres | {"volumes": ["./elsewhere:/var/lib/postgres"]},
        "placed": postgres | {"volumes": ["data:/var/lib/postgresql/data"]},
        "web": notes(DATABASE="/notes.db"),
    }
    code, found, result = audit(project, "--only=power-off:misplaced:writes", **services)
    assert (code, list(found)) == (1, ["ephemeral:misplaced", "ephemeral:web"])
    assert found["ephemeral:misplaced"]["remedy"] == "Mount a named volume at /var/lib/postgresql/data."
    assert result["experiments"][0]["kept"] == ["placed"]


def test_a_queue_is_no_cache_and_its_worker_must_take_jobs_again(project):
    services = {
        "web": notes(),
        "worker": notes(command="worker", ports=()),
        "redis": REDIS | {"volumes": ["data:/data"]},
    }
    only = "--only=restart:redis,power-off:redis:writes"
    code, found, _ = audit(project, "--url=/enqueue", only, "--recovery=15", **services)
    assert (code, list(found)) == (1, ["loss:redis", "down:worker:after:redis"])
    assert "the consumer gives up" in found["down:worker:after:redis"]["log"]


def test_a_worker_that_polls_a_store_must_poll_again(project):
    services = {"web": notes(), "worker": notes(command="poller", ports=()), "redis": REDIS}
    code, found, _ = audit(project, "--url=/ready", "--only=restart:redis", "--recovery=15", **services)
    assert (code, "down:worker:after:redis" in found) == (1, True)


@needs("rabbitmq-server")
def test_a_consumer_of_rabbitmq_must_subscribe_again(project, rabbitmq_image):
    services = {
        "web": notes(),
        "fragile": notes(command="subscriber", ports=()),
        "patient": notes(command="subscriber", ports=(), RECONNECT="yes"),
        "rabbitmq": {"image": rabbitmq_image, "hostname": "rabbitmq", "volumes": ["data:/data"]},
    }
    code, found, _ = audit(project, "--only=restart:rabbitmq", "--recovery=30", **services)
    assert (code, list(found)) == (1, ["down:fragile:after:rabbitmq"])


def test_the_load_goes_where_a_proxy_that_is_left_out_would_send_it_and_follows_the_redirect(project):
    labels = {"traefik.http.routers.web.rule": "Host(`notes.example.com`)"}
    services = {
        "proxy": {"image": "traefik", "ports": ["80:80"], "volumes": ["/var/run/docker.sock:/var/run/docker.sock"]},
        "web": notes(ports=(), FRONT="/login") | {"labels": labels},
        "redis": REDIS,
    }
    code, found, result = audit(project, "--only=pause:redis", **services)
    assert (code, list(found), found["hang:redis"]["affected"]) == (1, ["hang:redis"], ["GET /login"])
    assert [(link["use"], link["by"]) for link in result["links"]] == [("load", ["GET /login"])]


def test_a_health_check_that_blocks_the_only_worker_is_not_run_during_a_fault(project):
    """Its command hides the URL, so the load does not request that either."""
    check = {"test": ["CMD", "python3", "-c", FETCH.replace("sys.argv[1]", "'http://localhost:8000' '/ready'")]}
    web = notes() | {"healthcheck": check | {"interval": "10m"}, "depends_on": ["redis"]}
    code, found, result = audit(project, "--only=pause:redis", web=web, redis=REDIS)
    assert (code, found, list(result["routes"])) == (3, {}, ["GET /", "GET /about"])
    assert "[untested:link:web:redis]" in result["headline"]


def test_the_url_of_a_health_check_reaches_the_store_and_is_alone_in_its_finding(project):
    check = {"test": ["CMD", "python3", "-c", FETCH, "http://localhost:8000/ready"], "interval": "10m"}
    code, found, _ = audit(project, "--only=pause:redis", web=notes() | {"healthcheck": check}, redis=REDIS)
    assert (code, found["hang:redis"]["affected"]) == (1, ["GET /ready"])


def test_a_service_that_is_slow_to_start_is_not_down_meanwhile(project):
    web = notes() | {"command": "sh -c 'sleep 50; exec python3 -u /notes.py'"}
    code, found, result = audit(project, "--only=crash:web", web=web)
    assert (code, found) == (0, {})
    assert result["experiments"][0]["recovery_s"] > 45


def test_a_baseline_that_fails_is_explained_in_the_summary(project):
    (project.folder / "locustfile.py").write_text("""from locust import HttpUser, constant, task
class Writer(HttpUser):
    wait_time = constant(1)
    @task
    def write(self):
        self.client.put("/notes")
""")
    write(project, web=notes())
    assert project.blackstart.start("audit", "--locustfile=locustfile.py", "--out=out").wait() == 3
    (summary,) = project.folder.glob("out/*/summary.md")
    for text in (summary.read_text(), project.blackstart.said()):
        assert all(part in text for part in ("even without a fault", "Unsupported method", "PUT /notes", "/nodes"))


def test_a_service_that_keeps_restarting_shows_its_last_line_meanwhile(project):
    write(project, web=notes() | {"command": ["python3", "-c", "raise SystemExit('no configuration')"]})
    process = project.blackstart.start("audit", "--out=out")
    wait_until(lambda: "web | no configuration" in project.blackstart.said(), 300, project.blackstart.said)
    process.send_signal(signal.SIGINT)
    process.wait()
    assert "does not start" not in project.blackstart.said()


def test_a_budget_names_what_it_leaves(project):
    code, _, result = audit(project, "--budget=10s", web=notes())
    (left,) = [gap["why"] for gap in result["untested"]]
    assert (code, left) == (0, "--budget leaves out 3 experiments: crash:web, restart:web and pause:web")
    assert "in 1 of 4 experiments" in result["headline"]


def test_an_interruption_ends_all_copies_and_keeps_the_report(project):
    write(project, web=notes(), redis=REDIS)
    process = project.blackstart.start("audit", "--copies=2", "--only=crash,pause,restart", "--out=out")
    wait_until(lambda: "[3 of 6" in project.blackstart.said(), 300, project.blackstart.said)
    process.send_signal(signal.SIGINT)
    assert process.wait() == 3, project.blackstart.said()
    assert project.blackstart.said().count("removing the private copy") == 2
    assert not list(project.blackstart.home.glob("state/blackstart/*/bs*"))
    assert any(project.folder.glob("out/*/report.html"))
