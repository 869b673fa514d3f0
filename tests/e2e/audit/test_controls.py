"""Generated applications on PostgreSQL, behind real caches. Only their journeys judge, not the audit's client."""

import json
import shutil
import signal
from dataclasses import asdict

import pytest

from tests.e2e.audit.images import nginx_stand_in
from tests.e2e.audit.notes_project import audit, notes, write
from tests.helpers.applications.application import PASSWORD, Traits
from tests.helpers.applications.world import journey_for
from tests.helpers.blackstart import wait_until
from tests.helpers.places import ROOT
from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(900),
    *map(needs, ("docker-compose", "haproxy", "nginx")),
]
SCHEMA = "CREATE TABLE orders (id bigint PRIMARY KEY, note text); CREATE SEQUENCE ids START 1000;\n"
NGINX = """daemon off; user root; pid /tmp/pid; error_log stderr; events {}
http {
  access_log off; client_body_temp_path /tmp; proxy_temp_path /tmp;
  fastcgi_temp_path /tmp; uwsgi_temp_path /tmp; scgi_temp_path /tmp;
  proxy_cache_path /tmp/cache keys_zone=orders:1m;
  server {
    listen 8080;
    location / { proxy_pass http://web:8000; }
    location ~ ^/orders/ { proxy_pass http://web:8000; proxy_cache orders; proxy_cache_valid 200 1h; }
  }
}"""
WRITES_THROUGH = Traits(cache="writing", listing="")


@pytest.fixture
def shop(project, monkeypatch):
    """The services of a shop with some traits. ``cache`` is nginx, or the name of a Redis."""
    monkeypatch.setenv("APP_PASSWORD", PASSWORD)
    monkeypatch.setenv("APP_USER", "tester")
    shutil.copytree(ROOT / "tests/helpers/applications", project.folder / "app")
    (project.folder / "schema.sql").write_text(SCHEMA)
    (project.folder / "nginx.conf").write_text(NGINX)

    def services_of(traits, cache="", synchronous_commit="on"):
        (project.folder / "shop.yaml").write_text(journey_for(traits))
        web = notes("./app:/app:ro", TRAITS=json.dumps(asdict(traits)))
        web |= {"command": "python3 /app/server.py", "depends_on": ["db"]}
        db = {
            "image": "${POSTGRES_IMAGE}",
            "command": f"postgres -c synchronous_commit={synchronous_commit}",
            "environment": {"POSTGRES_PASSWORD": "unused"},
            "volumes": ["data:/var/lib/postgresql/data", "./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro"],
        }
        services = {"web": web, "db": db}
        if cache == "nginx":
            web["ports"] = []
            services["proxy"] = {
                "image": nginx_stand_in(),
                "command": "nginx -e stderr -c /nginx.conf",
                "ports": [8080],
                "volumes": ["./nginx.conf:/nginx.conf:ro"],
                "depends_on": ["web"],
            }
        elif cache:
            web["environment"]["REDIS"] = cache
            services[cache] = {"image": "${REDIS_IMAGE}"}
        return services

    return services_of


@pytest.mark.parametrize("synchronous_commit", ["off", "on"])
@pytest.mark.parametrize("cache", ["cache", "nginx"])
def test_no_cache_hides_what_postgresql_loses_without_synchronous_commit(project, shop, cache, synchronous_commit):
    traits = Traits(style="form-to-item", listing="", login="expires") if cache == "nginx" else WRITES_THROUGH
    services = shop(traits, cache, synchronous_commit)
    code, found, result = audit(project, "--journey=shop.yaml", "--only=power-off:db", **services)
    assert (code, list(found)) == {"on": (0, []), "off": (1, ["loss:db"])}[synchronous_commit]
    (control,) = result["controls"]
    # nginx keeps its cache on disk, and so still shows the two writes that were read before.
    assert (control["planted"], control["missing"]) == (8, 6 if cache == "nginx" else 8)


def test_a_second_copy_that_is_not_known_to_be_a_cache_is_a_gap(project, shop):
    code, found, result = audit(project, "--journey=shop.yaml", "--only=power-off:db", **shop(WRITES_THROUGH, "redis"))
    gaps = {gap["id"]: gap["why"] for gap in result["untested"]}
    assert (code, found) == (3, {})
    assert "redis probably has a second copy" in gaps["untested:control:db"]


def test_a_search_finds_orders_that_are_dropped_behind_a_cache_in_memory(project, shop):
    write(project, **shop(Traits(cache="writing", missing=500, errors="200", flaw="drops")))
    (project.folder / "targets.yaml").write_text("""compose: ${BLACKSTART_PROJECT}
nodes: {app: {service: web, health: {tcp: 8000}}, db: {health: {tcp: 5432}}}
load: {journey: shop.yaml, host: "http://localhost:8000", ports: {8000: "app:8000"}, settle: 2s}
explore: {survives: [{action: crash, select: role=db}], load: {rate: 5, users: 2}}
""")
    process = project.blackstart.start("explore", "--targets=targets.yaml", "--seed=1", "--out=out")
    wait_until(lambda: "were lost" in project.blackstart.said() or process.poll(), 600, project.blackstart.said)
    process.send_signal(signal.SIGINT)  # the shrinking is another test's subject
    assert process.wait() == 1, project.blackstart.said()
    assert "a planted loss of db" in next(project.folder.glob("out/*/search.json")).read_text()


def test_writes_from_a_buffer_are_lost_at_the_stop_and_not_by_the_volume_or_another_fault(project):
    web = notes("data:/data", DATABASE="/data/notes.db", BUFFERS="yes")
    code, found, result = audit(project, "--journey=notes.yaml", "--only=recreate,pause", web=web)
    assert (code, list(found), found["loss:web"]["experiments"]) == (1, ["loss:web"], ["recreate"])
    assert "is stopped and started again" in found["loss:web"]["what"]
    assert "untested:caches" in result["headline"]
