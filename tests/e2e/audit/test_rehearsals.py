"""Restores, upgrades and surges that go wrong although every step seems to succeed, and their twins that do not."""

import shlex
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.helpers.programs import needs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.timeout(1200),
    *map(needs, ("docker-compose", "haproxy")),
]
JOURNEY = "write: {{post: /{0}, text: '{{value}}'}}\nread: {{get: /{0}, query: {{note: '{{value}}'}}}}\n"


def python(program, *volumes, **settings):
    mounts = ["./code:/code:ro", *volumes]
    return {"image": "${PYTHON_IMAGE}", "command": f"python3 -u /code/{program}", "volumes": mounts, **settings}


def shop(*volumes, **environment):
    return python("shop.py", *volumes, ports=[8000], environment=environment)


def write(project, **services):
    folder = project.blackstart.cwd = project.folder
    shutil.copytree(Path(__file__).with_name("rehearsed"), folder / "code", dirs_exist_ok=True)
    for name in ("orders", "uploads"):
        (folder / f"{name}.yaml").write_text(JOURNEY.format(name))
    volumes = {"data": {}, "uploads": {}}
    (folder / "compose.yaml").write_text(yaml.safe_dump({"services": services, "volumes": volumes}))


def audit(project, *options):
    """The exit code, the findings by id, and the whole result."""
    code, result = project.blackstart.call("audit", *options, "--json", timeout_s=1100)
    print(project.blackstart.said())
    return code, {finding["id"]: finding for finding in result.get("findings", ())}, result


def restore(project, backup, restore, *options):
    (project.folder / "backup.yaml").write_text(yaml.safe_dump({"backup": backup, "restore": restore}))
    return audit(project, "--journey=orders.yaml", "--backup=backup.yaml", "--only=restore", *options)


def in_python(service, code, **more):
    return {"service": service, "run": f"python3 -c {shlex.quote(f'import shutil, sqlite3; {code}')}", **more}


COPY = in_python("web", "shutil.copy('/data/shop.db', '/backup')")
VACUUM = in_python("web", """sqlite3.connect('/data/shop.db').execute("VACUUM INTO '/backup/shop.db'")""")
COPY_BACK = in_python("web", "shutil.copy('/backup/shop.db', '/data')")


@pytest.mark.parametrize("backup", [COPY, VACUUM], ids=["copy", "vacuum"])
def test_a_copy_of_sqlites_main_file_lacks_what_is_in_its_log(project, backup):
    write(project, web=shop("data:/data"))
    code, findings, result = restore(project, backup, COPY_BACK)
    assert (code, list(findings)) == ((1, ["restore:writes"]) if backup is COPY else (0, []))
    assert "after the loss of all data, from" in " ".join(result["experiments"][0]["notes"])


@pytest.mark.parametrize("saves_uploads", [False, True])
def test_only_the_uploads_are_lost_if_only_the_database_is_saved(project, saves_uploads):
    write(project, web=shop("data:/data", "uploads:/uploads"))
    backup, back = [VACUUM], [COPY_BACK]
    if saves_uploads:
        backup.append(in_python("web", "shutil.copytree('/uploads', '/backup/uploads')"))
        back.append(in_python("web", "shutil.copytree('/backup/uploads', '/uploads', dirs_exist_ok=True)"))
    code, findings, _ = restore(project, backup, back, "--journey=uploads.yaml")
    assert code == int(not saves_uploads)
    assert saves_uploads or "(POST /uploads)" in findings["restore:writes"]["what"]


@pytest.mark.parametrize("files", ["dump.rdb", "appendonlydir"])
def test_redis_with_an_append_only_file_ignores_a_restored_snapshot(project, files):
    db = {"image": "${REDIS_IMAGE}", "command": "redis-server --appendonly yes", "volumes": ["data:/data"]}
    write(project, web=shop(STORE="redis") | {"depends_on": ["db"]}, db=db)
    copy = "shutil.copy" if files == "dump.rdb" else "shutil.copytree"
    save = {"service": "db", "run": "redis-cli SAVE"}
    backup = [save, in_python("db", f"{copy}('/data/{files}', '/backup/{files}')")]
    code, findings, _ = restore(project, backup, in_python("db", f"{copy}('/backup/{files}', '/data/{files}')"))
    assert (code, list(findings)) == ((1, ["restore:writes"]) if files == "dump.rdb" else (0, []))


@needs("pg_createcluster")
@pytest.mark.parametrize("database", ["shops", "shop"])
def test_a_pipe_hides_that_the_wrong_database_is_dumped(project, database):
    environment = {"POSTGRES_DB": "shop", "POSTGRES_PASSWORD": "sesame"}
    db = {"image": "${POSTGRES_IMAGE}", "environment": environment, "volumes": ["data:/var/lib/postgresql/data"]}
    write(project, web=shop(STORE="postgres") | {"depends_on": ["db"]}, db=db)
    backup = {"service": "db", "run": f"pg_dump {database} | python3 -m gzip > /backup/shop.gz"}
    back = {"service": "db", "run": "python3 -m gzip -d < /backup/shop.gz | psql shop", "running": ["db"]}
    code, findings, _ = restore(project, backup, back)
    assert (code, list(findings)) == ((0, []) if database == "shop" else (1, ["restore:writes"]))


def release(project, *changes):
    """Commit the project, and change its code in the working tree."""
    for arguments in (["init"], ["add", "code", "compose.yaml"], ["commit", "--message=1"]):
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.com"]
        subprocess.run(["git", *identity, *arguments], cwd=project.folder, check=True, capture_output=True)
    file = project.folder / "code" / "shop.py"
    for old, new in changes:
        file.write_text(file.read_text().replace(old, new, 1))


def with_a_migration(**environment):
    after_it = {"migrate": {"condition": "service_completed_successfully"}}
    web = shop("data:/data", **environment) | {"depends_on": after_it, "deploy": {"replicas": 2}}
    return {"web": web, "migrate": python("shop.py migrate", "data:/data")}


SECOND = ("RELEASE = 1", "RELEASE = 2")
WITH_A_DEFAULT = ("TEXT NOT NULL", "TEXT NOT NULL DEFAULT 'EUR'")
UPGRADE = ("--journey=orders.yaml", "--from=HEAD", "--only=upgrade", "--recovery=10s")


def test_the_old_release_cannot_write_without_a_default_in_the_database(project):
    write(project, **with_a_migration())
    release(project, SECOND)
    code, findings, _ = audit(project, *UPGRADE)
    assert (code, sorted(findings)) == (1, ["upgrade:old-on-new-schema", "upgrade:rollback", "upgrade:side-by-side"])
    assert "NOT NULL constraint failed" in findings["upgrade:old-on-new-schema"]["log"]


def test_with_one_it_can_and_only_a_service_that_is_killed_at_its_stop_is_found(project):
    services = with_a_migration(IGNORES_ITS_STOP="1")
    services["web"]["stop_grace_period"] = "1s"
    write(project, **services)
    release(project, SECOND, WITH_A_DEFAULT)
    code, findings, result = audit(project, *UPGRADE)
    assert (code, list(findings), result["unclean_stops"]) == (1, ["stop:web"], ["web"])
    assert [gap["id"] for gap in result["untested"] if gap["blocks"]] == []
    assert "both releases work side by side" in result["experiments"][0]["claim"]


def test_an_upgrade_to_the_same_release_proves_nothing(project):
    write(project, web=shop("data:/data"))
    release(project)
    code, _, result = audit(project, *UPGRADE)
    assert (code, "both releases have the same" in result["headline"]) == (3, True)


@pytest.mark.parametrize("action", ["restore-backup", "upgrade"])
def test_each_is_an_action_of_playbooks_on_a_private_copy(project, action):
    write(project, **with_a_migration())
    release(project, SECOND, WITH_A_DEFAULT)
    options = {"from": "HEAD"} if action == "upgrade" else {"backup": VACUUM, "restore": COPY_BACK}
    load = {"journey": "orders.yaml", "host": "http://localhost:8000", "ports": {8000: "web:8000"}}
    files = {
        "playbook.yaml": {"title": "A rehearsal", "method": [{"action": action, "with": options}]},
        "targets.yaml": {"compose": "${BLACKSTART_PROJECT}", "nodes": {"web": {"health": {"tcp": 8000}}}, "load": load},
    }
    for name, document in files.items():
        (project.folder / name).write_text(yaml.safe_dump(document))
    arguments = ["playbook.yaml", "--targets=targets.yaml", "--compose=compose.yaml", "--json"]
    code, verdict = project.blackstart.call("run", *arguments, timeout_s=900)
    assert code == 0, (verdict.get("why"), project.blackstart.said())


@pytest.mark.alone
@pytest.mark.parametrize("system", ["retries", "drops", "queue"])
def test_only_a_system_that_retries_and_serves_old_requests_stays_down_after_a_surge(project, system):
    worker = python("worker.py", environment={"DROPS_AFTER": "0.5"} if system == "drops" else {})
    if system == "queue":
        write(project, worker=worker | {"ports": [8000]})
    else:
        write(project, front=python("worker.py 3", ports=[8000], depends_on=["worker"]), worker=worker)
    code, findings, _ = audit(project, "--surge", "--only=surge")
    assert (code, list(findings)) == ((1, ["surge:recovery"]) if system == "retries" else (0, []))
